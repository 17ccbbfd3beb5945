import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { NO_UID } from '../../../src/base/address.js'
import type { Delta } from '../../../src/membership/model/model.js'
import { deltaFor, deltaSince, wholeState } from '../../../src/membership/state/deltas.js'
import { statusRank } from '../../../src/membership/state/entry-order.js'
import { ReplicatedState } from '../../../src/membership/state/replicated-state.js'
import { isValidDelta } from '../../../src/membership/state/validate-delta.js'
import { act, answer, blank, exchange, history, merged, play, snapshotOf, UIDS, uid } from '../histories.js'

const EMPTY: Delta = { members: [], rows: [], presences: [], metadata: [], broadcasts: [], vector: [] }

/** Returns the sequence numbers of each member's rows, presence, metadata and broadcasts. */
function sequencesOf(state: ReplicatedState): ReadonlyMap<string, readonly number[]> {
  const { rows, presences, metadata, broadcasts } = state
  const seqs = (id: string) => [rows, presences, metadata, broadcasts].map((map) => map.get(id)?.seq ?? 0)
  return new Map(UIDS.map((id) => [id, seqs(id)]))
}

describe('replicated state', () => {
  it('merges commutatively, associatively and idempotently', () => {
    fc.assert(
      fc.property(history, (actions) => {
        const [a, b, c] = play(actions).map((s) => wholeState(s)) as [Delta, Delta, Delta, Delta]
        expect(merged(a, b)).toEqual(merged(b, a))
        expect(merged(a, b, c)).toEqual(merged(c, a, b))
        expect(merged(a, b, a, b)).toEqual(merged(a, b))
      }),
    )
  })

  it('is monotone: statuses and sequence numbers never decrease, and tombstones stay', () => {
    fc.assert(
      fc.property(history, (actions) => {
        const states = UIDS.map((self) => new ReplicatedState(self))
        for (const [at, what] of actions) {
          const touched = states[what.do === 'tell' ? what.to : at] as ReplicatedState
          const members = new Map(touched.members)
          const vector = new Map(touched.vector)
          const sequences = sequencesOf(touched)
          act(states, at, what)
          for (const [id, seqs] of sequences) {
            const now = sequencesOf(touched).get(id) ?? []
            if (touched.currentMember(id) === undefined) continue
            for (const [i, seq] of seqs.entries()) expect(now[i]).toBeGreaterThanOrEqual(seq)
          }
          for (const [id, before] of members) {
            const after = touched.members.get(id)
            expect(after).toBeDefined()
            if (after === undefined) return
            expect(statusRank(after.status)).toBeGreaterThanOrEqual(statusRank(before.status))
            if (before.cause === 'downed') expect(after.cause).toBe('downed')
          }
          for (const [origin, seq] of vector)
            expect(touched.vector.get(origin) ?? 0).toBeGreaterThanOrEqual(seq)
        }
      }),
    )
  })

  it('converges to equal states and digests by exchanging version vectors', () => {
    fc.assert(
      fc.property(history, (actions) => {
        const states = play(actions)
        exchange(states)
        const pictures = states.map(snapshotOf)
        for (const other of pictures) expect(other).toEqual(pictures[0])
      }),
    )
  })

  it('converges even if deltas are delayed, reordered, duplicated or lost', () => {
    const delivered = fc.array(fc.nat(), { maxLength: 60 })
    fc.assert(
      fc.property(history, delivered, (actions, picks) => {
        const states = play([])
        const inFlight: { to: ReplicatedState; delta: Delta }[] = []
        for (const [at, what] of actions) {
          const [from, to] = [states[at], states[what.do === 'tell' ? what.to : at]]
          if (from === undefined || to === undefined) continue
          if (what.do === 'tell') inFlight.push({ to, delta: answer(from, to) })
          else act(states, at, what)
        }
        for (const pick of picks) {
          const message = inFlight[pick % Math.max(1, inFlight.length)]
          message?.to.merge(message.delta, uid(0))
        }
        exchange(states)
        const pictures = states.map(snapshotOf)
        for (const other of pictures) expect(other).toEqual(pictures[0])
      }),
    )
  })

  it('produces only valid deltas', () => {
    fc.assert(
      fc.property(history, fc.nat(3), fc.nat(3), (actions, from, to) => {
        const states = play(actions)
        const [a, b] = [states[from], states[to]] as [ReplicatedState, ReplicatedState]
        expect(isValidDelta(b, deltaFor(a, b.vector))).toBe(true)
        expect(isValidDelta(b, wholeState(a))).toBe(true)
      }),
    )
  })

  it('returns exactly the changes after a cursor', () => {
    fc.assert(
      fc.property(history, history, (before, after) => {
        const states = play(before)
        const [source] = states as [ReplicatedState]
        const copy = blank()
        copy.merge(wholeState(source), source.self)
        const cursor = source.log.end
        for (const [at, what] of after) act(states, at, what)
        const delta = deltaSince(source, cursor, NO_UID)
        if (delta !== undefined) copy.merge(delta, source.self)
        expect({ ...(snapshotOf(copy) as object) }).toEqual(snapshotOf(source))
      }),
    )
  })
})

describe('the change log', () => {
  it('does not echo an entry to any neighbour that sent it, until it is superseded', () => {
    const [author, state] = play([
      [0, { do: 'add', subject: 0 }],
      [0, { do: 'presence', rollCall: 1, cut: 0 }],
    ]) as [ReplicatedState, ReplicatedState]
    for (const neighbour of ['first', 'later']) state.merge(wholeState(author), neighbour)
    for (const neighbour of ['first', 'later']) expect(deltaSince(state, 0, neighbour)).toBeUndefined()
    expect(deltaSince(state, 0, 'other')?.presences).toHaveLength(1)
    act([author], 0, { do: 'presence', rollCall: 2, cut: 0 })
    state.merge(wholeState(author), 'later')
    expect(deltaSince(state, 0, 'first')?.presences).toHaveLength(1)
    expect(deltaSince(state, 0, 'later')).toBeUndefined()
  })

  it('tracks senders across any number of successive neighbours', () => {
    const [author, state] = play([[0, { do: 'add', subject: 0 }]]) as [ReplicatedState, ReplicatedState]
    for (let i = 0; i < 100; i++) {
      state.merge(wholeState(author), `neighbour ${i}`)
      expect(deltaSince(state, 0, `neighbour ${i}`)).toBeUndefined()
    }
  })
})

describe('delta validation', () => {
  const base = (): ReplicatedState => {
    const state = new ReplicatedState(UIDS[0] as string)
    state.addMember({
      uid: uid(0),
      nodeId: 'n0',
      address: { host: 'h', port: 1 },
      roles: [],
      appVersion: '',
      status: 'up',
      upNumber: 1,
      cause: 'none',
      downReason: 'none',
    })
    return state
  }
  const entry = {
    uid: uid(1),
    nodeId: 'n1',
    address: { host: 'h', port: 2 },
    roles: [],
    appVersion: '',
    status: 'up' as const,
    upNumber: 2,
    cause: 'none' as const,
    downReason: 'none' as const,
    origin: uid(1),
    seq: 1,
  }
  const nothing: Delta = { ...EMPTY, vector: [[uid(1), 1]] }

  it.each<[string, Delta]>([
    ['a removal without a cause', { ...nothing, members: [{ ...entry, status: 'removed' }] }],
    ['a cause without a removal', { ...nothing, members: [{ ...entry, cause: 'downed' }] }],
    ['a stamp beyond the bound', { ...nothing, members: [{ ...entry, seq: 2 ** 31 + 1 }] }],
    [
      'a stamp of ours that we never made',
      { ...nothing, members: [{ ...entry, origin: uid(0), seq: 99 }], vector: [[uid(0), 99]] },
    ],
    ['a sequence beyond the bound', { ...nothing, vector: [[uid(1), 2 ** 31 + 1]] }],
    ['an incarnation that moves', { ...nothing, members: [{ ...entry, uid: uid(0), nodeId: 'n0' }] }],
    ['an incarnation that changes its node', { ...nothing, members: [{ ...entry, uid: uid(0) }] }],
    [
      'an observer that suspects itself',
      {
        ...nothing,
        rows: [
          {
            observer: uid(1),
            seq: 1,
            rollCall: 0,
            rows: [{ subject: uid(1), status: 'stalled', quarantine: 'none' }],
          },
        ],
      },
    ],
    ['an entry without an origin', { ...nothing, members: [{ ...entry, origin: NO_UID }] }],
  ])('rejects %s', (_, delta) => {
    expect(isValidDelta(base(), delta)).toBe(false)
  })

  it('accepts the same entry when it is valid', () => {
    expect(isValidDelta(base(), { ...nothing, members: [entry] })).toBe(true)
  })

  it('never lets others move our own sequence', () => {
    const state = base()
    state.merge(
      {
        ...nothing,
        vector: [
          [uid(0), 99],
          [uid(1), 1],
        ],
      },
      uid(1),
    )
    expect(state.vector.get(uid(0))).toBe(2)
    expect(state.vector.get(uid(1))).toBe(1)
  })
})
