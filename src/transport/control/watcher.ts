/**
 * The observing side of failure detection. Requests heartbeats from watched peers, feeds their phi accrual
 * detectors, and emits an event when a suspicion or stall starts or ends. The detectors' clock excludes local
 * pauses.
 *
 * With `freezeToleranceMs`, a *freeze check* dials a silent peer shortly before its timeout. The kernel of a
 * frozen process accepts the connection, and a dead machine does not. Each success excuses one more timeout.
 */
import type { Uid } from '../../base/address.js'
import { encodeWatch } from '../../wire/frame.js'
import { DetectionTally } from '../detectors/detection-tally.js'
import { PhiSentDetector, type PhiSentOptions } from '../detectors/phi-sent.js'
import { CONTROL_LINK_LIMITS } from '../limits.js'
import type { Dialler } from './dialler.js'
import type { PeerRecord } from './peers.js'
import type { PlaneContext } from './plane-context.js'
import type { Target } from './targets.js'
import { Watch } from './watch.js'

/** Tolerance for floating-point error in sums of times. */
const ROUNDING_MS = 1e-6

/** A stall is reported again if it turns out to have begun this much earlier. */
const STALL_CORRECTION_MS = 1000

export class Watcher {
  private readonly watches = new Map<Uid, Watch>()

  constructor(
    private readonly context: PlaneContext,
    private readonly dialler: Dialler,
  ) {}

  get(uid: Uid): Watch | undefined {
    return this.watches.get(uid)
  }

  all(): IterableIterator<Watch> {
    return this.watches.values()
  }

  /** Starts watching a peer, which must not be watched already. */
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

  /** Requests heartbeats on a new link. */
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
    const wasSuspected = watch.suspected
    const wasOutage = wasSuspected || watch.isFrozen
    // A tolerated freeze would be no false positive with another timeout either.
    const talliedMs = watch.isFrozen && !wasSuspected ? detector.meanMs : silentMs
    watch.tally.noteSilence(talliedMs, detector.meanMs, detector.suspectAfterMs())
    const wasSilent = watch.suspectedSilent
    if (wasSuspected) this.endSuspicion(watch, detector)
    if (wasSilent) this.dialler.redialSilentPeers()
    detector.heartbeat(detectorMs, sequence, sentMs, !wasOutage && !watch.awaitsFirstBeat)
    // The peer sent on time, so the delay was in the network or in this node.
    if (wasOutage && detector.sentGapMs * 2 < silentMs) context.health.noteDelayed(watch.uid, detectorMs)
    watch.awaitsFirstBeat = false
    watch.hasExtraInterval = false
    watch.isCheckingFreeze = false
    watch.isFrozen = false
    watch.excusedMs = 0
    // The existing link works again, so cancel the parallel dial.
    if (watch.redial) {
      watch.redial = false
      this.dialler.schedule(watch.target)
    }
    this.rearm(watch)
  }

  /** Makes the next heartbeats report stalls again, because a local pause may really be a clock jump. */
  onPause(): void {
    for (const watch of this.watches.values()) watch.stalledSinceMs = Number.POSITIVE_INFINITY
  }

  /** Detects a stall from the loop age in a heartbeat or echo. */
  onLoopAge(peer: PeerRecord, loopAgeMs: number): void {
    const watch = this.watches.get(peer.uid)
    if (watch === undefined) return
    const stalled = loopAgeMs >= this.context.heartbeat.stalledAfterMs
    const sinceMs = this.context.nowMs - loopAgeMs
    // The first heartbeat after a silence may be old, and understate the stall. Later ones correct it.
    const beganEarlier = stalled && sinceMs + STALL_CORRECTION_MS <= watch.stalledSinceMs
    if (stalled === watch.stalled && !beganEarlier) return
    this.reportStall(watch, stalled, loopAgeMs)
  }

  private reportStall(watch: Watch, stalled: boolean, loopAgeMs: number): void {
    watch.stalled = stalled
    watch.stalledSinceMs = this.context.nowMs - loopAgeMs
    this.context.emit({ type: 'stalled', uid: watch.uid, stalled, loopAgeMs })
  }

  /** Reports that the peer's process is gone, at most once until the next link, if `refusals` is on. */
  onGone(watch: Watch): void {
    if (watch.goneRaised || !this.context.uses('refusals')) return
    watch.goneRaised = true
    watch.suspectedGone = true
    this.raiseSuspicion(watch, 'gone')
  }

  /** Moves all deadlines after a local pause has been discounted. */
  onPauseDiscounted(): void {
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
      // `onBeat` selects the intervals to sample, because only the transport knows about redials.
      learnOutages: true,
    }
  }

  private askForBeats(watch: Watch): void {
    watch.awaitsFirstBeat = true
    this.context.write(watch.peer.link!, encodeWatch(this.context.heartbeat.intervalMs))
    if (watch.detector === undefined) this.startDetector(watch)
  }

  /** Starts the detector as if a heartbeat had just arrived. */
  private startDetector(watch: Watch): void {
    watch.detector = new PhiSentDetector(this.detectorOptions)
    watch.detector.heartbeat(this.context.detectorMs, 0, 0)
    watch.tally = new DetectionTally(this.context.detectorMs)
    this.rearm(watch)
  }

  /** The next step if the silence lasts, on the detectors' clock: a freeze check, or else the timeout. */
  private nextStep(watch: Watch, detector: PhiSentDetector): { atMs: number; isFreezeCheck: boolean } {
    const { detectorMs, heartbeat } = this.context
    const multiplier = this.context.healthMultiplier(detector)
    const lastBeatMs = detectorMs - detector.silentMs(detectorMs)
    const timeoutAtMs = Math.max(
      lastBeatMs + detector.suspectAfterMs(multiplier) + (watch.hasExtraInterval ? heartbeat.intervalMs : 0),
      lastBeatMs + watch.excusedMs,
    )
    const isFreezeCheck = !watch.isCheckingFreeze && this.mayExcuse(watch, timeoutAtMs - lastBeatMs)
    return { atMs: isFreezeCheck ? timeoutAtMs - this.freezeCheckMs : timeoutAtMs, isFreezeCheck }
  }

  /** A frozen process keeps its link open. Without one, the listener may belong to another process. */
  private mayExcuse(watch: Watch, silentMs: number): boolean {
    const { freezeToleranceMs = 0 } = this.context.heartbeat
    return silentMs + ROUNDING_MS < freezeToleranceMs && watch.peer.link !== undefined && !watch.suspected
  }

  /** The duration of a freeze check. It is short enough that a punctual peer is never dialled. */
  private get freezeCheckMs(): number {
    const { heartbeat, options } = this.context
    return Math.min(heartbeat.acceptablePauseMs, options.dial.connectTimeoutMs) / 2
  }

  private startFreezeCheck(watch: Watch, detector: PhiSentDetector): void {
    watch.isCheckingFreeze = true
    watch.redial = true
    // The dial gets its full time even if the timeout has shrunk.
    this.excuse(watch, detector.silentMs(this.context.detectorMs) + this.freezeCheckMs)
    this.dialler.startFreezeCheck(watch.target)
  }

  /** Ends a freeze check. If the peer is frozen, reports it as stalled and returns true. */
  private toleratesFreeze(watch: Watch, detector: PhiSentDetector): boolean {
    const silentMs = detector.silentMs(this.context.detectorMs)
    if (
      !watch.isCheckingFreeze ||
      !this.mayExcuse(watch, silentMs) ||
      !this.dialler.hasAccepted(watch.target)
    )
      return false
    watch.isCheckingFreeze = false
    watch.isFrozen = true
    if (!watch.stalled) this.reportStall(watch, true, Math.floor(silentMs))
    // Count from the start of the check, so that a power loss during a freeze is detected within one timeout.
    this.excuse(watch, silentMs - this.freezeCheckMs + detector.suspectAfterMs())
    return true
  }

  private excuse(watch: Watch, silentMs: number): void {
    watch.excusedMs = Math.min(silentMs, this.context.heartbeat.freezeToleranceMs ?? 0)
    this.rearm(watch)
  }

  private rearm(watch: Watch): void {
    const { deadlines, pausedMs } = this.context
    // Set one deadline for when phi will cross the threshold, instead of polling phi.
    if (watch.suspectedSilent) deadlines.clear(watch.deadline)
    else deadlines.set(watch.deadline, this.nextStep(watch, watch.detector!).atMs + pausedMs)
  }

  /** Starts to count the silence of a peer without a link, unless this process has yet to contact it. */
  private endGracePeriod(watch: Watch): void {
    const { deadlines, nowMs, options } = this.context
    const { dialing, attempts } = watch.target
    // Only the first attempt counts, so that a frozen peer is suspected even if the queue never empties.
    if (dialing !== undefined && attempts === 0 && options.progressOf?.(dialing.id)?.isQueued === true)
      deadlines.set(watch.deadline, nowMs + CONTROL_LINK_LIMITS.tickMs)
    else this.startDetector(watch)
  }

  private onDeadline(watch: Watch): void {
    const { detector } = watch
    if (detector === undefined) return this.endGracePeriod(watch)
    const { context } = this
    const { atMs, isFreezeCheck } = this.nextStep(watch, detector)
    // The timeout may have grown since the deadline was set.
    if (atMs > context.detectorMs + ROUNDING_MS) return this.rearm(watch)
    if (isFreezeCheck) return this.startFreezeCheck(watch, detector)
    if (this.toleratesFreeze(watch, detector)) return
    // Postpone the suspicion once if most other peers are late too.
    if (!watch.hasExtraInterval && context.uses('sharedLateness') && this.mostAreLate()) {
      watch.hasExtraInterval = true
      return this.rearm(watch)
    }
    watch.suspectedSilent = true
    this.raiseSuspicion(watch, 'silence')
    if (watch.peer.link !== undefined) watch.redial = true
    this.dialler.schedule(watch.target)
  }

  /** Whether most unsuspected peers are late, which suggests a local fault. */
  private mostAreLate(): boolean {
    const { detectorMs } = this.context
    let unsuspected = 0
    let late = 0
    for (const { detector, suspected, isFrozen } of this.watches.values()) {
      if (suspected || isFrozen || detector === undefined) continue
      unsuspected += 1
      if (detector.silentMs(detectorMs) * 2 > detector.suspectAfterMs()) late += 1
    }
    return (
      unsuspected >= CONTROL_LINK_LIMITS.sharedLatenessPeersMin &&
      late * 100 >= unsuspected * CONTROL_LINK_LIMITS.sharedLatenessPercentMin
    )
  }

  /** Clears the suspicion and counts a false positive. Reports the final phi and length of the silence. */
  private endSuspicion(watch: Watch, detector: PhiSentDetector): void {
    const { detectorMs } = this.context
    watch.suspectedSilent = false
    watch.suspectedGone = false
    watch.tally.noteMistake(detectorMs - watch.suspectedMs)
    const phi = detector.phi(detectorMs, this.context.healthMultiplier(detector))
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
    // With both causes set, the peer was suspected already, and the first cause keeps the start time.
    if (!(watch.suspectedSilent && watch.suspectedGone)) watch.suspectedMs = detectorMs
    const measured = watch.detector?.phi(detectorMs, this.context.healthMultiplier(watch.detector)) ?? 0
    // Rounding must not make the reported phi fall below the threshold that triggered it.
    const phi = cause === 'silence' ? Math.max(measured, heartbeat.phiThreshold) : measured
    const silentMs = watch.detector?.silentMs(detectorMs) ?? 0
    this.context.emit({ type: 'suspicion', uid: watch.uid, suspected: true, cause, phi, silentMs })
  }
}
