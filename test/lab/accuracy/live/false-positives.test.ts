import { describe, expect, it } from 'vitest'
import type { DetectorEvent, DetectorEventKind } from '../../../../src/lab/accuracy/live/host-protocol.js'
import { falsePositivesOf } from '../../../../src/lab/accuracy/live/no-crash.js'

function seen(atMs: number, kind: DetectorEventKind, observer: string, subject: string): DetectorEvent {
  return { atMs, kind, observer, subject }
}

describe('false positives in live runs', () => {
  it('count per observer and subject at link level', () => {
    const events = [
      seen(10, 'suspected', 'a', 'x'),
      seen(20, 'suspected', 'b', 'x'),
      seen(25, 'suspected', 'a', 'x'),
      seen(30, 'trusted', 'a', 'x'),
      seen(50, 'suspected', 'a', 'x'),
    ]
    expect(falsePositivesOf(events, 'link', 100)).toEqual([
      { fromMs: 10, untilMs: 30, observer: 'a', subject: 'x' },
      { fromMs: 20, untilMs: 100, observer: 'b', subject: 'x' },
      { fromMs: 50, untilMs: 100, observer: 'a', subject: 'x' },
    ])
  })

  it('count once at cluster level, from the first report to the last recovery', () => {
    const events = [
      seen(10, 'unreachable', 'a', 'x'),
      seen(12, 'unreachable', 'b', 'x'),
      seen(15, 'reachable', 'a', 'x'),
      seen(16, 'stalled', 'c', 'x'),
      seen(18, 'reachable', 'b', 'x'),
      seen(40, 'reachable', 'c', 'y'),
      seen(60, 'unreachable', 'a', 'x'),
      seen(61, 'reachable', 'a', 'x'),
    ]
    expect(falsePositivesOf(events, 'cluster', 100)).toEqual([
      { fromMs: 10, untilMs: 18, observer: 'a', subject: 'x' },
      { fromMs: 60, untilMs: 61, observer: 'a', subject: 'x' },
    ])
  })

  it('exclude single suspicions at cluster level', () => {
    expect(falsePositivesOf([seen(1, 'suspected', 'a', 'x')], 'cluster', 100)).toEqual([])
  })
})
