/** The election that follows when members of two histories meet (A8). */
import { expect, test } from 'vitest'
import { LEASE_MS, Voters } from './machines.js'

test('a history with more voters wins, although the other is a quorum before its member answers again', () => {
  const voters = new Voters()
  const historyOf = (at: number) => voters.machines[at]!.record?.history.id
  voters.show(voters.members.slice(1, 4))
  voters.show(voters.members.slice(0, 1))
  voters.advance(LEASE_MS)
  const [smaller, larger] = [historyOf(0), historyOf(1)]
  expect(smaller).not.toBe(larger)

  voters.show(voters.members.slice(0, 2))
  voters.advance(2 * LEASE_MS)
  expect(historyOf(1)).toBe(larger)
  expect(voters.machines[0]!.follower.wait).toMatchObject({ reason: 'voters' })

  voters.show(voters.members.slice(0, 4))
  voters.advance(2 * LEASE_MS)
  expect(voters.machines[0]!.committed?.history.id).toBe(larger)
})

test('the earlier answer of an unreachable member does not make its history win', () => {
  const voters = new Voters()
  const [first, second] = [voters.members[0]!, voters.members[1]!]
  voters.show(voters.members.slice(1, 4))
  voters.show([first])
  voters.advance(LEASE_MS)
  const smaller = voters.machines[0]!.committed!.history.id
  voters.show([first, second])
  voters.advance(2 * LEASE_MS)
  expect(voters.machines[0]!.committed).toBeUndefined()

  voters.show([first, { ...second, reachability: 'unreachable' }])
  voters.advance(2 * LEASE_MS)
  expect(voters.machines[0]!.committed?.history.id).toBe(smaller)
})

test('a history that a candidate has not judged is not listed as a loser', () => {
  const voters = new Voters()
  const [first, second] = [voters.members[0]!, voters.members[1]!]
  voters.show(voters.members.slice(1, 4))
  voters.show([first])
  voters.advance(LEASE_MS)
  const larger = voters.machines[1]!.record!.history.id
  voters.show([first, second])
  voters.advance(2 * LEASE_MS)

  const stalled = { ...first, reachability: 'stalled' } as const
  voters.submit(0, { type: 'view', view: { self: stalled, members: [stalled, second] } })
  expect(voters.machines[0]!.follower.follows).toBe(second.uid)
  voters.show([first, second])
  voters.advance(2 * LEASE_MS)
  expect(voters.machines[1]!.record?.history.id).toBe(larger)
})

test('an answer from before a member was unreachable does not count while that member is stalled', () => {
  const voters = new Voters(7)
  const [first, second, other] = [voters.members[0]!, voters.members[1]!, voters.members[3]!]
  voters.show(voters.members.slice(0, 3))
  voters.show(voters.members.slice(3))
  voters.advance(LEASE_MS)
  const smaller = voters.machines[0]!.committed!.history.id
  voters.deaf.add(second.nodeId)
  voters.show([first, other])
  voters.advance(2 * LEASE_MS)
  voters.show([first, { ...other, reachability: 'unreachable' }])
  voters.advance(2 * LEASE_MS)
  expect(voters.machines[0]!.committed).toBeUndefined()

  voters.deaf.clear()
  voters.deaf.add(other.nodeId)
  voters.show([first, second, { ...other, reachability: 'stalled' }])
  voters.advance(2 * LEASE_MS)
  expect(voters.machines[0]!.committed?.history.id).toBe(smaller)
})

test('an answer that arrives while its member is unreachable does not make its history win', () => {
  const voters = new Voters(7)
  const [first, second, other] = [voters.members[0]!, voters.members[1]!, voters.members[3]!]
  voters.show(voters.members.slice(3))
  voters.show(voters.members.slice(0, 3))
  voters.advance(LEASE_MS)
  const smaller = voters.machines[0]!.committed!.history.id
  voters.show([first, second, other])
  voters.advance(LEASE_MS)
  voters.late.add(other.nodeId)
  voters.advance(2 * LEASE_MS)
  expect(voters.machines[0]!.committed).toBeUndefined()

  voters.deaf.add(second.nodeId)
  voters.show([first, second, { ...other, reachability: 'unreachable' }])
  voters.deliverLate()
  voters.deaf.clear()
  voters.advance(2 * LEASE_MS)
  expect(voters.machines[0]!.committed?.history.id).toBe(smaller)
})

/** The first of five voters is a candidate. The second has answered it, and has then become unreachable. */
function afterLostAnswer() {
  const voters = new Voters()
  const [first, second, third] = [voters.members[0]!, voters.members[1]!, voters.members[2]!]
  voters.show(voters.members)
  voters.advance(LEASE_MS)
  voters.show([first, second])
  // The extra time ends this in the middle of a round, which the second has answered.
  voters.advance(2 * LEASE_MS + 50)
  voters.show([first, { ...second, reachability: 'unreachable' }])
  expect(voters.machines[0]!.committed).toBeUndefined()
  return { voters, first, second, third }
}

test('a member that was unreachable is called at once, and its new answer counts', () => {
  const { voters, first, second, third } = afterLostAnswer()
  voters.submit(0, { type: 'view', view: { self: first, members: [first, second, third] } })
  expect(voters.machines[0]!.committed).toBeDefined()
})

test('an answer from before a member was unreachable does not complete a quorum', () => {
  const { voters, first, second, third } = afterLostAnswer()
  voters.deaf.add(second.nodeId)
  voters.show([first, { ...second, reachability: 'stalled' }, third])
  voters.advance(2 * LEASE_MS)
  expect(voters.machines[0]!.follower.wait).toMatchObject({ reason: 'voters' })
})
