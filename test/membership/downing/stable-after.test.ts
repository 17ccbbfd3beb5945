import { describe, expect, it } from 'vitest'
import { StableAfterTimer, type TimedMember } from '../../../src/membership/downing/stable-after.js'
import type { DowningStrategy } from '../../../src/membership/model/downing-strategy.js'
import type { MemberStatus } from '../../../src/membership/model/model.js'

type Times = Pick<DowningStrategy, 'stableAfterMs' | 'downAllWhenUnstableMs' | 'perMember'>

/** Parses `A B- C?`: `-` is unreachable, `?` joining, `!` exiting, and `.` has confirmed its exit. */
function members(text: string): (TimedMember & { reachable: boolean })[] {
  return text.split(' ').map((word) => {
    const status: MemberStatus = word.includes('?') ? 'joining' : word.includes('!') ? 'exiting' : 'up'
    return { uid: word.charAt(0), status, reachable: !word.includes('-'), hasExited: word.includes('.') }
  })
}

/** Replays timed observations. `due` then returns what is due at a given time. */
function play(times: Times, seen: readonly (readonly [atMs: number, members: string])[]) {
  const timing = new StableAfterTimer(times)
  for (const [atMs, text] of seen) {
    const all = members(text)
    const absent = new Set(all.filter((m) => !m.reachable).map((m) => m.uid))
    timing.observe(all, ({ uid }) => !absent.has(uid), atMs)
  }
  return { timing, due: (atMs: number, leads = true) => timing.due(atMs, 'up', leads) }
}

const TIMES = { stableAfterMs: 1000 }

describe('the stable-after timer', () => {
  it('expires after stableAfterMs, only for the leader, and only if a member is unreachable', () => {
    const { due, timing } = play(TIMES, [[100, 'A B-']])
    expect([due(1100), due(1101), due(1101, false)]).toEqual([undefined, 'decide', undefined])
    expect(timing.nextDeadline(100)).toBe(1101)
    expect(play(TIMES, [[100, 'A B']]).due(9000)).toBeUndefined()
  })

  it('restarts when reachability changes, or a member comes up or exits', () => {
    for (const change of ['A B- C-', 'A B- C', 'A B- C!']) {
      const { due } = play(TIMES, [
        [0, 'A B- C?'],
        [600, change],
      ])
      expect([due(1500), due(1601)], change).toEqual([undefined, 'decide'])
    }
  })

  it('ignores new joiners and removed members', () => {
    for (const change of ['A B- C D?', 'A B-']) {
      expect(
        play(TIMES, [
          [0, 'A B- C'],
          [600, change],
        ]).due(1001),
        change,
      ).toBe('decide')
    }
  })

  it('is not restarted by exited members that still count', () => {
    for (const before of ['A B- C', 'A B-']) {
      const { timing } = play(TIMES, [
        [0, before],
        [600, 'A B- C-.'],
      ])
      expect(timing.decideAtMs(), before).toBe(1000)
    }
  })

  it('starts with such a member if no voter was unreachable before', () => {
    for (const before of ['A B C', 'A B?- C']) {
      const { timing } = play(TIMES, [
        [0, before],
        [600, before.replace('C', 'C-.')],
      ])
      expect(timing.decideAtMs(), before).toBe(1600)
    }
  })

  it('restarts if the unreachable member is removed in the same step', () => {
    const { timing } = play(TIMES, [
      [0, 'A B- C'],
      [600, 'A C-.'],
    ])
    expect(timing.decideAtMs()).toBe(1600)
  })

  it('is not restarted by a flapping joiner', () => {
    const { due, timing } = play(TIMES, [
      [0, 'A B- C?'],
      [400, 'A B- C?-'],
      [600, 'A B- C?'],
      [900, 'A B- C?-'],
    ])
    expect([due(1000), due(1001), due(1601)]).toEqual([undefined, 'decide', 'decide'])
    // The joiner has only just become unreachable.
    expect([timing.isOverdue('B', 1001), timing.isOverdue('C', 1001)]).toEqual([true, false])
    expect(timing.isOverdue('C', 1901)).toBe(true)
  })

  it('restarts for joiners if only joiners are unreachable', () => {
    const { due } = play(TIMES, [
      [0, 'A B C?-'],
      [600, 'A B C?'],
      [900, 'A B C?-'],
    ])
    expect([due(1900), due(1901)]).toEqual([undefined, 'decide'])
  })

  it('never expires on a node that may not decide', () => {
    const { timing } = play({ ...TIMES, downAllWhenUnstableMs: 1000 }, [[0, 'A B-']])
    for (const status of ['joining', 'exiting', 'down', undefined] as const)
      expect(timing.due(99_000, status, true)).toBeUndefined()
  })

  it('does not run for exiting members', () => {
    expect(play(TIMES, [[0, 'A B-!']]).due(9000)).toBeUndefined()
  })

  it('restarts after a decision', () => {
    const { timing, due } = play(TIMES, [[0, 'A B-']])
    timing.strategyRan(1500, false)
    expect([due(2500), due(2501)]).toEqual([undefined, 'decide'])
  })
})

describe('local lag and pauses', () => {
  it('extend the timer after lag, and restart it after a pause', () => {
    const late = play(TIMES, [[0, 'A B-']])
    late.timing.discountPause(400, 900)
    expect([late.due(1400), late.due(1401)]).toEqual([undefined, 'decide'])
    const paused = play(TIMES, [[0, 'A B-']])
    paused.timing.restart(900)
    expect([paused.due(1900), paused.due(1901)]).toEqual([undefined, 'decide'])
  })

  it('never move a start time into the future', () => {
    const { timing, due } = play(TIMES, [[0, 'A B-']])
    timing.discountPause(60_000, 500)
    expect(due(1501)).toBe('decide')
  })

  it('extend the down-all timer too', () => {
    const { timing, due } = play({ ...TIMES, downAllWhenUnstableMs: 500 }, [
      [0, 'A B-'],
      [900, 'A B- C-'],
    ])
    timing.discountPause(300, 1000)
    expect([due(1800), due(1801)]).toEqual([undefined, 'downAll'])
  })
})

describe('instability', () => {
  const unstable = { ...TIMES, downAllWhenUnstableMs: 500 }

  it('downs every node, leader or not, if the changes continue', () => {
    const { due, timing } = play(unstable, [
      [0, 'A B-'],
      [700, 'A B- C-'],
      [1400, 'A B- C'],
    ])
    expect([due(1500, false), due(1501, false)]).toEqual([undefined, 'downAll'])
    expect(timing.nextDeadline(1400)).toBe(1501)
  })

  it('ends when all voters are reachable or a member was downed', () => {
    expect(
      play(unstable, [
        [0, 'A B- C-?'],
        [700, 'A B C-?'],
        [800, 'A B- C-?'],
      ]).due(1600),
    ).toBeUndefined()
    const { timing, due } = play(unstable, [
      [0, 'A B-'],
      [1400, 'A B- C-'],
    ])
    timing.strategyRan(1450, true)
    expect(due(2400)).toBeUndefined()
  })

  it('is ignored without downAllWhenUnstableMs', () => {
    expect(
      play(TIMES, [
        [0, 'A B-'],
        [99_500, 'A B- C-'],
      ]).due(100_000),
    ).toBeUndefined()
  })
})

describe('a perMember strategy', () => {
  it('decides on each member unreachable for stableAfterMs, regardless of other changes', () => {
    const { timing, due } = play({ ...TIMES, perMember: true }, [
      [0, 'A B-'],
      [900, 'A B- C-'],
    ])
    expect([due(1000), due(1001)]).toEqual([undefined, 'decide'])
    expect([timing.isOverdue('B', 1001), timing.isOverdue('C', 1001)]).toEqual([true, false])
  })
})

it('a strategy that never decides has no deadline', () => {
  const { timing, due } = play({ stableAfterMs: 0, downAllWhenUnstableMs: 0 }, [[0, 'A B-']])
  expect([due(1e9), timing.nextDeadline(0)]).toEqual([undefined, undefined])
})
