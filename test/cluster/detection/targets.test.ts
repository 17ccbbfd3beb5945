import { describe, expect, it } from 'vitest'
import type { DetectionInfeasibleError } from '../../../src/cluster/detection/infeasible.js'
import type { MemberOptions } from '../../../src/cluster/options/member-options.js'
import { resolveOptions } from '../../../src/cluster/options/resolve.js'
import { configurationOf } from '../../../src/cluster/options/shared-config.js'
import { PhiAkkaDetector } from '../../../src/transport/detectors/phi-akka.js'

function resolve(given: Partial<MemberOptions>) {
  return resolveOptions({ name: 'orders', listen: '127.0.0.1:7355', ...given }, () => true)
}

describe('the option detection', () => {
  it('derives and reports the interval, pause and observers', () => {
    const { options, origins } = resolve({ detection: { detectWithinMs: 1000 } })
    expect(options.detection?.targets).toEqual({
      detectWithinMs: 1000,
      mistakesPerNodeDay: 0.1,
      bytesPerSecond: 10_000,
    })
    expect(options.heartbeat.intervalMs).toBe(options.detection?.setting.intervalMs)
    for (const path of ['heartbeat.intervalMs', 'heartbeat.acceptablePauseMs', 'observersMax'])
      expect(origins.get(path)).toBe('derived')
    expect(origins.get('detection.detectWithinMs')).toBe('given')
    expect(origins.get('detection.bytesPerSecond')).toBe('default')
  })

  it('makes the detector suspect after the silence that was derived', () => {
    const { heartbeat, detection } = resolve({ detection: { detectWithinMs: 1000 } }).options
    const detector = new PhiAkkaDetector({ ...heartbeat, expectedIntervalMs: heartbeat.intervalMs })
    let nowMs = 0
    for (let beat = 0; beat <= 2 * heartbeat.windowSize; beat++) {
      nowMs = beat * heartbeat.intervalMs
      detector.heartbeat(nowMs)
    }
    const silenceMs = detector.suspectAtMs() - nowMs
    expect(silenceMs).toBeLessThanOrEqual(detection!.setting.silenceMs)
    expect(silenceMs).toBeGreaterThan(detection!.setting.silenceMs - 1)
  })

  it('derives the same configuration on every transport', () => {
    for (const detectWithinMs of [250, 300, 500, 1000, 5000]) {
      const [native, net] = (['native', 'net'] as const).map((transport) =>
        configurationOf(resolve({ transport, detection: { detectWithinMs } }).options),
      )
      expect(native).toEqual(net)
    }
  })

  it('keeps an explicit number of observers', () => {
    const { options, origins } = resolve({ observersMax: 4, detection: { detectWithinMs: 1000 } })
    expect(options.observersMax).toBe(4)
    expect(options.detection?.setting.observers).toBe(4)
    expect(origins.get('observersMax')).toBe('given')
  })

  it('uses fewer observers if the bandwidth target cannot cover ten', () => {
    const { options } = resolve({ detection: { detectWithinMs: 1000, bytesPerSecond: 3000 } })
    expect(options.observersMax).toBe(5)
  })

  it('rejects impossible targets and suggests feasible ones', () => {
    const asked = { detectWithinMs: 250, bytesPerSecond: 1000 }
    let error: DetectionInfeasibleError | undefined
    try {
      resolve({ detection: asked })
    } catch (thrown) {
      error = thrown as DetectionInfeasibleError
    }
    expect(error?.code).toBe('ERR_SKEIN_DETECTION_INFEASIBLE')
    const { detectWithinMs, bytesPerSecond, mistakesPerNodeDay } = error!.nearest
    expect(mistakesPerNodeDay).toBeUndefined()
    expect(error?.message).toContain(`detectWithinMs ${detectWithinMs}, or bytesPerSecond ${bytesPerSecond}`)
    expect(() => resolve({ detection: { ...asked, detectWithinMs: detectWithinMs! } })).not.toThrow()
    expect(() => resolve({ detection: { ...asked, bytesPerSecond: bytesPerSecond! } })).not.toThrow()
  })
})
