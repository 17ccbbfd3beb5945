/** The failure detection state of one watched peer. `watcher.ts` has the logic. */
import type { Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import { DetectionTally } from '../detectors/detection-tally.js'
import type { PhiSentDetector } from '../detectors/phi-sent.js'
import type { PeerDetection } from '../transport.js'
import type { PeerRecord } from './peers.js'
import type { Target } from './targets.js'

export class Watch {
  /** Undefined until the first link, or until `acceptablePauseMs` has passed without one. */
  detector: PhiSentDetector | undefined
  /** Statistics since the detector started. */
  tally = new DetectionTally(0)
  suspectedSilent = false
  suspectedGone = false
  /** When it was suspected, on the detectors' clock. */
  suspectedMs = 0
  /** The peer was granted one extra interval, because most other peers were late too. */
  hasExtraInterval = false
  /** `gone` has been reported since the link was last established. */
  goneRaised = false
  /** The peer is linked but silent. Dial in parallel until a new link completes or a heartbeat arrives. */
  redial = false
  /** This session has had no heartbeat yet. The first gap includes the dial, so it is not sampled. */
  awaitsFirstBeat = true
  /** A freeze check is running: a dial that shows whether the silent peer's kernel accepts connections. */
  isCheckingFreeze = false
  /** A freeze check has succeeded since the last heartbeat. */
  isFrozen = false
  /** The length of silence that freeze checks have excused so far. */
  excusedMs = 0
  stalled = false
  /** When the peer's event loop last ran, according to the last `stalled` event. */
  stalledSinceMs = 0
  /** Fires to start the detector, and later for a freeze check or when phi reaches the threshold. */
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

  get wantsDial(): boolean {
    return this.peer.link === undefined || this.redial
  }
}

const NOT_STARTED = new DetectionTally(0)

export function detectionOf(
  watch: Watch | undefined,
  detectorMs: number,
  multiplier: number,
  intervalMs: number,
): PeerDetection {
  const detector = watch?.detector
  const { sinceMs, beats, mistakes, mistakenMs } = watch?.tally ?? NOT_STARTED
  return {
    observedMs: detector === undefined ? 0 : detectorMs - sinceMs,
    beats,
    mistakes,
    mistakenMs,
    suspectAfterMs: detector?.suspectAfterMs(multiplier) ?? 0,
    latenessMeanMs: detector === undefined ? 0 : detector.meanMs - intervalMs,
    latenessDeviationMs: detector?.deviationMs ?? 0,
    shadows: (watch?.tally ?? NOT_STARTED).shadows(),
  }
}
