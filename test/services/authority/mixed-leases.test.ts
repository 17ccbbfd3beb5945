/** The wait of a new coordinator (R5), and the lease time beside members without fast failover (R7). */
import { expect, test } from 'vitest'
import { holdersOf } from '../../../src/services/authority/protocol/record.js'
import { LEASE_MS, Voters } from './machines.js'

const LONG_MS = 5 * LEASE_MS

function start(longLeaseMs: number, ...outdated: string[]) {
  const voters = new Voters(3, undefined, true)
  voters.longLeaseMs = longLeaseMs
  for (const nodeId of outdated) voters.outdated.add(nodeId)
  voters.show(voters.members)
  voters.advance(2 * longLeaseMs)
  return voters
}

/** Silences the coordinator. Returns the time from the end of its lease until its successor drops it. */
function dropDelayMs(voters: Voters): number {
  const [first, ...others] = voters.members
  const { untilMs } = voters.machines[0]!.follower.lease
  for (const silent of [voters.deaf, voters.late]) silent.add(first!.nodeId)
  delete voters.machines[0]
  voters.advance(0.6 * LEASE_MS)
  voters.show([{ ...first!, reachability: 'unreachable' }, ...others])
  const successor = voters.machines[1]!
  while (holdersOf(successor.committed!).length > 2 && voters.nowMs < untilMs + LONG_MS) voters.advance(10)
  return voters.nowMs - untilMs
}

test('a new coordinator waits only for the rest of the lease of its predecessor', () => {
  const delayMs = dropDelayMs(start(LEASE_MS))
  expect(delayMs).toBeGreaterThan(0)
  expect(delayMs).toBeLessThan(0.2 * LEASE_MS)
})

test('it waits a whole lease if a promise has no quiet time', () => {
  expect(dropDelayMs(start(LEASE_MS, 'n3'))).toBeGreaterThan(0.4 * LEASE_MS)
})

test('the lease is long beside an outdated member, and short after its upgrade', () => {
  const voters = start(LONG_MS, 'n3')
  const leaseTimes = () => [
    voters.machines[0]!.committed?.leaseMs,
    ...voters.machines.map(({ follower }) => follower.lease.grant?.leaseMs),
  ]
  expect(leaseTimes()).toEqual(Array(4).fill(LONG_MS))

  voters.outdated.clear()
  voters.advance(0.9 * LONG_MS)
  expect(leaseTimes()).toEqual([LONG_MS, LEASE_MS, LEASE_MS, LEASE_MS])
  voters.advance(0.3 * LONG_MS)
  expect(leaseTimes()).toEqual(Array(4).fill(LEASE_MS))

  voters.outdated.add('n2')
  voters.advance(LEASE_MS)
  expect(leaseTimes()).toEqual(Array(4).fill(LONG_MS))
})
