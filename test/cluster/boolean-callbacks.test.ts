/** Callbacks that must return a boolean, and return a promise or nothing. */
import { afterEach, expect, it, vi } from 'vitest'
import { LeaseRenewer } from '../../src/cluster/lease/lease-renewer.js'
import { keepMajority, leaseMajority, memoryLease } from '../../src/index.js'
import { flatbuffersCodec } from '../../src/messaging/codecs/flatbuffers.js'
import { RequestTimer, withTimeouts } from '../../src/services/snapshots/object/request-timeouts.js'
import { VirtualClock } from '../../src/time/virtual-clock.js'
import { testCluster } from '../support/test-cluster.js'

const nothing = (() => {}) as () => never
const rejects = (() => Promise.reject(new Error('broken'))) as () => never
const isMost = (members: unknown[], reached: Set<string>) => 2 * reached.size > members.length

function processWarnings(): () => string[] {
  const { mock } = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  return () => mock.calls.map(([text]) => String(text)).filter((text) => text.includes('true or false'))
}

afterEach(() => void vi.restoreAllMocks())

it.each([
  ['returned nothing', (...given: Parameters<typeof isMost>) => isMost(...given) || undefined, [2, 2]],
  ['returned a promise', rejects, []],
  ['is async', async () => true, []],
])('a quorum rule that %s is reported, and keeps no minority', async (text, isEnough, sizes) => {
  const decide = () => ({ decision: 'downUnreachable', evidence: {} }) as const
  const warnings: string[] = []
  await using test = await testCluster(3, {
    downing: { ...keepMajority({ stableAfterMs: 2000 }), decide, isEnough: isEnough as never },
    setup: (node) => node.on('downingWarning', ({ warning }) => warnings.push(warning)),
  })
  test.cut(test.nodes[2])
  await test.advance(30_000)
  expect(test.running.map(({ members }) => members.length)).toEqual(sizes)
  expect(warnings).toContainEqual(expect.stringContaining(text))
})

it('a lease that returns nothing is reported, and grants nothing', async () => {
  const warnings = processWarnings()
  const lease = { ...memoryLease(), acquire: nothing, renew: nothing }
  await using test = await testCluster(3, { downing: leaseMajority({ lease }) })
  test.crash(test.nodes[2])
  const { evidence } = await test.advanceUntil(test.nodes[0].once('downingDecision'))
  expect(evidence).toMatchObject({ lease: 'refused', why: expect.stringContaining('acquire() must resolve') })
  expect(warnings()[0]).toContain('renew() of the lease returned nothing')
})

it.each([null, 0, undefined])('a refusal with granted: %s still names the holder', async (granted) => {
  const lease = { ...memoryLease(), acquire: async () => ({ granted, holder: 'another' }) as never }
  const answer = new Promise((resolve) =>
    new LeaseRenewer(lease, 'self', new VirtualClock(), resolve).acquire(),
  )
  expect(await answer).toMatchObject({ outcome: 'refused', holder: 'another' })
})

it('where warns of a promise and of a missing result', async () => {
  const warnings = processWarnings()
  await using test = await testCluster(2)
  const ask = async (where: () => boolean) => test.nodes[0].requestAll('topic', '', { where })
  await test.advanceUntil(ask(rejects))
  await test.advanceUntil(ask(nothing))
  expect(warnings()).toEqual([
    expect.stringContaining('where returned a promise'),
    expect.stringContaining('where returned nothing'),
  ])
})

it.each([nothing, rejects])('a verifier without a verdict causes one warning (%#)', (verify) => {
  const warnings = processWarnings()
  const codec = flatbuffersCodec({ encode: () => 0, decode: () => 1, verify })
  expect([8, 9].map((length) => codec.decode(new Uint8Array(length)))).toEqual([1, 1])
  expect(warnings()).toEqual([expect.stringContaining('verify()')])
})

it('an object store that confirms no write causes a warning', async () => {
  const warnings = processWarnings()
  const store = withTimeouts(
    { get: rejects, put: async () => nothing(), delete: rejects },
    new RequestTimer(1000),
  )
  expect(await store.put('key', new Uint8Array(), {})).toBeFalsy()
  expect(warnings()).toEqual([expect.stringContaining('put()')])
})
