/**
 * Decides which addresses to dial, and when. Each address has at most one dial in flight, and retries use
 * exponential backoff with full jitter. A dial's outcome can also show whether the incarnations expected at
 * the address are alive or gone.
 *
 * A *target* is the dial state of one address. It is wanted by a `connect`, by a *watch* (heartbeat
 * monitoring of an incarnation) or by a *probe* (a single liveness check).
 */
import { type Address, formatAddress, type Uid } from '../../base/address.js'
import { CONTROL_LINK_LIMITS, TRANSPORT_LIMITS } from '../limits.js'
import type { Connection } from './connection.js'
import type { ConnectionTable } from './connection-table.js'
import { type DialFailure, DialPriority } from './io.js'
import type { PeerRecord, PeerTable } from './peers.js'
import type { PlaneContext } from './plane-context.js'
import { type Probe, Target } from './targets.js'
import type { Watch } from './watch.js'

/** The next dial of a target: the expected incarnation and the earliest start time. */
interface DialPlan {
  readonly expected: Uid | undefined
  readonly notBeforeMs: number
}

export class Dialler {
  private readonly targets = new Map<string, Target>()
  private lastEarlyRedialMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly context: PlaneContext,
    private readonly peers: PeerTable,
    private readonly connections: ConnectionTable,
    /** Raises `gone` about a watched peer. */
    private readonly onGone: (watch: Watch) => void,
  ) {}

  get(address: Address): Target | undefined {
    return this.targets.get(formatAddress(address))
  }

  /** Returns or creates the target for an address. Undefined at `wantedPeersMax`. */
  ensure(address: Address): Target | undefined {
    const known = this.get(address)
    if (known !== undefined) return known
    if (this.targets.size >= TRANSPORT_LIMITS.wantedPeersMax) {
      this.context.counters.wantedRefused += 1
      return undefined
    }
    const target = new Target(address, (self) => () => this.schedule(self))
    target.backoffMs = this.context.options.dial.backoffMinMs
    this.targets.set(target.key, target)
    return target
  }

  connect(target: Target, uid: Uid | undefined): void {
    this.unblock(target, uid)
    // A new request does not wait for the backoff of an earlier one.
    if (!target.connectWanted || target.expected !== uid) target.notBeforeMs = Number.NEGATIVE_INFINITY
    target.connectWanted = true
    target.expected = uid
    if (uid === undefined) target.linkedUid = undefined
    this.schedule(target)
  }

  disconnect(target: Target): void {
    target.connectWanted = false
    target.expected = undefined
    this.dropUnwantedDial(target)
    this.schedule(target)
  }

  /** Linked peers that advertise this address, or that were last reached through it. */
  linksTo(address: Address): PeerRecord[] {
    const found = new Set<PeerRecord>()
    const key = formatAddress(address)
    // A standalone link belongs to the address at which it was dialled last.
    const lastUid = this.context.isStandalone ? undefined : this.targets.get(key)?.lastUid
    for (const peer of [
      this.peers.linkedAt(key),
      lastUid === undefined ? undefined : this.peers.get(lastUid),
    ]) {
      if (peer?.link !== undefined) found.add(peer)
    }
    return [...found]
  }

  addWatch(target: Target, watch: Watch): void {
    this.unblock(target, watch.uid)
    // A new watch skips the backoff too: dials may have failed only because the peer had not started.
    if (!target.watches.has(watch.uid)) target.notBeforeMs = Number.NEGATIVE_INFINITY
    target.watches.set(watch.uid, watch)
    this.schedule(target)
  }

  removeWatch(watch: Watch): void {
    watch.target.watches.delete(watch.uid)
    this.schedule(watch.target)
  }

  probe(target: Target, uid: Uid): void {
    this.unblock(target, uid)
    if (target.blockedBy !== undefined) {
      this.context.emit({ type: 'probed', uid, outcome: 'unknown' })
      return
    }
    if (!target.probes.has(uid)) {
      const notBeforeMs = Number.NEGATIVE_INFINITY
      target.probes.set(uid, { firstRefusedMs: undefined, notBeforeMs, dialed: false })
    }
    this.schedule(target)
  }

  /** Cancels the connects and probes for a quarantined incarnation. */
  forgetUid(uid: Uid): void {
    for (const target of this.targets.values()) {
      if (target.expected === uid) {
        target.connectWanted = false
        target.expected = undefined
      }
      if (target.probes.delete(uid)) this.context.emit({ type: 'probed', uid, outcome: 'unknown' })
      this.dropUnwantedDial(target)
      this.schedule(target)
    }
  }

  /** Dials the target if it is due, or sets its deadline. Deletes a target that is no longer needed. */
  schedule(target: Target): void {
    const { context } = this
    const plan = context.started && !context.closing ? this.nextDialPlan(target) : undefined
    if (target.dialing !== undefined) {
      // Do not abandon a dial after its hello is sent: the peer may be about to make it the link.
      if (target.dialing.phase !== 'connecting' || plan !== undefined) return
      this.abandon(target, target.dialing)
    }
    if (plan === undefined) {
      context.deadlines.clear(target.deadline)
      if (target.isIdle) this.targets.delete(target.key)
      return
    }
    const spacedMs = target.lastDialMs + CONTROL_LINK_LIMITS.backoffFloorMs
    const atMs = Math.max(plan.notBeforeMs, spacedMs)
    if (atMs > context.nowMs) context.deadlines.set(target.deadline, atMs)
    else this.dial(target, plan.expected)
  }

  /**
   * Redials all silent peers early after one has recovered, because a partition may have healed. Resets their
   * backoff and restarts connects whose SYN was probably lost. This is for speed only. Every recovery calls
   * it, so it is limited to one run per `backoffWatchedMaxMs`.
   */
  redialSilentPeers(): void {
    const { nowMs, options } = this.context
    if (nowMs < this.lastEarlyRedialMs + options.dial.backoffWatchedMaxMs) return
    this.lastEarlyRedialMs = nowMs
    for (const target of this.targets.values()) {
      if (
        ![...target.watches.values()].some(
          (watch) => watch.suspectedSilent && !watch.suspectedGone && watch.wantsDial,
        )
      )
        continue
      const { dialing } = target
      if (dialing !== undefined) {
        const isSynLost = nowMs >= target.lastDialMs + CONTROL_LINK_LIMITS.connectLostMs
        if (dialing.phase !== 'connecting' || !isSynLost) continue
        this.abandon(target, dialing)
      }
      target.backoffMs = options.dial.backoffMinMs
      target.notBeforeMs = nowMs + this.nextDelayMs(target)
      this.schedule(target)
    }
  }

  /** Dials now. Replaces a dial in flight, whose connect says nothing about the present. */
  startFreezeCheck(target: Target): void {
    if (target.dialing !== undefined) this.abandon(target, target.dialing)
    target.hasAccepted = false
    target.notBeforeMs = Number.NEGATIVE_INFINITY
    this.schedule(target)
  }

  /** Whether the address has accepted a connection since `startFreezeCheck`, and has not closed it. */
  hasAccepted({ hasAccepted, dialing }: Target): boolean {
    return hasAccepted || (dialing !== undefined && this.connections.isAccepted(dialing))
  }

  scheduleAll(): void {
    for (const target of this.targets.values()) this.schedule(target)
  }

  /** Returns the highest known dial number for the peer that this connection will probably reach. */
  dialMaxFor(connection: Connection): number {
    const target = connection.target!
    const uid = connection.expected ?? target.lastUid
    const known = (uid === undefined ? undefined : this.peers.get(uid)) ?? this.peers.linkedAt(target.key)
    return Math.max(known?.dialMax ?? 0, target.dialMax)
  }

  priorityOf({ remote, lane, expected }: Connection): number {
    const target = this.targets.get(remote)
    if (target === undefined) return DialPriority.background
    const isAwaited = this.context.nowMs < target.awaitedUntilMs
    if (lane !== undefined) return isAwaited ? DialPriority.awaitedLane : DialPriority.background
    if (target.watches.size > 0 || target.probes.size > 0) return DialPriority.detection
    if (expected === undefined) return DialPriority.anyIncarnation
    return isAwaited ? DialPriority.awaitedLink : DialPriority.background
  }

  /** Records a failed dial and schedules the retry. */
  onFailure(connection: Connection, reason: DialFailure | 'handshake'): void {
    const target = connection.target!
    const { context } = this
    target.dialing = undefined
    context.counters.dialsFailed += 1
    target.attempts += 1
    if (reason !== 'refused') {
      target.firstRefusedMs = undefined
      this.failProbes(target)
    }
    // A second refusal confirms that the process is gone, so that retry has no jitter.
    const confirmMs = reason === 'refused' ? this.onRefusedConnection(target) : undefined
    const retryInMs = confirmMs ?? this.nextDelayMs(target)
    target.notBeforeMs = context.nowMs + retryInMs
    if (this.nextDialPlan(target) !== undefined) {
      const { address, attempts } = target
      const isAccepted =
        context.isStandalone && reason === 'timeout' && this.connections.isAccepted(connection)
      context.emit({
        type: 'gated',
        address,
        reason,
        attempts,
        retryInMs,
        ...(isAccepted && { isAccepted }),
        ...context.lookupOf(address, reason),
      })
    }
    this.schedule(target)
  }

  /**
   * Handles a `superseded` refusal. If a link is still needed, redials immediately with a higher number.
   * Backs off after `supersededRetriesMax` consecutive refusals.
   */
  onSuperseded(connection: Connection, uid: Uid, dial: number): void {
    const target = connection.target!
    target.dialMax = Math.max(target.dialMax, dial)
    this.peers.get(uid)?.noteDial(dial)
    // Liveness: a balancer may send each retry to another linked peer, so the next dial outranks all links.
    if (this.context.isStandalone)
      for (const { link, dialMax } of this.peers.all())
        if (link !== undefined) target.dialMax = Math.max(target.dialMax, dialMax)
    target.supersededInRow += 1
    const hasTooManyRefusals = target.supersededInRow > CONTROL_LINK_LIMITS.supersededRetriesMax
    if (hasTooManyRefusals && this.nextDialPlan(target) !== undefined)
      return this.onFailure(connection, 'handshake')
    target.dialing = undefined
    target.notBeforeMs = Number.NEGATIVE_INFINITY
    this.schedule(target)
  }

  /** Blocks the target after a permanent refusal by `uid`, unless the dial expected another incarnation. */
  onFinalRefusal(connection: Connection, uid: Uid): void {
    const { expected } = connection
    if (expected !== undefined && expected !== uid) return this.onFailure(connection, 'handshake')
    const target = connection.target!
    target.dialing = undefined
    target.blockedBy = uid
    this.context.counters.dialsFailed += 1
    this.failProbes(target)
    this.schedule(target)
  }

  /**
   * Blocks the targets of a peer that quarantined this node, except those that expect another incarnation.
   */
  onQuarantinedBy(uid: Uid, address: Address | undefined): void {
    const key = address && formatAddress(address)
    for (const target of this.targets.values()) {
      if (!target.refersTo(uid, key) || (target.expected !== undefined && target.expected !== uid)) continue
      target.blockedBy = uid
      this.schedule(target)
    }
  }

  /** Records that `uid` answered at the address, which shows that other incarnations there are gone. */
  onAnswer(target: Target, uid: Uid): void {
    // Only consecutive refusals confirm each other.
    target.firstRefusedMs = undefined
    for (const [probed, { dialed }] of [...target.probes]) {
      // Safety: a dial that started before the probe may have checked another server name.
      if (this.context.isStandalone && !dialed) continue
      target.probes.delete(probed)
      this.context.emit({ type: 'probed', uid: probed, outcome: probed === uid ? 'alive' : 'gone' })
    }
    for (const watch of target.watches.values()) {
      if (watch.uid !== uid && watch.wantsDial) this.onGone(watch)
    }
  }

  /** Ends a successful dial whose connection is not needed. */
  onDialDone(connection: Connection): void {
    connection.target!.dialing = undefined
    this.schedule(connection.target!)
  }

  /** Resets the backoff of the peer's targets, whichever side dialled. */
  onLinkUp(peer: PeerRecord): void {
    for (const target of this.targets.values()) {
      if (!target.refersTo(peer.uid, peer.addressKey)) continue
      target.attempts = 0
      target.hasAccepted = true
      target.backoffMs = this.context.options.dial.backoffMinMs
      target.supersededInRow = 0
      target.firstRefusedMs = undefined
      this.schedule(target)
    }
  }

  /** Schedules a redial, immediately or after the backoff. */
  onLinkDown(peer: PeerRecord, atOnce: boolean): void {
    for (const target of this.targets.values()) {
      if (!target.refersTo(peer.uid, peer.addressKey)) continue
      target.firstRefusedMs = undefined
      const { nowMs } = this.context
      target.notBeforeMs = atOnce ? Number.NEGATIVE_INFINITY : nowMs + this.nextDelayMs(target)
      this.schedule(target)
    }
  }

  private dial(target: Target, expected: Uid | undefined): void {
    const { context } = this
    const connection = this.connections.addDial(target, expected)
    target.dialing = connection
    target.lastDialMs = context.nowMs
    for (const probe of target.probes.values()) probe.dialed = true
    context.counters.dials += 1
    context.deadlines.clear(target.deadline)
    context.push({ type: 'dial', connection: connection.id, address: target.address })
  }

  private abandon(target: Target, connection: Connection): void {
    target.dialing = undefined
    this.context.counters.dialsAbandoned += 1
    if (connection.phase === 'connecting') this.connections.destroy(connection)
    else this.connections.reset(connection)
  }

  /** Cancels a dial in mid-handshake if it is no longer needed. */
  private dropUnwantedDial(target: Target): void {
    const dialing = target.dialing
    if (dialing?.phase !== 'helloSent' || this.nextDialPlan(target) !== undefined) return
    target.dialing = undefined
    this.context.counters.dialsAbandoned += 1
    this.context.closeGracefully(dialing, 'closing')
  }

  private nextDialPlan(target: Target): DialPlan | undefined {
    const probe = target.probes.entries().next().value as [Uid, Probe] | undefined
    // A pending probe ignores the backoff and `blockedBy`. `probe` refuses new ones while blocked.
    if (probe !== undefined) return { expected: probe[0], notBeforeMs: probe[1].notBeforeMs }
    if (target.blockedBy !== undefined) return undefined
    const { notBeforeMs } = target
    // Liveness: dials for a dead incarnation must not starve the one that now has its address.
    const answered = target.unexpectedUid === undefined ? undefined : target.watches.get(target.unexpectedUid)
    if (answered?.wantsDial) return { expected: answered.uid, notBeforeMs }
    if (target.connectWanted && !this.isConnected(target)) return { expected: target.expected, notBeforeMs }
    const watch = this.watchToDial(target)
    return watch === undefined ? undefined : { expected: watch.uid, notBeforeMs }
  }

  private isConnected(target: Target): boolean {
    if (target.expected !== undefined) return this.peers.isLinked(target.expected)
    // A standalone node learns where an address leads from `linkUp`, so each address completes a link of its own.
    if (this.context.isStandalone) return this.peers.isLinked(target.linkedUid)
    return this.peers.linkedAt(target.key) !== undefined || this.peers.isLinked(target.lastUid)
  }

  /** Returns the watch of the newest incarnation at this address that needs a dial. */
  private watchToDial(target: Target): Watch | undefined {
    const linkedHere = this.peers.linkedAt(target.key)
    // Skip incarnations older than the one linked at this address: the dial would only reach that one.
    let best: Watch | undefined
    for (const watch of target.watches.values()) {
      if (!watch.wantsDial || (linkedHere !== undefined && linkedHere.uid > watch.uid)) continue
      if (best === undefined || watch.uid > best.uid) best = watch
    }
    return best
  }

  /** Draws a delay between 0 and the backoff, at least `backoffFloorMs`, and doubles the backoff. */
  private nextDelayMs(target: Target): number {
    const { dial, random } = this.context.options
    const capMs = target.watches.size > 0 ? dial.backoffWatchedMaxMs : dial.backoffMaxMs
    const backoffMs = Math.min(target.backoffMs, capMs)
    target.backoffMs = Math.min(backoffMs * 2, capMs)
    return Math.max(CONTROL_LINK_LIMITS.backoffFloorMs, random() * backoffMs)
  }

  /** Handles ECONNREFUSED. Returns the delay before a confirming dial, if one is needed. */
  private onRefusedConnection(target: Target): number | undefined {
    const { nowMs, options } = this.context
    const { confirmGoneMs } = options.dial
    const confirmed = target.firstRefusedMs !== undefined && nowMs - target.firstRefusedMs >= confirmGoneMs
    target.firstRefusedMs ??= nowMs
    // A watched peer that was never linked is not reported as gone: it may not have started yet.
    let needsConfirmation = this.onRefusedProbes(target)
    for (const watch of target.watches.values()) {
      if (!watch.wantsDial || !watch.peer.wasEverLinked || watch.goneRaised) continue
      if (confirmed) this.onGone(watch)
      else needsConfirmation = true
    }
    return needsConfirmation ? confirmGoneMs : undefined
  }

  /** Returns whether a probe waits for its second refusal. */
  private onRefusedProbes(target: Target): boolean {
    const { nowMs, options } = this.context
    const { confirmGoneMs } = options.dial
    for (const [uid, probe] of [...target.probes]) {
      if (!probe.dialed) continue
      if (probe.firstRefusedMs !== undefined && nowMs - probe.firstRefusedMs >= confirmGoneMs) {
        target.probes.delete(uid)
        this.context.emit({ type: 'probed', uid, outcome: 'gone' })
        continue
      }
      probe.firstRefusedMs ??= nowMs
      probe.notBeforeMs = probe.firstRefusedMs + confirmGoneMs
    }
    return target.probes.size > 0
  }

  /** Reports `unknown` for the probes whose dial got no answer. */
  private failProbes(target: Target): void {
    for (const [uid, probe] of [...target.probes]) {
      if (!probe.dialed) continue
      target.probes.delete(uid)
      this.context.emit({ type: 'probed', uid, outcome: 'unknown' })
    }
  }

  private unblock(target: Target, uid: Uid | undefined): void {
    if (target.blockedBy === undefined || uid === undefined || uid === target.blockedBy) return
    target.blockedBy = undefined
    target.notBeforeMs = Number.NEGATIVE_INFINITY
  }
}
