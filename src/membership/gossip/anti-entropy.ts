/**
 * Finds what pushes have missed, by comparing digests. A mismatch starts a vector exchange.
 *
 * Every node periodically sends its digest to a random linked member. In a large cluster, a node also
 * *announces* its digest after each burst of updates (rule D3 in `docs/internals/membership-protocol.md`).
 * This is the lazy push of Plumtree: it reaches the members below a tree node that has failed but is not
 * suspected yet. The receiver first gives the tree time to deliver, because updates in flight also cause
 * mismatches.
 */

import type { Uid } from '../../base/address.js'
import { type Context, earliest } from '../context/context.js'
import { ackTimeoutMs } from '../convergence/epoch-acks.js'
import type { Message } from '../model/messages.js'
import { PACE } from '../model/pacing.js'
import type { Link } from './link.js'
import { LARGE_DIGEST_INTERVALS, TREE_DELIVERY_MS, TREE_HOPS, UNKNOWN_PEER_TIMEOUT_MS } from './timing.js'

/** How many digest comparisons in a row may be skipped because the state is changing. */
const COMPARISONS_SKIPPED_MAX = 10

export type DigestMessage = Extract<Message, { type: 'digest' }>

export interface AntiEntropyPorts {
  /** Sends this node's vector, and requests the peer's. */
  exchangeVectors(link: Link): void
  offerAdmission(to: Uid): void
  /** The state has not changed for a whole interval. */
  idle(): void
}

export class AntiEntropy {
  private nextRoundMs: number | undefined
  /** The end of the change log in the last round. */
  private comparedEnd = 0
  private comparisonsSkipped = 0
  /** When a digest mismatch last started a vector exchange. */
  private comparedMs = Number.NEGATIVE_INFINITY
  /** The end of the change log and the `rowsVersion` at the last change, and its time. */
  private changedEnd = 0
  private changedRows = 0
  private changedMs = Number.NEGATIVE_INFINITY
  /** How long the state must rest before it is announced. Undefined if it has been announced. */
  private announceAfterMs: number | undefined
  /** When that delay was chosen. Constant updates postpone the announcement by only two more delays. */
  private announceSinceMs = 0
  /** A neighbour whose digest differed, and when. Any update that arrives meanwhile clears it. */
  private mismatch: { readonly uid: Uid; readonly atMs: number } | undefined

  constructor(
    private readonly context: Context,
    private readonly links: ReadonlyMap<Uid, Link>,
    private readonly ports: AntiEntropyPorts,
  ) {}

  /** Compares a peer's digest. If one that `isLazy` differs, updates in flight first get time to arrive. */
  receive(link: Link, message: DigestMessage): void {
    const { context } = this
    const { nowMs } = context
    if (context.matchesDigest(message)) {
      if (message.isLazy) this.comparisonsSkipped = 0
    } else if (message.isLazy && ++this.comparisonsSkipped <= COMPARISONS_SKIPPED_MAX) {
      // A node that has just changed has a later state than the sender, and will announce it.
      this.noteChanges()
      if (nowMs >= this.changedMs + this.withLag(TREE_DELIVERY_MS))
        this.mismatch ??= { uid: link.uid, atMs: nowMs }
    } else if (nowMs >= this.comparedMs + context.scaledDelayMs(PACE.vectorMs)) {
      // Rate-limited: after a partition heals, many digests differ and one exchange fixes most of them.
      this.comparedMs = nowMs
      if (message.isLazy) this.comparisonsSkipped = 0
      this.ports.exchangeVectors(link)
    }
  }

  /** Sends the digests and starts the exchanges that are due. */
  tick(): void {
    const { nowMs, settings } = this.context
    this.nextRoundMs ??= nowMs + this.intervalMs() * (0.5 + settings.random())
    this.noteChanges()
    if (nowMs >= (this.repairAtMs() ?? Number.POSITIVE_INFINITY)) this.repair()
    if (nowMs >= (this.announceAtMs() ?? Number.POSITIVE_INFINITY)) this.announce()
    if (nowMs >= this.nextRoundMs) this.runRound()
  }

  /** Brings the next round forward to within `digestIntervalMs`, because a link needs attention. */
  hurry(): void {
    const { nowMs, settings, isLarge } = this.context
    if (isLarge) this.nextRoundMs = earliest(this.nextRoundMs, nowMs + settings.digestIntervalMs)
  }

  nextDeadline(): number | undefined {
    return earliest(this.nextRoundMs, this.announceAtMs(), this.repairAtMs())
  }

  private noteChanges(): void {
    const { context } = this
    const { log, rowsVersion } = context.state
    if (log.end === this.changedEnd) return
    // Suspicions are announced soon, so that one failure does not hide another for long. Other changes come
    // in several waves, and need to be repaired only before epoch acks time out.
    const afterMs =
      rowsVersion === this.changedRows
        ? (this.announceAfterMs ?? ackTimeoutMs(context) / 2)
        : TREE_DELIVERY_MS
    if (afterMs < (this.announceAfterMs ?? Number.POSITIVE_INFINITY)) this.announceSinceMs = context.nowMs
    this.announceAfterMs = context.isLarge ? earliest(this.announceAfterMs, afterMs) : undefined
    this.changedEnd = log.end
    this.changedRows = rowsVersion
    this.changedMs = context.nowMs
    this.mismatch = undefined
  }

  private announceAtMs(): number | undefined {
    if (this.announceAfterMs === undefined) return undefined
    const delayMs = this.withLag(this.announceAfterMs)
    return Math.min(this.changedMs, this.announceSinceMs + 2 * delayMs) + delayMs
  }

  /** Announces to the successor on the first ring, so that every member receives one announcement. */
  private announce(): void {
    const { context } = this
    // A receiver ignores announcements while it is changing, so the last one must follow a rest.
    const wasQuiet = context.nowMs >= this.changedMs + this.withLag(this.announceAfterMs ?? 0)
    this.announceAfterMs = wasQuiet ? undefined : ackTimeoutMs(context) / 2
    this.announceSinceMs = context.nowMs
    const own = context.state.rows.get(context.self)?.rows ?? []
    const isUsable = (uid: Uid) => this.links.has(uid) && !own.some(({ subject }) => subject === uid)
    const successor = context.overlay.subjectsOf(context.self).find(isUsable)
    if (successor !== undefined) context.send(successor, context.digestMessage(true))
  }

  private repairAtMs(): number | undefined {
    return this.mismatch && this.mismatch.atMs + this.withLag(TREE_DELIVERY_MS)
  }

  private repair(): void {
    const link = this.mismatch && this.links.get(this.mismatch.uid)
    this.mismatch = undefined
    this.comparisonsSkipped = 0
    if (link !== undefined) this.ports.exchangeVectors(link)
  }

  /** Each hop through the tree may lag as much as this node. */
  private withLag(delayMs: number): number {
    return delayMs + this.context.worstLagMs * TREE_HOPS
  }

  private intervalMs(): number {
    return this.context.settings.digestIntervalMs * (this.context.isLarge ? LARGE_DIGEST_INTERVALS : 1)
  }

  /** Repeats unanswered vectors, and sends a digest to a random linked member. */
  private runRound(): void {
    const { context } = this
    const { nowMs, settings, state } = context
    const links = [...this.links.values()]
    this.inviteUnknownPeers(links)
    const ready = links.filter((link) => state.currentMember(link.uid) !== undefined)
    const timeoutMs = context.scaledDelayMs(PACE.vectorMs)
    for (const link of ready)
      if (link.isUnsynced && nowMs >= link.vectorMs + timeoutMs) this.ports.exchangeVectors(link)
    const link = ready[Math.floor(settings.random() * ready.length)]
    if (link !== undefined && !link.isUnsynced && this.mayCompare())
      context.send(link.uid, context.digestMessage(context.isLarge))
    this.nextRoundMs = nowMs + this.intervalMs()
    if (links.some(({ isUnsynced, vectorOwed }) => isUnsynced || vectorOwed)) this.hurry()
  }

  /**
   * Updates in flight cause false mismatches. In a large cluster the receiver filters them. In a small one
   * the sender waits for an interval without changes, but only a bounded number of times.
   */
  private mayCompare(): boolean {
    const { end } = this.context.state.log
    const isIdle = end === this.comparedEnd
    this.comparedEnd = end
    if (isIdle) this.ports.idle()
    if (this.context.isLarge) return true
    if (!isIdle && ++this.comparisonsSkipped <= COMPARISONS_SKIPPED_MAX) return false
    this.comparisonsSkipped = 0
    return true
  }

  /**
   * Offers admission again to peers that act as members but remain unknown here. The member that admitted
   * them probably failed before it could gossip the admission.
   */
  private inviteUnknownPeers(links: readonly Link[]): void {
    const { nowMs, state } = this.context
    for (const { uid, vectorOwed, owedSinceMs } of links)
      if (vectorOwed && !state.members.has(uid) && nowMs >= owedSinceMs + UNKNOWN_PEER_TIMEOUT_MS)
        this.ports.offerAdmission(uid)
  }
}
