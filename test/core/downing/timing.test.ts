import { describe, expect, it } from 'vitest'
import { DowningTiming, type TimedMember } from '../../../src/core/downing/stable-after.js'
import type { DowningStrategy } from '../../../src/core/downing/strategy.js'
import type { MemberStatus } from '../../../src/core/model/model.js'

type Times = Pick<DowningStrategy, 'stableAfterMs' | 'downAllWhenUnstableMs' | 'perMember'>

/** `A B- C?`: a minus is unreachable, a question mark joining, an exclamation mark exiting, a full stop over. */
function members(text: string): (TimedMember & { reachable: boolean })[] {
  return text.split(' ').map((word) => {
    const status: MemberStatus = word.includes('?') ? 'joining' : word.includes('!') ? 'exiting' : 'up'
    return { uid: word.charAt(0), status, reachable: !word.includes('-'), isOver: word.includes('.') }
  })
}

/** Observations at their times, then what is due at others, for the one who leads. */
function play(times: Times, seen: readonly (readonly [atMs: number, members: string])[]) {
  const timing = new DowningTiming(times)
  for (const [atMs, text] of seen) {
    const all = members(text)
    const absent = new Set(all.filter((m) => !m.reachable).map((m) => m.uid))
    timing.observe(all, ({ uid }) => !absent.has(uid), atMs)
  }
  return { timing, due: (atMs: number, leads = true) => timing.due(atMs, 'up', leads) }
}

const TIMES = { stableAfterMs: 1000 }

describe('quiet time', () => {
  it('ends after stableAfterMs, only for the leader, and only when somebody is unreachable', () => {
    const { due, timing } = play(TIMES, [[100, 'A B-']])
    expect([due(1100), due(1101), due(1101, false)]).toEqual([undefined, 'decide', undefined])
    expect(timing.nextDeadline(100)).toBe(1101)
    expect(play(TIMES, [[100, 'A B']]).due(9000)).toBeUndefined()
  })

  it('starts over when reachability changes, or somebody comes up, exits or goes down', () => {
    for (const change of ['A B- C-', 'A B- C', 'A B- C!']) {
      const { due } = play(TIMES, [
        [0, 'A B- C?'],
        [600, change],
      ])
      expect([due(1500), due(1601)], change).toEqual([undefined, 'decide'])
    }
  })

  it('does not care for newcomers, nor for those who are gone', () => {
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

  it('is not put off by members that have ended and still count, or count again', () => {
    for (const before of ['A B- C', 'A B-']) {
      const { timing } = play(TIMES, [
        [0, before],
        [600, 'A B- C-.'],
      ])
      expect(timing.decideAtMs(), before).toBe(1000)
    }
  })

  it('begins with such a member where nobody who counts was missed', () => {
    for (const before of ['A B C', 'A B?- C']) {
      const { timing } = play(TIMES, [
        [0, before],
        [600, before.replace('C', 'C-.')],
      ])
      expect(timing.decideAtMs(), before).toBe(1600)
    }
  })

  it('begins anew where the one that was missed goes in the same step', () => {
    const { timing } = play(TIMES, [
      [0, 'A B- C'],
      [600, 'A C-.'],
    ])
    expect(timing.decideAtMs()).toBe(1600)
  })

  it('is not put off by a newcomer that comes and goes', () => {
    const { due, timing } = play(TIMES, [
      [0, 'A B- C?'],
      [400, 'A B- C?-'],
      [600, 'A B- C?'],
      [900, 'A B- C?-'],
    ])
    expect([due(1000), due(1001), due(1601)]).toEqual([undefined, 'decide', 'decide'])
    // It was silent for a moment only.
    expect([timing.isOverdue('B', 1001), timing.isOverdue('C', 1001)]).toEqual([true, false])
    expect(timing.isOverdue('C', 1901)).toBe(true)
  })

  it('begins anew for newcomers when only these are silent', () => {
    const { due } = play(TIMES, [
      [0, 'A B C?-'],
      [600, 'A B C?'],
      [900, 'A B C?-'],
    ])
    expect([due(1900), due(1901)]).toEqual([undefined, 'decide'])
  })

  it('is nobody’s who may not decide', () => {
    const { timing } = play({ ...TIMES, downAllWhenUnstableMs: 1000 }, [[0, 'A B-']])
    for (const status of ['joining', 'exiting', 'down', undefined] as const)
      expect(timing.due(99_000, status, true)).toBeUndefined()
  })

  it('is not wanted for those who go anyway', () => {
    expect(play(TIMES, [[0, 'A B-!']]).due(9000)).toBeUndefined()
  })

  it('starts over after a decision', () => {
    const { timing, due } = play(TIMES, [[0, 'A B-']])
    timing.asked(1500, false)
    expect([due(2500), due(2501)]).toEqual([undefined, 'decide'])
  })
})

describe('time that was not ours', () => {
  it('moves the quiet time on when the loop was late, and starts it over after a pause', () => {
    const late = play(TIMES, [[0, 'A B-']])
    late.timing.excuse(400, 900)
    expect([late.due(1400), late.due(1401)]).toEqual([undefined, 'decide'])
    const paused = play(TIMES, [[0, 'A B-']])
    paused.timing.restart(900)
    expect([paused.due(1900), paused.due(1901)]).toEqual([undefined, 'decide'])
  })

  it('never moves anything into the future', () => {
    const { timing, due } = play(TIMES, [[0, 'A B-']])
    timing.excuse(60_000, 500)
    expect(due(1501)).toBe('decide')
  })

  it('is not unstable time either', () => {
    const { timing, due } = play({ ...TIMES, downAllWhenUnstableMs: 500 }, [
      [0, 'A B-'],
      [900, 'A B- C-'],
    ])
    timing.excuse(300, 1000)
    expect([due(1800), due(1801)]).toEqual([undefined, 'downAll'])
  })
})

describe('instability', () => {
  const unstable = { ...TIMES, downAllWhenUnstableMs: 500 }

  it('takes everybody down, led or not, when the changes do not end', () => {
    const { due, timing } = play(unstable, [
      [0, 'A B-'],
      [700, 'A B- C-'],
      [1400, 'A B- C'],
    ])
    expect([due(1500, false), due(1501, false)]).toEqual([undefined, 'downAll'])
    expect(timing.nextDeadline(1400)).toBe(1501)
  })

  it('is over when all who count are reachable, or somebody was downed', () => {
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
    timing.asked(1450, true)
    expect(due(2400)).toBeUndefined()
  })

  it('is ignored unless wanted', () => {
    expect(
      play(TIMES, [
        [0, 'A B-'],
        [99_500, 'A B- C-'],
      ]).due(100_000),
    ).toBeUndefined()
  })
})

describe('a strategy that judges each member', () => {
  it('is asked about whoever has been away for long, however much changes', () => {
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
