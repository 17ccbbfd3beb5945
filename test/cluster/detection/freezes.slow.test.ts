/** `heartbeat.freezeToleranceMs` in a whole cluster. */
import { expect, it } from 'vitest'
import { describeOptions, keepMajority } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const heartbeat = { freezeToleranceMs: 10_000 }

it.each([
  ['two members', 2, () => ({ heartbeat })],
  ['three zones', 9, (index: number) => ({ heartbeat, zone: `zone-${index % 3}` })],
  ['a cluster where one observer lacks the option', 5, (index: number) => (index === 2 ? {} : { heartbeat })],
])('repeated freezes are only stalls in %s', async (_, nodes, each) => {
  await using test = await testCluster({ nodes, each })
  const [observer, frozen] = [test.nodes[0]!, test.nodes[1]!]
  const seen: string[] = []
  await test.advance(20_000)
  for (const type of ['stalled', 'recovered', 'unreachable', 'memberRemoved'] as const)
    observer.on(type, () => seen.push(type))
  for (let freeze = 0; freeze < 5; freeze++) {
    test.pause(frozen)
    await test.advance(7000)
    test.resume(frozen)
    await test.advance(5000)
    expect(seen.splice(0)).toEqual(['stalled', 'recovered'])
  }
  test.pause(frozen)
  await test.advance(12_000)
  expect(seen).toEqual(['stalled', 'unreachable'])
})

it.each([
  ['failoverAfterMs', (ms: number) => ({ failoverAfterMs: ms })],
  ['detection.detectWithinMs', (ms: number) => ({ detection: { detectWithinMs: ms } })],
  ['maxLoopStallMs', (ms: number) => ({ maxLoopStallMs: ms })],
])('refuses a tolerance above %s', (name, limit) => {
  const options = { name: 'c', listen: '127.0.0.1:0', downing: keepMajority(), heartbeat }
  expect(() => describeOptions({ ...options, ...limit(9999) })).toThrow(
    new RegExp(`heartbeat.freezeToleranceMs.*${name}`),
  )
  expect(() => describeOptions({ ...options, ...limit(10_000) })).not.toThrow()
})
