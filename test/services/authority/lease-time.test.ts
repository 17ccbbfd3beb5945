/** The order of records and grants when the lease time changes (A5). */
import { expect, test } from 'vitest'
import { LEASE_MS, Voters } from './machines.js'

const LONG_MS = 2 * LEASE_MS

function start(leaseMs: number) {
  const voters = new Voters()
  voters.leaseMs = leaseMs
  voters.show(voters.members.slice(0, 3))
  voters.advance(2 * leaseMs)
  const coordinator = voters.machines[0]!
  return { voters, coordinator, term: coordinator.committed!.term, lease: voters.machines[1]!.follower.lease }
}

test('a longer lease is not granted before its record is committed', () => {
  const { voters, coordinator, lease } = start(LEASE_MS)
  voters.hung.add('n2').add('n3')
  voters.leaseMs = LONG_MS
  voters.advance(2 * LONG_MS)
  expect([coordinator.committed?.leaseMs, coordinator.record?.leaseMs]).toEqual([LEASE_MS, LONG_MS])
  expect(lease.grant?.leaseMs).toBe(LEASE_MS)
  expect(lease.untilMs).toBeGreaterThan(voters.nowMs)
})

test('a longer lease is not granted again once a shorter time is written', () => {
  const { voters, coordinator, lease } = start(LONG_MS)
  voters.hung.add('n2').add('n3')
  voters.leaseMs = LEASE_MS
  voters.advance(2 * LONG_MS)
  voters.leaseMs = LONG_MS
  voters.advance(2 * LONG_MS)
  expect([coordinator.committed?.leaseMs, coordinator.record?.leaseMs]).toEqual([LONG_MS, LEASE_MS])
  expect(lease.grant?.leaseMs).toBe(LEASE_MS)
  expect(lease.untilMs).toBeGreaterThan(voters.nowMs)
})

test.each(['this', 'an earlier'])('a shorter time is written after the leases of %s term end', (which) => {
  const { voters, coordinator, term, lease } = start(LONG_MS)
  voters.leaseMs = LEASE_MS
  const { untilMs } = lease
  if (which !== 'this') voters.submit(0, { type: 'endTerm', term })
  voters.advance(untilMs - voters.nowMs)
  expect(coordinator.record?.leaseMs).toBe(LONG_MS)
  voters.advance(LEASE_MS)
  expect(coordinator.committed).toMatchObject({ term: which === 'this' ? term : term + 1, leaseMs: LEASE_MS })
})

test('a shorter time does not end the term during an outage that the granted leases outlast', () => {
  const { voters, coordinator, term } = start(LONG_MS)
  const silent = voters.machines.splice(1)
  voters.advance(1.1 * LEASE_MS)
  voters.leaseMs = LEASE_MS
  voters.advance(0.2 * LEASE_MS)
  voters.machines.push(...silent)
  voters.advance(2 * LONG_MS)
  expect(coordinator.committed).toMatchObject({ term, leaseMs: LEASE_MS })
})
