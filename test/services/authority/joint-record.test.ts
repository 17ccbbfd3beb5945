/** Voters fail between the two commits of a change of voters (A4). The test ends each index copy. */
import { expect, test } from 'vitest'
import type { Member } from '../../../src/core/model/model.js'
import { holdersOf } from '../../../src/services/authority/protocol/record.js'
import { aMember } from '../../support/members.js'
import { LEASE_MS, Voters } from './machines.js'

/** `n1` commits a joint record that drops `n2` and `n3`. They stop during the index copy. */
function loseOldVoters(seenAs: string, status: Member['status'] = 'leaving') {
  const voters = new Voters()
  const coordinator = voters.machines[0]!
  const leavers = (change?: Partial<Member>) => [2, 3].map((n) => aMember(n, { status, ...change }))
  voters.show(voters.members.slice(0, 3))
  voters.advance(LEASE_MS)
  voters.show([aMember(1), ...leavers()])
  voters.submit(1, { type: 'retire' })
  expect(voters.copying).toMatchObject({ voters: [{ id: 'n1' }], previous: { length: 3 } })
  expect(coordinator.committed).toBe(voters.copying)
  voters.machines.splice(1)
  voters.show([aMember(1), ...(seenAs === 'removed' ? [] : leavers({ reachability: 'unreachable' }))])
  voters.advance(LEASE_MS / 2)
  return { voters, coordinator }
}

const MISSING = { reason: 'voters', missing: [{ nodeId: 'n2' }, { nodeId: 'n3' }] }

test.each(['removed', 'unreachable'])('the same term finishes the change without %s old voters', (seenAs) => {
  const { voters, coordinator } = loseOldVoters(seenAs)
  voters.endCopy(true)
  expect(coordinator.committed).toMatchObject({
    term: voters.copying?.term,
    voters: [{ id: 'n1' }],
    previous: undefined,
    // A6: the leases of the old voters may still be valid.
    holders: { length: 3 },
    revocations: { length: 2 },
  })
  voters.advance(2 * LEASE_MS)
  expect(coordinator.follower.lease.untilMs).toBeGreaterThan(voters.nowMs)
})

// The joint record already revokes voters that are down, so no later record ends the term.
test.each(['leaving', 'down'] as const)('a failed index copy reports the missing %s voters', (status) => {
  const { voters, coordinator } = loseOldVoters('unreachable', status)
  voters.endCopy(false)
  expect(coordinator.committed).toBeUndefined()
  voters.advance(LEASE_MS)
  expect(coordinator.follower.wait).toMatchObject(MISSING)
})

test('while the index copy hangs, the new voters renew no lease, and the wait is reported', () => {
  const { voters, coordinator } = loseOldVoters('removed')
  expect(coordinator.pending(voters.nowMs)).toMatchObject([{ reason: 'voterChange' }])
  voters.advance(0.6 * LEASE_MS)
  expect(coordinator.follower.lease.untilMs).toBeLessThan(voters.nowMs)
  voters.advance(LEASE_MS)
  expect(coordinator.follower.wait).toMatchObject(MISSING)
})

test.each([
  ['under the rules of 0.3.0', [1, 2], [1, 2, 3, 4, 5], [undefined, undefined]],
  ['in a switch to those rules', [1], [1, 2, 3, 4, 5], [2, undefined]],
  ['in a switch from those rules', [1, 2], [1, 3, 4, 5], [undefined, 2]],
])('a change %s waits for failed disks, and drops no lease holder', (_, before, after, rules) => {
  const voters = new Voters()
  const coordinator = voters.machines[0]!
  voters.earlier.add('n2')
  voters.show(before.map((number) => aMember(number)))
  voters.advance(LEASE_MS)
  voters.joinTogether(after.map((number) => aMember(number)))
  const joint = coordinator.committed!
  expect([joint.previous?.length, joint.previousRules, joint.rules]).toEqual([before.length, ...rules])

  for (const nodeId of ['n3', 'n4', 'n5']) voters.failing.add(nodeId)
  voters.advance(LEASE_MS)
  voters.endCopy(true)
  voters.advance(10)
  const leased = voters.members.filter((_, at) => voters.machines[at]!.follower.lease.untilMs > voters.nowMs)
  const holders = holdersOf(coordinator.committed!).map(({ uid }) => uid)
  expect(leased.filter(({ uid }) => !holders.includes(uid))).toEqual([])
  expect(coordinator.committed?.voters).toEqual(joint.voters)
})

test('under the rules of 0.3.0, a new voter gets its first lease only after the index is copied', () => {
  const voters = new Voters()
  const hasLease = () => voters.machines[2]!.follower.lease.untilMs > voters.nowMs
  voters.earlier.add('n2')
  voters.show(voters.members.slice(0, 2))
  voters.advance(LEASE_MS)
  voters.joinTogether(voters.members)
  expect([voters.machines[0]!.committed?.previous?.length, hasLease()]).toEqual([2, false])
  voters.endCopy(true)
  voters.advance(LEASE_MS)
  expect(hasLease()).toBe(true)
})
