/** Removed incarnations stay out after their tombstones are pruned. */

import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Delta } from '../../../src/membership/model/model.js'
import { wholeState } from '../../../src/membership/state/deltas.js'
import type { ReplicatedState } from '../../../src/membership/state/replicated-state.js'
import { isValidDelta } from '../../../src/membership/state/validate-delta.js'
import {
  act,
  answer,
  blank,
  exchange,
  type History,
  history,
  play,
  putPresence,
  snapshotOf,
  UIDS,
  uid,
} from '../histories.js'

const everybodyJoins: History = [0, 1, 2, 3].flatMap((subject) => [
  [0, { do: 'add', subject }],
  [0, { do: 'tell', to: subject }],
])

/** Four members, some of which are removed and then pruned. */
class World {
  readonly states = play([])
  /** Every delta sent so far. The network may redeliver any of them at any time. */
  private readonly mail: { readonly to: ReplicatedState; readonly delta: Delta }[] = []
  /** The members removed before the floor rose. */
  gone: readonly string[] = []
  /** The remaining members. Gossip from the others is ignored. */
  members = this.states

  play(actions: History): void {
    for (const [at, what] of actions) {
      const [from, to] = [this.states[at], this.states[what.do === 'tell' ? what.to : at]]
      if (from === undefined || to === undefined) continue
      if (!this.members.includes(from) || !this.members.includes(to)) continue
      if (what.do === 'tell') this.mail.push({ to, delta: answer(from, to) })
      act(this.states, at, what)
      this.forget()
    }
  }

  /**
   * Acts as the leader: once all members have acknowledged these removals, raises and announces the floor.
   */
  raiseFloor(removed: readonly number[], floor: string): void {
    for (const subject of removed)
      act(this.states, 0, { do: 'move', subject, status: 'removed', upNumber: 0 })
    exchange(this.states)
    this.members = this.states.filter((s) => (s.currentMember(s.self)?.status ?? 'down') !== 'down')
    this.gone = UIDS.filter((id) => this.states[0]?.currentMember(id) === undefined)
    for (const state of this.members) putPresence(state, 0, 0)
    exchange(this.members)
    this.members[0]?.raiseFloor(floor)
    for (const state of this.members.slice(0, 1)) putPresence(state, 0, 0)
    this.forget()
  }

  deliverAgain(picks: readonly number[]): void {
    for (const pick of picks) {
      const letter = this.mail[pick % Math.max(1, this.mail.length)]
      if (letter === undefined || !this.members.includes(letter.to)) continue
      letter.to.merge(letter.delta, uid(0))
      this.forget()
    }
  }

  /** Prunes the removed members once the floor has arrived, but only on every second node. */
  private forget(): void {
    this.members.forEach((state, i) => {
      for (const id of i % 2 === 0 ? this.gone : []) state.forget(id)
    })
  }
}

/** Returns the state without tombstones, which nodes may prune at different times. */
function withoutTombstones(state: ReplicatedState): unknown {
  const { members: _, vector: __, ...rest } = snapshotOf(state) as Record<string, unknown>
  return { ...rest, floor: state.floor, members: UIDS.map((id) => state.currentMember(id)) }
}

const situation = fc.record({
  before: history,
  removed: fc.uniqueArray(fc.nat(3), { maxLength: 3 }),
  floor: fc.nat(3).map(uid),
  after: history,
  again: fc.array(fc.nat(), { maxLength: 30 }),
})

describe('the floor', () => {
  it('keeps removed members out despite redelivery, and replicas still converge', () => {
    let forgotten = 0
    fc.assert(
      fc.property(situation, ({ before, removed, floor, after, again }) => {
        const world = new World()
        world.play([...everybodyJoins, ...before])
        world.raiseFloor(removed, floor)
        world.play(after)
        world.deliverAgain(again)
        const members = world.members.filter((s) => s.currentMember(s.self) !== undefined)
        exchange(members)
        const digests = members.map((s) => [s.digest.high, s.digest.low])
        for (const other of digests) expect(other).toEqual(digests[0])
        // Every presence update carries the floor.
        for (const state of members)
          if (state.currentMember(state.self) !== undefined) putPresence(state, 6, 6)
        exchange(members)
        const pictures = members.map(withoutTombstones)
        for (const other of pictures) expect(other).toEqual(pictures[0])
        for (const state of members)
          for (const id of world.gone) expect(state.currentMember(id)).toBeUndefined()
        forgotten += world.gone.filter((id) => members[0]?.members.has(id) === false).length
      }),
      { numRuns: 1000 },
    )
    expect(forgotten).toBeGreaterThan(100)
  })

  it('reaches joiners, together with all current members', () => {
    fc.assert(
      fc.property(situation, ({ before, removed, floor }) => {
        const world = new World()
        world.play([...everybodyJoins, ...before])
        world.raiseFloor(removed, floor)
        exchange(world.members)
        for (const member of world.members) {
          const newcomer = blank()
          expect(isValidDelta(newcomer, wholeState(member))).toBe(true)
          newcomer.merge(wholeState(member), member.self)
          expect(withoutTombstones(newcomer)).toEqual(withoutTombstones(member))
        }
      }),
    )
  })

  it('informs a member that was removed and pruned while it was away', () => {
    const states = play(everybodyJoins)
    const [here, , away] = states as [ReplicatedState, ReplicatedState, ReplicatedState]
    for (const state of states) putPresence(state, 0, 0)
    exchange(states)
    here.changeMember(away.self, { status: 'removed', cause: 'downed' })
    here.raiseFloor(away.self)
    here.forget(away.self)
    expect(here.members.has(away.self)).toBe(false)
    // It still considers itself a member, and receives a neighbour's vector.
    away.removePrunedByPeer(here.vector, here.floor)
    expect(away.members.get(away.self)).toMatchObject({ status: 'removed', cause: 'downed' })
  })
})
