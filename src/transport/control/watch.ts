/** One watched peer: its detector and the verdicts raised about it. Data only; `watcher.ts` decides. */
import type { Uid } from '../../core/model/address.js'
import { DetectionTally } from '../../detectors/detection-tally.js'
import type { PhiSentDetector } from '../../detectors/phi-sent.js'
import { Deadline } from '../../time/deadlines.js'
import type { PeerDetection } from '../transport.js'
import type { PeerRecord } from './peers.js'
import type { Target } from './targets.js'

export class Watch {
  /** Undefined until the first link, or until the peer has been silent for long enough without one. */
  detector: PhiSentDetector | undefined
  /** Since the detector's start. */
  tally = new DetectionTally(0)
  suspectedSilent = false
  suspectedGone = false
  /** When it was suspected, on the detectors' clock. */
  suspectedMs = 0
  /** Late together with most others: given one more interval. */
  excused = false
  /** `gone` was raised since the link was last complete. */
  goneRaised = false
  /** Suspected by silence with a link: dial beside it, until a link is complete or a beat arrives. */
  redial = false
  /** No beat has come on the current session: the interval that the next one ends measures the dial. */
  awaitsFirstBeat = true
  stalled = false
  /** When its loop last turned, as it was told. */
  stalledSinceMs = 0
  /** The detector's start, then the moment at which silence becomes suspicious. */
  readonly deadline: Deadline

  constructor(
    readonly peer: PeerRecord,
    public target: Target,
    makeRun: (watch: Watch) => () => void,
  ) {
    this.deadline = new Deadline(makeRun(this))
  }

  get uid(): Uid {
    return this.peer.uid
  }

  get suspected(): boolean {
    return this.suspectedSilent || this.suspectedGone
  }

  /** Whether a dial to its address would serve it. */
  get wantsDial(): boolean {
    return this.peer.link === undefined || this.redial
  }
}

const NOT_STARTED = new DetectionTally(0)

export function detectionOf(
  watch: Watch | undefined,
  detectorMs: number,
  patience: number,
  intervalMs: number,
): PeerDetection {
  const detector = watch?.detector
  const { sinceMs, beats, mistakes, mistakenMs } = watch?.tally ?? NOT_STARTED
  return {
    observedMs: detector === undefined ? 0 : detectorMs - sinceMs,
    beats,
    mistakes,
    mistakenMs,
    suspectAfterMs: detector?.suspectAfterMs(patience) ?? 0,
    latenessMeanMs: detector === undefined ? 0 : detector.meanMs - intervalMs,
    latenessDeviationMs: detector?.deviationMs ?? 0,
    shadows: (watch?.tally ?? NOT_STARTED).shadows(),
  }
}
