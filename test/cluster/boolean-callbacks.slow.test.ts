/** Callbacks that must return a boolean, and return a promise or nothing. */
import { expect, it } from 'vitest'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import { LeaseRenewer } from '../../src/cluster/lease/lease-renewer.js'
import { flatbuffersCodec } from '../../src/messaging/codecs/flatbuffers.js'
import { keepMajority, leaseMajority, memoryLease } from '../../src/node/index.js'
import { RequestTimer, withTimeouts } from '../../src/services/snapshots/object/request-timeouts.js'
import { testCluster } from '../support/test-cluster.js'

const nothing = (() => {}) as () => never
const rejects = (() => Promise.reject(new Error('broken'))) as () => never
const isMost = (members: unknown[], reached: Set<string>) => 2 * reached.size > members.length

it.each([
  ['returned nothing', (...given: Parameters<typeof isMost>) => isMost(...given) || undefined, [2, 2]],
  ['returned a promise', rejects, []],
])('a quorum rule that %s is reported, and keeps no minority', async (text, isEnough, sizes) => {
  const decide = () => ({ decision: 'downUnreachable', evidence: {} }) as const
  const warnings: string[] = []
  await using test = await testCluster(3, {
    downing: { ...keepMajority({ stableAfterMs: 2000 }), decide, isEnough: isEnough as never },
    rejoin: false,
    setup: (node) => node.on('downingWarning', ({ warning }) => warnings.push(warning)),
  })
  test.cut(test.nodes[2])
  await test.advance(30_000)
  expect(test.running.map(({ members }) => members.length)).toEqual(sizes)
  expect(warnings).toContainEqual(expect.stringContaining(text))
})

it.each(['isEnough', 'decide'])('a strategy whose %s is async is refused at the start', async (name) => {
  const downing = { ...keepMajority(), [name]: async () => true }
  await expect(testCluster(1, { downing })).rejects.toMatchObject({ path: `downing.${name}` })
})

it('a lease that returns nothing is reported, and grants nothing', async () => {
  const lease = { ...memoryLease(), acquire: nothing, renew: nothing }
  await using test = await testCluster(3, { downing: leaseMajority({ lease }) })
  test.crash(test.nodes[2])
  const { evidence } = await test.advanceUntil(test.nodes[0].once('downingDecision'))
  expect(evidence).toMatchObject({ lease: 'refused', why: expect.stringContaining('acquire() must resolve') })
})

it.each([null, 0, undefined])('a refusal with granted: %s still names the holder', async (granted) => {
  const lease = { ...memoryLease(), acquire: async () => ({ granted, holder: 'another' }) as never }
  const answer = new Promise((resolve) =>
    new LeaseRenewer(lease, 'self', new VirtualClock(), resolve).acquire(),
  )
  expect(await answer).toMatchObject({ outcome: 'refused', holder: 'another' })
})

it('where excludes a member for any falsy result', async () => {
  await using test = await testCluster(2)
  expect(test.nodes[0].requestAll('topic', '', { where: nothing }).members).toEqual([])
})

it('a verifier without a verdict accepts no buffer', () => {
  const codec = flatbuffersCodec({ encode: () => 0, decode: () => 1, verify: nothing })
  expect(() => codec.decode(new Uint8Array(8))).toThrow('verify() returned nothing')
})

it('a write fails if the object store gives no verdict', async () => {
  const store = withTimeouts(
    { get: rejects, put: async () => nothing(), delete: rejects },
    new RequestTimer(1000),
  )
  await expect(store.put('key', new Uint8Array(), {})).rejects.toThrow(
    'put() of the object store returned nothing',
  )
})
