/**
 * Long lists of committed members are sent as a summary. Nothing is lost if the receiver cannot expand it.
 */

import { describe, expect, it } from 'vitest'
import { makeUid, type Uid } from '../../../src/base/address.js'
import { CommittedSummary } from '../../../src/membership/gossip/committed-summary.js'
import type { Message } from '../../../src/membership/model/messages.js'
import type { Delta } from '../../../src/membership/model/model.js'
import { deltaSince, wholeState } from '../../../src/membership/state/deltas.js'
import { ReplicatedState } from '../../../src/membership/state/replicated-state.js'
import { TestMachines, type TestNode } from '../machines.js'

const uid = (number: number): Uid => makeUid(1_700_000_000_000 + number, number)

/** Returns the leader of a cluster of `size`, and the delta in which it commits all members. */
function committedCluster(size: number): { readonly leader: ReplicatedState; readonly commit: Delta } {
  const leader = new ReplicatedState(uid(1))
  for (let number = 1; number <= size; number++) addUp(leader, number, number)
  const before = leader.log.end
  leader.commit(Array.from({ length: size - 1 }, (_, i) => uid(i + 2)))
  leader.putPresence({ ...leader.ownPresence, cut: 1 })
  return { leader, commit: deltaSince(leader, before, uid(2)) as Delta }
}

function addUp(state: ReplicatedState, number: number, upNumber: number): void {
  state.addMember({
    uid: uid(number),
    nodeId: `n${number}`,
    address: { host: '10.0.0.1', port: 1000 + number },
    roles: [],
    appVersion: '',
    status: 'up',
    upNumber,
    cause: 'none',
    downReason: 'none',
  })
}

describe('the summary of committed members', () => {
  it('expands to the original list on a node that knows the same members', () => {
    const { leader, commit } = committedCluster(9)
    const short = new CommittedSummary(leader).shorten(commit)
    expect(short.settled).toBeUndefined()
    expect(short.settledTo?.upNumber).toBe(9)
    const other = new ReplicatedState(uid(2))
    other.merge({ ...wholeState(leader), settled: [] }, uid(1))
    expect(new CommittedSummary(other).expand(uid(1), short)?.settled?.toSorted()).toEqual(
      [uid(1), ...(commit.settled ?? [])].toSorted(),
    )
  })

  it('includes the members that arrive in the same delta', () => {
    const { leader } = committedCluster(9)
    const all = wholeState(leader)
    const { settled: _, ...rest } = all
    const short = { ...rest, settledTo: new CommittedSummary(leader).shorten(all).settledTo }
    expect(
      new CommittedSummary(new ReplicatedState(uid(2))).expand(uid(1), short)?.settled?.toSorted(),
    ).toEqual(all.settled?.toSorted())
  })

  it('cannot be expanded by a node that knows one member more or fewer', () => {
    const { leader, commit } = committedCluster(9)
    const short = new CommittedSummary(leader).shorten(commit)
    const more = new ReplicatedState(uid(2))
    more.merge(wholeState(leader), uid(1))
    addUp(more, 20, 4)
    expect(new CommittedSummary(more).expand(uid(1), short)).toBeUndefined()
    const less = new ReplicatedState(uid(3))
    less.merge(wholeState(leader), uid(1))
    less.changeMember(uid(5), { status: 'removed', cause: 'left' })
    expect(new CommittedSummary(less).expand(uid(1), short)).toBeUndefined()
  })

  it('is not used if the range has uncommitted members or the list is short', () => {
    const { leader, commit } = committedCluster(9)
    addUp(leader, 10, 5)
    expect(new CommittedSummary(leader).shorten(commit)).toBe(commit)
    const { leader: small, commit: few } = committedCluster(3)
    expect(new CommittedSummary(small).shorten(few)).toBe(few)
  })
})

describe('a member that cannot expand the summary', () => {
  const sentTo = (node: TestNode, from: TestNode, net: TestMachines, message: Message): Message[] => {
    const session = node.linked.get(from.self.uid) as number
    const input = { type: 'message', from: from.self.uid, session, message } as const
    return node.machine
      .handle([input], net.nowMs)
      .flatMap((effect) => (effect.type === 'send' && effect.to === from.self.uid ? [effect.message] : []))
  }

  it('ignores gossip until its vector is answered, even if the answer is empty', () => {
    const net = new TestMachines()
    net.form(3)
    net.run(5000)
    const [n1, n2] = net.nodes as [TestNode, TestNode]
    const empty = { members: [], rows: [], presences: [], metadata: [], broadcasts: [], vector: [] }
    const rename = (seq: number): Delta => ({
      ...empty,
      metadata: [{ uid: n1.self.uid, seq, metadata: [['colour', `${seq}`]] }],
    })
    const colour = (): string | undefined => net.member(n2, n1)?.metadata['colour']
    const strange = { upNumber: 3, digest: { high: 1, low: 2 } }
    for (const round of [1, 2]) {
      net.nowMs += 1000
      const seq = 1000 * round
      const replies = sentTo(n2, n1, net, { type: 'gossip', delta: { ...rename(seq), settledTo: strange } })
      const asked = replies.find((message) => message.type === 'vector')
      expect(asked).toMatchObject({ insists: true })
      sentTo(n2, n1, net, { type: 'gossip', delta: rename(seq + 1) })
      expect(colour()).toBe(round === 1 ? undefined : '1002')
      const answers = sentTo(n1, n2, net, asked as Message)
      expect(answers).toContainEqual(expect.objectContaining({ type: 'gossip', answers: true }))
      sentTo(n2, n1, net, { type: 'gossip', delta: rename(seq + 2), answers: true })
      expect(colour()).toBe(`${seq + 2}`)
    }
  })
})
