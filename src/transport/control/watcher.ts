/**
 * The observing half: asks subjects for beats, feeds their detectors, and raises suspicion, trust and stalls as
 * edges. Detectors read a clock from which our own pauses are subtracted.
 */
import type { Uid } from '../../core/model/address.js'
import { DetectionTally } from '../../detectors/detection-tally.js'
import { PhiSentDetector, type PhiSentOptions } from '../../detectors/phi-sent.js'
import { encodeWatch } from '../../wire/frame.js'
import { CONTROL_LINK_LIMITS } from '../limits.js'
import type { PeerRecord } from './peers.js'
import type { PlaneContext } from './plane-context.js'
import type { Target } from './targets.js'
import { Watch } from './watch.js'

/** Sums of times are not exact to the last bit. */
const ROUNDING_MS = 1e-6

/** A stall is told again where it began by so much earlier than was said. */
const STALL_TOLD_MS = 1000

export class Watcher {
  private readonly watches = new Map<Uid, Watch>()

  /** `reschedule` is asked to look at a target again because what its watches want has changed; `onHeardAgain` hears of each end of a silence. */
  constructor(
    private readonly context: PlaneContext,
    private readonly reschedule: (target: Target) => void,
    private readonly onHeardAgain: () => void,
  ) {}

  get(uid: Uid): Watch | undefined {
    return this.watches.get(uid)
  }

  all(): IterableIterator<Watch> {
    return this.watches.values()
  }

  /** A new watch. The caller has made sure that there is none for this peer. */
  start(peer: PeerRecord, target: Target): Watch {
    const watch = new Watch(peer, target, (self) => () => this.onDeadline(self))
    this.watches.set(peer.uid, watch)
    if (peer.link === undefined) {
      const { acceptablePauseMs } = this.context.heartbeat
      this.context.deadlines.set(watch.deadline, this.context.nowMs + acceptablePauseMs)
    } else {
      this.askForBeats(watch)
    }
    return watch
  }

  stop(watch: Watch): void {
    this.watches.delete(watch.uid)
    this.context.deadlines.clear(watch.deadline)
    if (watch.peer.link !== undefined) this.context.write(watch.peer.link, encodeWatch(0))
  }

  /** A socket has become the pair's link. */
  onLinkUp(peer: PeerRecord): void {
    const watch = this.watches.get(peer.uid)
    if (watch === undefined) return
    watch.goneRaised = false
    watch.redial = false
    this.askForBeats(watch)
  }

  onBeat(peer: PeerRecord, sequence: number, sentMs: number): void {
    const watch = this.watches.get(peer.uid)
    if (watch?.detector === undefined) return
    const { context } = this
    const { detectorMs } = context
    const { detector } = watch
    if (context.recordsBeats) {
      const { uid, session } = peer
      context.emit({ type: 'beat', uid, session, sequence, sentMs, arrivedMs: context.nowMs })
    }
    const silentMs = detector.silentMs(detectorMs)
    watch.tally.noteSilence(silentMs, detector.meanMs, detector.suspectAfterMs())
    const wasSuspected = watch.suspected
    const wasSilent = watch.suspectedSilent
    if (wasSuspected) this.endSuspicion(watch, detector)
    if (wasSilent) this.onHeardAgain()
    detector.heartbeat(detectorMs, sequence, sentMs, !wasSuspected && !watch.awaitsFirstBeat)
    // Beats that were sent in time and came after a silence were held up on their way, or here.
    if (wasSuspected && detector.sentGapMs * 2 < silentMs) context.health.noteHeldUp(watch.uid, detectorMs)
    watch.awaitsFirstBeat = false
    watch.excused = false
    // The old socket carries beats again: the dial beside it is no longer needed.
    if (watch.redial) {
      watch.redial = false
      this.reschedule(watch.target)
    }
    this.rearm(watch)
  }

  /** The clock may have jumped, and no time have passed for others: their next beats say anew how old their stalls are. */
  onPause(): void {
    for (const watch of this.watches.values()) watch.stalledSinceMs = Number.POSITIVE_INFINITY
  }

  /** The peer's loop age, from a beat or an echo. */
  onLoopAge(peer: PeerRecord, loopAgeMs: number): void {
    const watch = this.watches.get(peer.uid)
    if (watch === undefined) return
    const stalled = loopAgeMs >= this.context.heartbeat.stalledAfterMs
    const sinceMs = this.context.nowMs - loopAgeMs
    // The first beat after a silence may have been sent long before: what the next ones say counts from earlier on.
    const isEarlier = stalled && sinceMs + STALL_TOLD_MS <= watch.stalledSinceMs
    if (stalled === watch.stalled && !isEarlier) return
    watch.stalled = stalled
    watch.stalledSinceMs = sinceMs
    this.context.emit({ type: 'stalled', uid: watch.uid, stalled, loopAgeMs })
  }

  /** The process is no longer there; raised once per loss of the link. */
  onGone(watch: Watch): void {
    if (watch.goneRaised || !this.context.uses('refusals')) return
    watch.goneRaised = true
    watch.suspectedGone = true
    this.raiseSuspicion(watch, 'gone')
  }

  /** We were late ourselves: every detector's clock has been set back. */
  onAbsence(): void {
    for (const watch of this.watches.values()) {
      if (watch.detector !== undefined) this.rearm(watch)
    }
  }

  onHeartbeatChanged(): void {
    for (const watch of this.watches.values()) {
      watch.detector?.reconfigure(this.detectorOptions)
      if (watch.peer.link !== undefined) this.askForBeats(watch)
      if (watch.detector !== undefined) this.rearm(watch)
    }
  }

  private get detectorOptions(): PhiSentOptions {
    const { heartbeat } = this.context
    return {
      ...heartbeat,
      expectedIntervalMs: heartbeat.intervalMs,
      sendTimes: this.context.uses('sendTimes'),
      // Which intervals are learnt is decided here: this side knows of refusals and dials.
      learnOutages: true,
    }
  }

  private askForBeats(watch: Watch): void {
    watch.awaitsFirstBeat = true
    this.context.write(watch.peer.link!, encodeWatch(this.context.heartbeat.intervalMs))
    if (watch.detector === undefined) this.startDetector(watch)
  }

  /** As if a beat had just arrived. */
  private startDetector(watch: Watch): void {
    watch.detector = new PhiSentDetector(this.detectorOptions)
    watch.detector.heartbeat(this.context.detectorMs, 0, 0)
    watch.tally = new DetectionTally(this.context.detectorMs)
    this.rearm(watch)
  }

  /** When silence becomes suspicious, on the detectors' clock. */
  private suspectAtMs(watch: Watch, detector: PhiSentDetector): number {
    const { detectorMs, heartbeat } = this.context
    const patience = this.context.patienceWith(detector)
    const lastBeatMs = detectorMs - detector.silentMs(detectorMs)
    return lastBeatMs + detector.suspectAfterMs(patience) + (watch.excused ? heartbeat.intervalMs : 0)
  }

  private rearm(watch: Watch): void {
    const { deadlines, pausedMs } = this.context
    // One deadline at the moment when phi will cross the threshold, instead of asking for phi all the time.
    if (watch.suspectedSilent) deadlines.clear(watch.deadline)
    else deadlines.set(watch.deadline, this.suspectAtMs(watch, watch.detector!) + pausedMs)
  }

  private onDeadline(watch: Watch): void {
    const { detector } = watch
    if (detector === undefined) {
      this.startDetector(watch)
      return
    }
    const { context } = this
    // Patience has grown since, or most others are late as well.
    const early = this.suspectAtMs(watch, detector) > context.detectorMs + ROUNDING_MS
    if (early || (!watch.excused && context.uses('sharedLateness') && this.mostAreLate())) {
      watch.excused ||= !early
      this.rearm(watch)
      return
    }
    watch.suspectedSilent = true
    this.raiseSuspicion(watch, 'silence')
    if (watch.peer.link !== undefined) watch.redial = true
    this.reschedule(watch.target)
  }

  /** Most of those that are trusted are late right now: then it is more likely us. */
  private mostAreLate(): boolean {
    const { detectorMs } = this.context
    let trusted = 0
    let late = 0
    for (const { detector, suspected } of this.watches.values()) {
      if (suspected || detector === undefined) continue
      trusted += 1
      if (detector.silentMs(detectorMs) * 2 > detector.suspectAfterMs()) late += 1
    }
    return (
      trusted >= CONTROL_LINK_LIMITS.sharedLatenessPeersMin &&
      late * 100 >= trusted * CONTROL_LINK_LIMITS.sharedLatenessPercentMin
    )
  }

  /** Reports phi and the silence as they were when the beat ended them. */
  private endSuspicion(watch: Watch, detector: PhiSentDetector): void {
    const { detectorMs } = this.context
    watch.suspectedSilent = false
    watch.suspectedGone = false
    watch.tally.noteMistake(detectorMs - watch.suspectedMs)
    const phi = detector.phi(detectorMs, this.context.patienceWith(detector))
    const silentMs = detector.silentMs(detectorMs)
    this.context.emit({
      type: 'suspicion',
      uid: watch.uid,
      suspected: false,
      cause: 'silence',
      phi,
      silentMs,
    })
  }

  private raiseSuspicion(watch: Watch, cause: 'silence' | 'gone'): void {
    const { detectorMs, heartbeat } = this.context
    if (!(watch.suspectedSilent && watch.suspectedGone)) watch.suspectedMs = detectorMs
    const measured = watch.detector?.phi(detectorMs, this.context.patienceWith(watch.detector)) ?? 0
    // The deadline is the threshold's own inverse: rounding must not make the report fall short of it.
    const phi = cause === 'silence' ? Math.max(measured, heartbeat.phiThreshold) : measured
    const silentMs = watch.detector?.silentMs(detectorMs) ?? 0
    this.context.emit({ type: 'suspicion', uid: watch.uid, suspected: true, cause, phi, silentMs })
  }
}
