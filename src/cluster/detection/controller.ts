/** Samples heartbeat delays, retunes heartbeats to meet the `detection` targets, and reports the result. */

import type { ShellClock } from '../../base/time/clock.js'
import type { ClusterEvent } from '../../membership/model/model.js'
import { type DetectionSetting, STRETCH_MAX } from '../../transport/detectors/quality/configurator.js'
import type { HeartbeatOptions, PeerStatus, Transport } from '../../transport/transport.js'
import type { ShellEvent } from '../events/events.js'
import { DelayHistory } from './delay-history.js'
import { FalsePositiveCounter } from './false-positives.js'
import { type DetectionReport, linksSeen, membersSeen, peerQuality, shadowQuality } from './report.js'
import { detectionText } from './report-text.js'
import { beatBytes, pauseOf, type ResolvedDetection, silenceOf } from './targets.js'
import { DetectionTuner } from './tuner.js'

const RETUNE_INTERVAL_MS = 10_000

interface ControllerOptions {
  readonly detection: ResolvedDetection | undefined
  readonly heartbeat: HeartbeatOptions
  readonly observersMax: number
  readonly isSilenceGiven: boolean
}

export interface ControllerParts {
  readonly transport: Pick<Transport, 'peers' | 'setHeartbeat'>
  readonly clock: ShellClock
  /** Returns the number of other members. */
  readonly others: () => number
  readonly publish: (event: ShellEvent) => void
}

export class DetectionController {
  readonly #options: ControllerOptions
  #notedOthers = -1
  readonly #parts: ControllerParts
  readonly #delays: DelayHistory
  readonly #falsePositives = new FalsePositiveCounter()
  /** Undefined without targets. The heartbeat settings are then fixed. */
  readonly #tuner: DetectionTuner | undefined
  #heartbeat: HeartbeatOptions
  #measured = false
  #timer: { cancel(): void } | undefined

  constructor(options: ControllerOptions, parts: ControllerParts) {
    this.#options = options
    this.#parts = parts
    this.#heartbeat = options.heartbeat
    this.#delays = new DelayHistory(options.heartbeat.windowSize)
    const { detection } = options
    this.#tuner = detection && new DetectionTuner(detection.targets, detection.setting)
  }

  /** Called when this node enters a cluster. */
  start(): void {
    this.#addObservationTime()
    if (this.#tuner !== undefined) this.#scheduleRetune()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  note(event: ClusterEvent): void {
    // A joiner publishes one of these per member in a single step, so read the clock only for the first.
    const others = this.#parts.others()
    if (event.type === 'memberUp' && others === this.#notedOthers) return
    this.#notedOthers = others
    this.#addObservationTime()
    this.#falsePositives.note(event, this.#parts.clock.nowMs())
  }

  /** After how long a silent member is suspected. */
  get silenceMs(): number {
    return this.#tuner?.setting.silenceMs ?? silenceOf(this.#heartbeat)
  }

  report(): DetectionReport {
    this.#addObservationTime()
    const { intervalMs, echoEvery } = this.#heartbeat
    const watched = this.#watched()
    const setting = this.#tuner?.setting
    const { silenceMs } = this
    const { detection, observersMax, isSilenceGiven } = this.#options
    const fixed = isSilenceGiven ? 'given' : 'default'
    const facts: Omit<DetectionReport, 'why'> = {
      ...(detection && { asked: detection.targets }),
      set: {
        intervalMs,
        silenceMs,
        observersMax,
        basis: setting === undefined ? fixed : this.#measured ? 'measured' : 'assumed',
        ...(setting && { expected: setting.expected }),
      },
      ...(this.#tuner?.feasible === false && { nearest: this.#tuner.nearest }),
      members: membersSeen(this.#falsePositives),
      links: linksSeen(watched),
      bytesPerSecond: (1000 * watched.length * beatBytes(echoEvery)) / intervalMs,
      peers: watched.map(peerQuality),
      shadows: shadowQuality(
        watched.map((peer) => peer.detection),
        { intervalMs, silenceMs },
      ),
    }
    return { why: detectionText(facts), ...facts }
  }

  #scheduleRetune(): void {
    this.#timer = this.#parts.clock.schedule(RETUNE_INTERVAL_MS, () => {
      this.#retune()
      this.#scheduleRetune()
    })
  }

  #retune(): void {
    const { detection } = this.#options
    const tuner = this.#tuner
    if (tuner === undefined || detection === undefined) return
    const nowMs = this.#parts.clock.nowMs()
    const outageMs = STRETCH_MAX * detection.targets.detectWithinMs
    this.#delays.note(this.#watched(), { ...tuner.setting, outageMs }, nowMs)
    const network = this.#delays.network()
    if (network === undefined) return
    this.#measured = true
    // In a small cluster, the number of other members limits the number of observers.
    const observers = Math.min(detection.terms.observersMax, this.#parts.others())
    const terms = { ...detection.terms, observersMin: observers, observersMax: observers }
    const { changed, feasible } = tuner.tune(network, terms, nowMs)
    if (changed) this.#applySetting(tuner.setting, network.deviationMs)
    if (feasible === false) {
      const { targets } = detection
      const { nearest, setting } = tuner
      this.#parts.publish({
        type: 'detectionInfeasible',
        targets,
        nearest,
        detectsWithinMs: setting.expected.detectWithinMs,
      })
    } else if (feasible === true)
      this.#parts.publish({ type: 'detectionFeasible', targets: detection.targets })
  }

  #applySetting(setting: DetectionSetting, deviationMs: number): void {
    this.#heartbeat = { ...this.#heartbeat, ...pauseOf(setting, this.#heartbeat, deviationMs) }
    this.#delays.settingChanged()
    this.#parts.transport.setHeartbeat(this.#heartbeat)
  }

  #watched(): PeerStatus[] {
    return this.#parts.transport.peers().filter((peer) => peer.watched)
  }

  #addObservationTime(): void {
    this.#falsePositives.count(this.#parts.others(), this.#parts.clock.nowMs())
  }
}
