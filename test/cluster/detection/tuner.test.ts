import { describe, expect, it } from 'vitest'
import {
  DetectionTuner,
  RELAX_AFTER_MS,
  REPAIR_AFTER_MS,
  VERDICT_AFTER_MS,
} from '../../../src/cluster/detection/tuner.js'
import { configure, type Network, type Terms } from '../../../src/transport/detectors/quality/configurator.js'

const targets = { detectWithinMs: 1000, mistakesPerNodeDay: 0.1, bytesPerSecond: 10_000 }
const terms: Terms = {
  observersMin: 4,
  observersMax: 4,
  intervalMaxMs: 320,
  policy: 'quorum',
  beatBytes: 150,
}
const quiet: Network = { meanMs: 0, deviationMs: 1, lostShare: 1e-4, reportMs: 50 }
const noisy: Network = { ...quiet, deviationMs: 40, lostShare: 0.001 }
const hopeless: Network = { ...quiet, deviationMs: 300, lostShare: 0.2 }

function tunerOn(network: Network): DetectionTuner {
  const start = configure(targets, network, terms)
  if (!start.feasible) throw new Error('the test begins on a network that is good enough')
  return new DetectionTuner(targets, start.setting)
}

describe('tuning', () => {
  it('speeds heartbeats up after 30 s, and slows them down after 10 min', () => {
    const tuner = tunerOn(quiet)
    const { intervalMs } = tuner.setting
    expect(tuner.tune(noisy, terms, 0).changed).toBe(false)
    expect(tuner.tune(noisy, terms, REPAIR_AFTER_MS - 1).changed).toBe(false)
    expect(tuner.tune(noisy, terms, REPAIR_AFTER_MS).changed).toBe(true)
    expect(tuner.setting.intervalMs).toBeLessThan(intervalMs)
    expect(tuner.tune(quiet, terms, 50_000).changed).toBe(false)
    expect(tuner.tune(quiet, terms, 50_000 + RELAX_AFTER_MS - 1).changed).toBe(false)
    expect(tuner.tune(quiet, terms, 50_000 + RELAX_AFTER_MS).changed).toBe(true)
    expect(tuner.setting.intervalMs).toBe(intervalMs)
  })

  it('ignores intermittent noise', () => {
    const tuner = tunerOn(quiet)
    for (let at = 0; at < 100; at++)
      expect(tuner.tune(at % 3 === 2 ? quiet : noisy, terms, at * 10_000).changed).toBe(false)
  })

  it('reports each change of feasibility once', () => {
    const tuner = tunerOn(quiet)
    const reported = (network: Network, fromMs: number) =>
      Array.from({ length: 10 }, (_, at) => tuner.tune(network, terms, fromMs + at * 10_000).feasible).filter(
        (feasible) => feasible !== undefined,
      )
    expect(reported(hopeless, 0)).toEqual([false])
    expect(tuner.nearest.detectWithinMs).toBeGreaterThan(1000)
    // Even the accuracy target does not stretch detection further.
    expect(tuner.setting.expected.detectWithinMs).toBe(2000)
    expect(tuner.setting.expected.bytesPerSecond).toBeLessThanOrEqual(targets.bytesPerSecond)
    expect(reported(quiet, 200_000)).toEqual([true])
    expect(tuner.nearest).toEqual({})
    expect(tuner.setting.expected.detectWithinMs).toBeLessThanOrEqual(1000)
    expect(VERDICT_AFTER_MS).toBeLessThan(100_000)
  })

  it('keeps the accuracy target if that takes less than twice the detection time', () => {
    const tuner = tunerOn(quiet)
    const stalling = { ...quiet, stalls: [{ lateMs: 1300, perDay: 50 }] }
    for (const nowMs of [0, VERDICT_AFTER_MS]) tuner.tune(stalling, terms, nowMs)
    expect(tuner.feasible).toBe(false)
    expect(tuner.setting.expected.detectWithinMs).toBeLessThan(1700)
    expect(tuner.setting.expected.mistakesPerNodeDay).toBeLessThanOrEqual(0.1)
  })

  it('keeps the setting if no other would help', () => {
    const tuner = tunerOn(quiet)
    const { setting } = tuner
    const unknown = { ...quiet, deviationMs: 1e6 }
    for (let at = 0; at < 100; at++) expect(tuner.tune(unknown, terms, at * 10_000).changed).toBe(false)
    expect(tuner.setting).toMatchObject({ intervalMs: setting.intervalMs, silenceMs: setting.silenceMs })
    expect(tuner.feasible).toBe(false)
  })
})
