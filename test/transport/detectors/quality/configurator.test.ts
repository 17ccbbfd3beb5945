import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  configure,
  type DetectionSetting,
  type DetectionTargets,
  type Network,
  settingFor,
  type Terms,
} from '../../../../src/transport/detectors/quality/configurator.js'
import { linkQuality } from '../../../../src/transport/detectors/quality/lateness.js'
import { falseVerdictsPerDay } from '../../../../src/transport/detectors/quality/verdict.js'

const terms: Terms = {
  observersMin: 3,
  observersMax: 10,
  intervalMaxMs: 60_000,
  policy: 'quorum',
  beatBytes: 150,
}
const lan: Network = { meanMs: 0, deviationMs: 5, lostShare: 0.001, reportMs: 50 }
const targets: DetectionTargets = { detectWithinMs: 1000, mistakesPerNodeDay: 0.1, bytesPerSecond: 10_000 }

const someTargets = fc.record({
  detectWithinMs: fc.integer({ min: 100, max: 60_000 }),
  mistakesPerNodeDay: fc.double({ min: 1e-4, max: 100, noNaN: true }),
  bytesPerSecond: fc.integer({ min: 10, max: 50_000 }),
})
const someNetwork = fc.record({
  meanMs: fc.double({ min: -5, max: 50, noNaN: true }),
  deviationMs: fc.double({ min: 0, max: 300, noNaN: true }),
  lostShare: fc.double({ min: 0, max: 0.3, noNaN: true }),
  reportMs: fc.double({ min: 0, max: 500, noNaN: true }),
  stalls: fc.constantFrom(
    [],
    [{ lateMs: 400, perDay: 30 }],
    [
      { lateMs: 900, perDay: 2 },
      { lateMs: 5000, perDay: 0.05 },
    ],
  ),
})
const somePolicy = fc.constantFrom('quorum' as const, 'any' as const)

function settingOf(asked: DetectionTargets, network: Network, given: Terms): DetectionSetting | undefined {
  const configuration = configure(asked, network, given)
  return configuration.feasible ? configuration.setting : undefined
}

describe('the configurator', () => {
  it('chooses the longest interval and timeout that meet the targets', () => {
    const setting = settingOf(targets, { ...lan, deviationMs: 0, lostShare: 0 }, terms)
    // Without lateness, the interval is the largest candidate within a third of the timeout.
    expect(setting).toMatchObject({ intervalMs: 294, silenceMs: 950, observers: 10 })
    expect(setting?.expected).toMatchObject({ detectWithinMs: 1000, mistakesPerNodeDay: 0 })
    expect(setting?.expected.bytesPerSecond).toBeCloseTo((150 * 10) / 0.294, 6)
  })

  it('returns only settings that meet the targets', () => {
    fc.assert(
      fc.property(someTargets, someNetwork, somePolicy, (asked, network, policy) => {
        const setting = settingOf(asked, network, { ...terms, policy })
        if (setting === undefined) return
        const { intervalMs, silenceMs, observers } = setting
        expect(silenceMs + network.reportMs).toBeLessThanOrEqual(asked.detectWithinMs)
        expect((1000 * terms.beatBytes * observers) / intervalMs).toBeLessThanOrEqual(asked.bytesPerSecond)
        const link = linkQuality(intervalMs, silenceMs, network)
        expect(falseVerdictsPerDay(link, observers, policy)).toBeLessThanOrEqual(asked.mistakesPerNodeDay)
      }),
    )
  })

  it('never gives a cheaper setting for tighter targets', () => {
    const fixed = { ...terms, observersMin: 5, observersMax: 5 }
    const share = fc.double({ min: 0.1, max: 1, noNaN: true })
    fc.assert(
      fc.property(someTargets, someNetwork, share, share, (asked, network, faster, better) => {
        const tighter = {
          ...asked,
          detectWithinMs: asked.detectWithinMs * faster,
          mistakesPerNodeDay: asked.mistakesPerNodeDay * better,
        }
        const loose = settingOf(asked, network, fixed)
        const tight = settingOf(tighter, network, fixed)
        if (tight === undefined) return
        expect(loose).toBeDefined()
        expect(tight.expected.bytesPerSecond).toBeGreaterThanOrEqual(loose!.expected.bytesPerSecond)
      }),
    )
  })

  it('proposes only feasible alternatives', () => {
    let infeasible = 0
    fc.assert(
      fc.property(someTargets, someNetwork, (asked, network) => {
        const configuration = configure(asked, network, terms)
        if (configuration.feasible) return
        infeasible++
        for (const [target, value] of Object.entries(configuration.nearest)) {
          expect(value).toBeGreaterThan(asked[target as keyof DetectionTargets])
          expect(configure({ ...asked, [target]: value }, network, terms).feasible).toBe(true)
        }
      }),
      { numRuns: 50 },
    )
    expect(infeasible).toBeGreaterThan(0)
  })

  it('proposes the minimum feasible detection time', () => {
    const noisy = { ...lan, deviationMs: 40, lostShare: 0.02 }
    const { nearest } = configure({ ...targets, detectWithinMs: 400 }, noisy, terms) as Extract<
      ReturnType<typeof configure>,
      { feasible: false }
    >
    const { detectWithinMs } = nearest
    expect(configure({ ...targets, detectWithinMs: 0.98 * detectWithinMs! }, noisy, terms).feasible).toBe(
      false,
    )
    // The fallback relaxes only the detection time.
    const setting = settingFor({ ...targets, detectWithinMs: 400 }, noisy, terms)
    expect(setting?.expected.detectWithinMs).toBeGreaterThan(detectWithinMs!)
    expect(setting?.expected.mistakesPerNodeDay).toBeLessThanOrEqual(targets.mistakesPerNodeDay)
  })

  it('accepts arbitrary input', () => {
    const special = fc.constantFrom(Number.NaN, Number.POSITIVE_INFINITY, -1, 0, 1, 600_000, Number.MAX_VALUE)
    const any = fc.oneof(special, fc.double({ min: -10, max: 10_000 }), fc.double())
    const anyTargets = fc.record({ detectWithinMs: any, mistakesPerNodeDay: any, bytesPerSecond: any })
    const anyNetwork = fc.record({ meanMs: any, deviationMs: any, lostShare: any, reportMs: any })
    fc.assert(
      fc.property(anyTargets, anyNetwork, (asked, network) => {
        const setting = settingOf(asked, network, terms)
        if (setting === undefined) return
        expect(setting.intervalMs).toBeGreaterThan(0)
        expect(setting.silenceMs).toBeGreaterThan(setting.intervalMs)
        expect(setting.expected.mistakesPerNodeDay).toBeGreaterThanOrEqual(0)
      }),
      { numRuns: 1000 },
    )
  })
})
