/** How network measurements determine heartbeat settings and events. */

import { describe, expect, it } from 'vitest'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import { DetectionController } from '../../../src/cluster/detection/controller.js'
import { DelayHistory, GENERATION_MS } from '../../../src/cluster/detection/delay-history.js'
import { accuracyOf, peerQuality, shadowQuality } from '../../../src/cluster/detection/report.js'
import { beatBytes, pauseOf, silenceOf } from '../../../src/cluster/detection/targets.js'
import { DetectionTuner } from '../../../src/cluster/detection/tuner.js'
import type { ShellEvent } from '../../../src/cluster/events/events.js'
import type { MemberOptions } from '../../../src/cluster/options/member-options.js'
import { resolveOptions } from '../../../src/cluster/options/resolve.js'
import { configure, type Network, type Terms } from '../../../src/transport/detectors/quality/configurator.js'
import type { HeartbeatOptions, PeerStatus } from '../../../src/transport/transport.js'
import { aMember } from '../../support/members.js'
import { FakeLink, TIMES } from './beats.js'

const resolve = (given: Partial<MemberOptions>) =>
  resolveOptions({ name: 'c', listen: '127.0.0.1:1', ...given }, () => true)
const detection = { detectWithinMs: 1000 }

describe('the detection controller', () => {
  function rig(given: Partial<MemberOptions>, others = 2) {
    const clock = new VirtualClock(5000)
    const link = new FakeLink('a').beats(1)
    const unwatched = new FakeLink('b').beats(200, { jitterMs: 299 })
    const { options } = resolve(given)
    const set: HeartbeatOptions[] = []
    const reported: ShellEvent[] = []
    const cluster = { others }
    const peers = () =>
      [link, unwatched].map((each) => ({ ...each.now(), watched: each === link }) as PeerStatus)
    const controller = new DetectionController(options, {
      clock,
      transport: { peers, setHeartbeat: (beat) => void set.push(beat) },
      others: () => cluster.others,
      publish: (event) => void reported.push(event),
    })
    controller.start()
    const look = (times: number, jitterMs: number) => {
      for (let i = 0; i < times; i++) {
        link.beats(200, { jitterMs })
        clock.runFor(10_000)
      }
    }
    return { clock, options, set, reported, controller, cluster, look }
  }

  it.each([
    [{}, 'by default'],
    [{ heartbeat: { echoEvery: 4 } }, 'by default'],
    [{ heartbeat: { acceptablePauseMs: 2000 } }, 'as configured'],
  ])('describes the settings %j as "%s"', (given, words) => {
    expect(rig(given).controller.report().why).toBe(
      `beats every 1000 ms, suspicion after 3105 ms of silence, ${words}`,
    )
  })

  it('does not retune explicit heartbeat settings', () => {
    const { controller, clock, cluster, options } = rig({ heartbeat: { intervalMs: 500, echoEvery: 4 } })
    clock.runFor(100)
    controller.note({ type: 'memberJoined', member: aMember(4) })
    cluster.others = 3
    clock.runFor(10)
    expect(controller.report()).toMatchObject({
      set: { basis: 'given', intervalMs: 500, silenceMs: silenceOf(options.heartbeat) },
      members: { observedMs: 230 },
      peers: [{ uid: 'a' }],
      bytesPerSecond: 2 * beatBytes(4),
    })
    expect([clock.nextEventMs(), beatBytes(1) / beatBytes(4)]).toEqual([undefined, 1.6])
  })

  it('reports each change of feasibility once', () => {
    const { controller, clock, options, set, reported, look } = rig({ detection })
    clock.runFor(10_000)
    expect(controller.report().set.basis).toBe('assumed')
    look(6, 150)
    expect([reported, controller.report().nearest]).toEqual([[], undefined])
    look(1, 150)
    const { asked: targets, nearest, set: setting } = controller.report()
    expect(reported.splice(0)).toEqual([
      { type: 'detectionInfeasible', targets, nearest, detectsWithinMs: setting.expected?.detectWithinMs },
    ])
    expect(set.at(-1)).toEqual({ ...options.heartbeat, ...pauseOf(setting, options.heartbeat, 150) })
    look(60, 1)
    expect([reported, controller.report().nearest]).toEqual([
      [{ type: 'detectionFeasible', targets }],
      undefined,
    ])
  })

  it('uses the actual number of observers, up to the limit', () => {
    const [two, four, many] = [2, 4, 50].map((others) => {
      const { controller, look } = rig({ detection, observersMax: 4 }, others)
      look(1, 1)
      return controller.report().set.expected!.bytesPerSecond
    })
    expect([two! < four!, many]).toEqual([true, four])
  })
})

describe('the delay history', () => {
  function rig() {
    const memory = new DelayHistory(200)
    const note = (nowMs: number, ...links: FakeLink[]) => {
      memory.note(
        links.map((link) => link.now()),
        TIMES,
        nowMs,
      )
      return memory.network()!
    }
    return { memory, note }
  }

  it('counts each heartbeat once, for two generations', () => {
    const { note } = rig()
    const link = new FakeLink('a').beats(199)
    note(0, link)
    note(1, link)
    note(GENERATION_MS, link.beats(100))
    expect([-1, 0].map((ms) => note(2 * GENERATION_MS + ms, link).lostShare)).toEqual([1 / 300, 1 / 101])
  })

  it('forgets a peer that is no longer monitored', () => {
    const { memory, note } = rig()
    note(0, new FakeLink('a').beats(200))
    memory.settingChanged()
    note(1)
    const { lostShare, deviationMs } = note(2, new FakeLink('a').beats(200, { jitterMs: 9 }))
    expect([lostShare, deviationMs]).toEqual([1 / 401, 3])
  })

  it('has no round trip of a peer without echoes, and no stalls that the network explains', () => {
    const { note } = rig()
    const link = Object.assign(new FakeLink('a'), { rttMs: Number.NaN })
    note(0, link.beats(200, { jitterMs: 200 }))
    const { reportMs, stalls } = note(1, link.beats(200, { jitterMs: 200 }))
    expect([reportMs, stalls?.filter(({ perDay }) => perDay > 0)]).toEqual([40, []])
    expect(peerQuality(link.now() as PeerStatus).tdMaxMs).toBe(950)
  })

  it('counts a long stall among the short ones too', () => {
    const { note } = rig()
    const link = new FakeLink('a')
    note(0, link.beats(1000, { lateMs: 1000 }))
    const { stalls, meanMs } = note(1, link.beats(1000, { lateMs: 1000 }))
    expect(stalls?.[0]?.perDay).toBeGreaterThan(0)
    expect(meanMs).toBeCloseTo(5, 1)
  })
})

describe('the tuner', () => {
  const targets = { detectWithinMs: 1000, mistakesPerNodeDay: 0.1, bytesPerSecond: 10_000 }
  const terms: Terms = {
    observersMin: 4,
    observersMax: 4,
    intervalMaxMs: 320,
    policy: 'quorum',
    beatBytes: 150,
  }
  const quiet: Network = { meanMs: 0, deviationMs: 1, lostShare: 1e-4, reportMs: 50 }
  const hopeless = { ...quiet, deviationMs: 300, lostShare: 0.2 }
  const start = configure(targets, quiet, terms)
  if (!start.feasible) throw new Error('the network is good enough')

  it('applies the setting that it reports, and debounces the next report', () => {
    const tuner = new DetectionTuner(targets, start.setting)
    const looks = [
      [hopeless, 0],
      [hopeless, 60_000],
      [quiet, 60_001],
      [quiet, 120_000],
      [quiet, 120_001],
      [quiet, 130_000],
      [quiet, 900_000],
    ] as const
    const same = { changed: false }
    expect(looks.map(([network, nowMs]) => tuner.tune(network, terms, nowMs))).toEqual([
      same,
      { changed: true, feasible: false },
      same,
      same,
      { changed: true, feasible: true },
      same,
      same,
    ])
  })

  it.each([
    [1.04, [false, false, false]],
    [1.08, [false, false, true]],
    [1.2, [false, true, false]],
  ])('retunes according to urgency at %f times the best timeout', (factor, changes) => {
    const tuner = new DetectionTuner(targets, {
      ...start.setting,
      silenceMs: factor * start.setting.silenceMs,
    })
    expect([0, 30_000, 600_000].map((nowMs) => tuner.tune(quiet, terms, nowMs).changed)).toEqual(changes)
  })

  it.each([
    [1.05, true],
    [1.15, false],
  ])('treats %f times the target detection time as feasible: %s', (factor, feasible) => {
    const probe = new DetectionTuner(targets, start.setting)
    probe.tune(hopeless, terms, 0)
    const tuner = new DetectionTuner(
      { ...targets, detectWithinMs: probe.nearest.detectWithinMs! / factor },
      start.setting,
    )
    for (const nowMs of [0, 60_000]) tuner.tune(hopeless, terms, nowMs)
    expect(tuner.feasible).toBe(feasible)
  })
})

it('targets derive unset options, with more margin for heartbeats on the event loop', () => {
  const { options, origins } = resolve({
    detection: { detectWithinMs: 60_000 },
    heartbeat: { phiThreshold: 5 },
  })
  expect(options.heartbeat).toMatchObject({
    phiThreshold: 5,
    minStdDeviationMs: 1,
    stalledAfterMs: 2 * options.heartbeat.intervalMs,
  })
  expect(['phiThreshold', 'minStdDeviationMs'].map((key) => origins.get(`heartbeat.${key}`))).toEqual([
    'given',
    'derived',
  ])
  const [native, net] = (['native', 'net'] as const).map(
    (transport) => resolve({ detection, transport }).options,
  )
  expect(net?.detection?.setting.silenceMs).toBeLessThan(native!.detection!.setting.silenceMs)
  expect(native?.heartbeat.stalledAfterMs).toBe(2000)
})

it('the pause is the timeout less the deviation, and at least one interval', () => {
  const { heartbeat } = resolve({}).options
  const setting = { intervalMs: 100, silenceMs: 5000 }
  expect(silenceOf({ ...heartbeat, ...pauseOf(setting, heartbeat, 0) })).toBeCloseTo(5000, -1)
  expect(pauseOf(setting, heartbeat, 5000).acceptablePauseMs).toBe(100)
})

it('shares stay between 0 and 1, and links are added up', () => {
  expect([0, 1].map((observedMs) => accuracyOf({ observedMs, mistakes: 0, mistakenMs: 5 }))).toMatchObject([
    { pA: 1, mistakesPerDay: 0 },
    { pA: 0 },
  ])
  const seen = new FakeLink('a').beats(1, { lateMs: 500 }).now().detection
  expect(shadowQuality([seen, seen], { intervalMs: 300, silenceMs: 950 })[0]).toMatchObject({
    mistakes: 2,
    observedMs: 1600,
  })
})
