/** Voters fail between the two commits of a change of voters (A4). The test ends each index copy. */
import { expect, test } from 'vitest'
import type { Member } from '../../../src/membership/model/model.js'
import { type AuthorityRecord, holdersOf } from '../../../src/services/authority/protocol/record.js'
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

const votersOf = (...numbers: number[]) =>
  numbers.map((number) => {
    const { uid, nodeId, address, roles, upNumber } = aMember(number)
    return { id: nodeId, uid, nodeId, address, roles, upNumber, isDurable: true, since: 1 }
  })
const ALL = votersOf(1, 2, 3, 4, 5)

/** Five members start from a stored record under the basic rules, as release 0.3.0 wrote it. */
function startFrom(fields: Partial<AuthorityRecord>): Voters {
  const history = { id: 'h', reason: 'firstStart', term: 1, startedBy: ALL[0]!.uid, replaces: [] } as const
  const voters = new Voters(5, { history, term: 1, version: 3, leaseMs: LEASE_MS, voters: ALL, ...fields })
  voters.joinTogether(voters.members)
  return voters
}

const STORED_CHANGES: [string, Partial<AuthorityRecord>, (2 | undefined)[]][] = [
  ['a record', { voters: votersOf(1, 2) }, [undefined, 2]],
  ['a joint record', { previous: votersOf(1, 2) }, [undefined, undefined]],
  ['a switch to them', { previous: votersOf(1, 2), previousRules: 2, holders: ALL }, [2, undefined]],
]

test.each(STORED_CHANGES)('the basic rules, stored in %s, switch to the isolating ones', (_, stored) => {
  const voters = startFrom(stored)
  for (let change = 0; change < 2; change++) {
    voters.endCopy(true)
    voters.advance(LEASE_MS)
  }
  const holders = ALL.map(({ id }) => ({ id }))
  for (const { record, follower } of voters.machines) {
    expect(record).toMatchObject({ history: { id: 'h' }, rules: 2, holders, previous: undefined })
    expect(follower.lease.untilMs).toBeGreaterThan(voters.nowMs)
  }
})

test.each(STORED_CHANGES)(
  'the change after %s waits for failed disks, and drops no holder',
  (_, stored, rules) => {
    const voters = startFrom(stored)
    const coordinator = voters.machines[0]!
    const joint = coordinator.committed!
    expect([joint.previous?.length, joint.previousRules, joint.rules]).toEqual([2, ...rules])

    for (const nodeId of ['n3', 'n4', 'n5']) voters.failing.add(nodeId)
    voters.advance(LEASE_MS)
    voters.endCopy(true)
    voters.advance(10)
    const leased = voters.members.filter(
      (_, at) => voters.machines[at]!.follower.lease.untilMs > voters.nowMs,
    )
    const holders = holdersOf(coordinator.committed!).map(({ uid }) => uid)
    expect(leased.filter(({ uid }) => !holders.includes(uid))).toEqual([])
    expect(coordinator.committed?.voters).toEqual(joint.voters)
  },
)

test('under the basic rules, a new voter gets its first lease only after the index is copied', () => {
  const voters = startFrom({ previous: votersOf(1, 2) })
  const hasLease = () => voters.machines[2]!.follower.lease.untilMs > voters.nowMs
  expect([voters.machines[0]!.committed?.previous?.length, hasLease()]).toEqual([2, false])
  voters.endCopy(true)
  voters.advance(LEASE_MS)
  expect(hasLease()).toBe(true)
})
