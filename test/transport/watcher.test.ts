/** Suspicion of watched peers, and the heartbeats sent to observers. */

import { beforeEach, describe, expect, it } from 'vitest'
import type { HeartbeatOptions } from '../../src/transport/transport.js'
import {
  decodeFrame,
  decodeWatch,
  encodeEcho,
  encodeHeartbeat,
  encodeWatch,
  FrameKind,
} from '../../src/wire/frame.js'
import { ELSEWHERE, LATER_UID, LinkRig, OLDER_UID } from './link-rig.js'
import { PEER_UID, RIG_OPTIONS } from './plane-rig.js'

let rig: LinkRig
let link: number
beforeEach(() => {
  rig = new LinkRig()
  link = rig.acceptLink()
})

const status = () => rig.plane.peers(rig.nowMs)[0]!
const framesOf = (kind: FrameKind) => rig.framesTo(link).filter((frame) => frame.kind === kind)
const setHeartbeat = (more: Partial<HeartbeatOptions>) =>
  rig.input({ type: 'setHeartbeat', heartbeat: { ...RIG_OPTIONS.heartbeat, ...more } })

function watchOthers(count: number): number[] {
  return Array.from({ length: count }, (_, index) => {
    const [uid, address] = [`7${index}00000000000000`, { ...ELSEWHERE, port: index + 1 }]
    const other = rig.linkFrom(uid, address)
    rig.watch(uid, address)
    return other
  })
}

/** Calls the engine `lateMs` after its deadline. */
function comeLate(lateMs: number): void {
  rig.nowMs = rig.plane.nextDeadline()! + lateMs
  rig.input({ type: 'deadline' })
}

describe('a watch', () => {
  beforeEach(() => rig.watch())

  it('emits nothing after unwatch, and can be restarted', () => {
    rig.unwatch()
    rig.beat(link, 5000)
    rig.pass(10_000)
    expect(rig.events).toHaveLength(1)
    expect(status().watched).toBe(false)
    rig.watch()
    rig.untilSuspicion()
    expect(rig.verdicts).toEqual(['silence'])
  })

  it('suspects once per silence, and sums the duration of false positives', () => {
    const fromMs = rig.nowMs
    for (const wrongMs of [300, 400]) {
      const silentMs = rig.untilSuspicion()!
      setHeartbeat({})
      rig.pass(wrongMs)
      rig.beat(link)
      expect(rig.eventsOf('suspicion').slice(-2)).toMatchObject([
        { silentMs: expect.closeTo(silentMs) },
        { silentMs: expect.closeTo(silentMs + wrongMs) },
      ])
      expect(rig.endsOf(rig.lastDial)).toEqual(['destroy'])
    }
    expect(rig.verdicts).toEqual(['silence', 'trusted', 'silence', 'trusted'])
    expect(status().detection).toMatchObject({
      mistakes: 2,
      mistakenMs: expect.closeTo(700),
      observedMs: expect.closeTo(rig.nowMs - fromMs),
      latenessMeanMs: 0,
    })
  })

  it('times a false positive from its first suspicion, and reports gone once', () => {
    rig.untilSuspicion()
    for (let round = 0; round < 2; round += 1) {
      rig.pass(200)
      rig.answerDial(LATER_UID)
    }
    rig.beat(link)
    expect(rig.verdicts).toEqual(['silence', 'gone', 'trusted'])
    expect(status().detection.mistakenMs).toBeCloseTo(400)
  })

  it('dials in parallel to a silent link until a new one is up', () => {
    rig.untilSuspicion()
    rig.answerDial()
    expect(rig.untilDial()).toBeUndefined()
  })

  it('does not mark a linked peer as gone because of a probe at its address', () => {
    rig.probe(OLDER_UID)
    rig.failDial('refused')
    rig.untilDial()
    rig.failDial('refused')
    rig.pass(100)
    rig.probe(OLDER_UID)
    rig.answerDial(LATER_UID)
    expect([rig.outcomes, rig.verdicts]).toEqual([['gone', 'gone'], []])
  })

  it('applies a shorter timeout immediately, and requests the new interval', () => {
    rig.watch(LATER_UID, ELSEWHERE)
    setHeartbeat({ intervalMs: 100, acceptablePauseMs: 300 })
    const { suspectAfterMs } = status().detection
    expect(suspectAfterMs).toBeLessThan(2000)
    expect(rig.untilSuspicion()).toBeCloseTo(suspectAfterMs)
    expect(framesOf(FrameKind.watch).map(({ body }) => decodeWatch(body))).toEqual([1000, 100])
  })

  it('reports a stall at the threshold, and again if it began a second earlier than reported', () => {
    for (const ageMs of [1999, 2000, 2999, 3000, 3999, 0, 1500, 2000]) rig.beat(link, ageMs)
    expect(rig.eventsOf('stalled').map(({ stalled, loopAgeMs }) => [stalled, loopAgeMs])).toEqual([
      [true, 2000],
      [true, 3000],
      [false, 0],
      [true, 2000],
    ])
    expect(status().loopAgeMs).toBe(2000)
  })

  it.each([
    [2, 0, 0],
    [3, 0, 1000],
    [3, 1, 1000],
    [2, 1, 0],
    [5, 2, 0],
  ])('with %i late and %i in time waits %i ms longer', (late, inTime, longerMs) => {
    const others = watchOthers(late + inTime - 1)
    rig.pass(3000)
    for (const other of others.slice(0, inTime)) rig.beat(other)
    expect(3000 + rig.untilSuspicion()!).toBeCloseTo(status().detection.suspectAfterMs + longerMs)
  })

  it('gets no extra interval from suspected peers or from an earlier extension', () => {
    watchOthers(3)
    rig.pass(status().detection.suspectAfterMs + 500)
    rig.beat(link)
    rig.pass(1000)
    expect(rig.verdicts).toHaveLength(3)
    expect(1000 + rig.untilSuspicion()!).toBeCloseTo(status().detection.suspectAfterMs)
  })

  it.each([
    [1000, true],
    [6000, false],
  ])('extends its timeout after two silent peers sent heartbeats %i ms apart: %s', (gapMs, isMore) => {
    const links = [link, ...watchOthers(1)]
    const sentMs = rig.nowMs
    for (const each of links) rig.beat(each)
    const before = status().detection.suspectAfterMs
    rig.pass(6000)
    for (const each of links) rig.beat(each, 0, sentMs + gapMs)
    expect(status().detection.suspectAfterMs > before).toBe(isMore)
  })

  it.each([
    [9, 0],
    [10, 10],
    [300, 300],
  ])('of an engine that is %i ms late discounts %i ms, and extends its timeout', (lateMs, offMs) => {
    const before = status().detection.suspectAfterMs
    comeLate(lateMs)
    expect(status().silentMs).toBe(100 + lateMs - offMs)
    expect(rig.plane.counters()).toMatchObject({ selfPausedMs: offMs, selfPauses: 0 })
    expect(status().detection.suspectAfterMs > before).toBe(offMs > 0)
    setHeartbeat({ without: ['localHealth'] })
    expect(status().detection.suspectAfterMs).toBe(before)
  })
})

describe('requested heartbeats', () => {
  beforeEach(() => {
    rig.data(link, encodeWatch(100))
    rig.pass(0)
  })
  const written = () => rig.plane.noteWritten(link, 1_000_000)
  const echo = (sequence: number, agoMs: number, loopAgeMs = 0) => {
    const beat = encodeHeartbeat(
      { sentUs: (rig.nowMs - agoMs) * 1000, loopAgeMs: 0, intervalMs: 100 },
      sequence,
      true,
    )
    rig.data(link, encodeEcho(decodeFrame(beat.subarray(4)), loopAgeMs))
  }

  it('are rate-limited despite repeated requests', () => {
    written()
    rig.data(link, encodeWatch(100))
    expect(rig.until(() => framesOf(FrameKind.heartbeat).length === 2)).toBe(20)
  })

  it('that were missed in a pause are skipped', () => {
    written()
    comeLate(450)
    rig.pass(99)
    expect(rig.plane.counters()).toMatchObject({ beatsOut: 2, beatsSkipped: 0 })
  })

  it.each([
    ['it wants no more', () => rig.data(link, encodeWatch(0))],
    ['the link is reset', () => rig.reset(link)],
    ['the link drains', () => rig.input({ type: 'ended', connection: link })],
    [
      'the link is replaced',
      () => {
        rig.acceptLink(PEER_UID, 2)
        rig.data(link, encodeWatch(100))
      },
    ],
  ])('end when %s', (_, end) => {
    end()
    rig.pass(100)
    expect(rig.plane.counters()).toMatchObject({ beatsOut: 1, beatsSkipped: 0 })
  })

  it.each([
    [1, 9, 9],
    [0, 9, 5],
    [2, 9, 5],
    [1, -1, 0],
    [1, -2, 5],
  ])('with an echo of number %i from %i ms ago have a round trip of %i ms', (sequence, agoMs, rttMs) => {
    echo(1, 5)
    echo(sequence, agoMs)
    expect(status().rttMs).toBe(rttMs)
    expect(rig.plane.counters()['echoesIn']).toBe(2)
  })

  it('update the peer’s loop age from echoes on the current link only', () => {
    rig.watch()
    echo(1, 5, 2500)
    rig.acceptLink(PEER_UID, 2)
    echo(1, 9)
    expect(status()).toMatchObject({ loopAgeMs: 2500, rttMs: 5 })
    expect(rig.eventsOf('stalled')).toMatchObject([{ stalled: true }])
  })
})
