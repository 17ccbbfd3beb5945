/** Voters fail between the two commits of a change of voters (A4). The test ends each index copy. */
import { expect, test } from 'vitest'
import type { Member } from '../../../src/core/model/model.js'
import { AuthorityMachine } from '../../../src/services/authority/protocol/machine.js'
import type {
  AuthorityInput,
  AuthoritySettings,
} from '../../../src/services/authority/protocol/machine-io.js'
import { MAJORITY } from '../../../src/services/authority/protocol/quorum.js'
import { type AuthorityRecord, holdersOf } from '../../../src/services/authority/protocol/record.js'
import { aMember } from '../../support/members.js'

const LEASE_MS = 1000
const SETTINGS: AuthoritySettings = {
  rule: MAJORITY,
  isDurable: true,
  hasArbiter: false,
  hasFastFailover: false,
  isIndexBehind: () => false,
  marginMs: 0,
  formation: {
    firstStart: () => ({ isAllowed: true, missingSeeds: [], missesRemembered: false, isForced: undefined }),
    absenceOf: () => ({ refusedForMs: undefined, isUndiscovered: false }),
    explicitFoundAloneAfterMs: undefined,
  },
  leaseMs: () => LEASE_MS,
  termMin: () => 1,
  isOwnCluster: () => true,
}

/** Machines whose network and disks take no time. */
class Voters {
  readonly members = [1, 2, 3, 4, 5].map((number) => aMember(number))
  /** The nodeIds of the members that announce no rules, like release 0.3.0. */
  readonly earlier = new Set<string>()
  /** The nodeIds of the members whose disks refuse the index. */
  readonly failing = new Set<string>()
  readonly machines = this.members.map(
    ({ nodeId }) =>
      new AuthorityMachine(
        { ...SETTINGS, isIndexBehind: () => this.failing.has(nodeId) },
        { id: nodeId, promisedTerm: 0, promisedTo: '', discarded: [] },
      ),
  )
  /** The record of the latest index copy. */
  copying: AuthorityRecord | undefined
  nowMs = 0

  show(members: readonly Member[]): void {
    for (const self of members)
      if (self.reachability === 'reachable')
        this.submit(self.upNumber - 1, { type: 'view', view: { self, members } })
  }

  /** The coordinator hears all members before it begins a change, because a leaver begins none. */
  joinTogether(members: readonly Member[]): void {
    this.show(members.map((member) => ({ ...member, status: 'leaving' })))
    this.advance(2 * LEASE_MS)
    this.show(members)
    this.advance(LEASE_MS)
  }

  advance(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += 10)
      for (const at of this.machines.keys()) this.submit(at)
  }

  endCopy(isCopied: boolean): void {
    this.submit(0, { type: 'indexCopied', record: this.copying!, isCopied })
  }

  submit(...first: [at: number, ...AuthorityInput[]]): void {
    const queue = [first]
    for (const [at, ...inputs] of queue) {
      const { uid: from, nodeId } = this.members[at]!
      const hidden = this.earlier.has(nodeId) && { rules: undefined }
      for (const effect of this.machines[at]?.handle(inputs, this.nowMs) ?? []) {
        if (effect.type === 'send') {
          const to = this.members.findIndex(({ uid }) => uid === effect.to)
          queue.push([to, { type: 'message', from, message: effect.message, ticket: at }])
        } else if (effect.type === 'reply' && effect.status !== undefined)
          queue.push([effect.ticket, { type: 'status', from, status: { ...effect.status, ...hidden } }])
        else if (effect.type === 'store') queue.push([at, { type: 'stored', isWritten: true }])
        else if (effect.type === 'copyIndex') this.copying = effect.record
      }
    }
  }
}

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
