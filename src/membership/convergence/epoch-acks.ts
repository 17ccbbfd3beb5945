/**
 * Collects epoch acknowledgements (`report` messages; `epochs.ts` explains epochs) over a tree. An
 * optimisation for large clusters, where acknowledging by gossip costs O(N²) per epoch.
 *
 * Each member sends its ack, with those it has received, to the neighbour that delivered the epoch. These
 * edges form a tree rooted at the leader, which announces once that all have acknowledged. If the
 * announcement is late, members send their acks again along the gossip tree, and finally by gossip.
 *
 * Unlike gossip, an ack does not bring its sender's state along. It carries a digest of the sender's view
 * instead, and acks are grouped by that digest.
 */

import type { Uid } from '../../base/address.js'
import { type EffectContext, nextAfter } from '../context/context.js'
import type { Message } from '../model/messages.js'
import type { Digest } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import { sameView } from '../quorum/view-digest.js'
import { compareEpochs, type Epoch, NO_EPOCH } from '../state/high-water-marks.js'
import { ACK_TIMEOUT_MS, GOSSIP_AFTER_TIMEOUTS } from './timing.js'

/** Returns how long an epoch and its acks may take to travel. */
export function ackTimeoutMs(context: EffectContext): number {
  return ACK_TIMEOUT_MS + context.scaledDelayMs(PACE.ackMs)
}

/** Limit on distinct views per epoch. There are only a few while a change spreads. */
const VIEWS_MAX = 8

/** The members that acknowledged with the same view. */
interface Group {
  readonly view: Digest | undefined
  readonly members: Set<Uid>
  unsent: Uid[]
}

export interface AckLinks {
  /** Returns the peers that receive the epoch from this node, and so send their acks here. */
  children(): readonly Uid[]
  /**
   * Returns a peer that has all of this node's state: its parent in the gossip tree, or else one that is not
   * in `avoided`.
   */
  towardsRoot(avoided: ReadonlySet<Uid>): Uid | undefined
}

export class EpochAcks {
  private epoch: Epoch = NO_EPOCH
  private groups: Group[] = []
  /** Incremented for each new ack of this node's own epoch. The rules do not act on acks that it only forwards. */
  version = 0
  /**
   * The parent in the tree: the neighbour that first delivered the epoch, or a replacement if that link was
   * lost.
   */
  private upstream: Uid | undefined
  /** The children in the tree: neighbours that send their acks here. */
  private readonly downstream = new Set<Uid>()
  private hasRerouted = false
  private hasResent = false
  private epochSeenMs = 0
  private sentMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly context: EffectContext,
    private readonly links: AckLinks,
  ) {}

  /**
   * Whether the member acknowledged the epoch, in one of `views` if given. An ack without a view matches any.
   */
  has(uid: Uid, epoch: Epoch, views?: readonly Digest[]): boolean {
    if (compareEpochs(epoch, this.epoch) !== 0) return false
    return this.groups.some(({ members, view }) => members.has(uid) && isOneOf(view, views))
  }

  /** The members whose acks this node has collected. */
  all(): readonly Uid[] {
    return this.groups.flatMap(({ members }) => [...members])
  }

  /**
   * Starts collecting for a new epoch, delivered by `from`. With `addsOwnAck`, this node acknowledges over
   * the tree.
   */
  begin(epoch: Epoch, from: Uid | undefined, addsOwnAck: boolean): void {
    const { self, nowMs } = this.context
    this.epoch = epoch
    this.groups = []
    this.downstream.clear()
    this.upstream = from
    this.hasRerouted = this.hasResent = false
    this.epochSeenMs = nowMs
    this.sentMs = Number.NEGATIVE_INFINITY
    if (addsOwnAck && epoch.leader !== self) this.add([self], this.context.voters.view())
  }

  receive(from: Uid, { number, leader, members, view }: Extract<Message, { type: 'report' }>): void {
    // Acks of an older epoch are useless, and a child cannot know a newer epoch before its parent.
    if (compareEpochs({ number, leader }, this.epoch) !== 0) return
    this.downstream.add(from)
    // Acks arrive twice only after a node has replaced its upstream, which may have closed a cycle. The gossip
    // tree has none, so this node switches to it too.
    const isRepeated = members.some((uid) => this.has(uid, this.epoch))
    this.add(members, view)
    if (isRepeated && !this.hasRerouted) this.reroute()
  }

  /** Sends the acks again if the leader's announcement is late. This costs one message per member. */
  resendIfLate(): void {
    if (this.hasResent || this.context.nowMs < this.epochSeenMs + ackTimeoutMs(this.context)) return
    this.hasResent = true
    this.reroute()
  }

  /**
   * After `resendIfLate`, true once the tree has failed twice. Gossip is the last resort: on an overloaded
   * host it makes things worse.
   */
  get isOverdue(): boolean {
    return this.context.nowMs >= this.overdueMs()
  }

  /**
   * Handles a failed send or a closed link. `isAwaited` says whether the leader may still need acks of the
   * epoch.
   */
  lost(peer: Uid, isAwaited: (epoch: Epoch) => boolean): void {
    if (peer !== this.upstream) return
    this.upstream = undefined
    if (isAwaited(this.epoch)) this.reroute()
  }

  /** Sends all acks again through another peer, because the last one may not have forwarded them. */
  private reroute(): void {
    this.upstream = undefined
    this.hasRerouted = true
    for (const group of this.groups) group.unsent = [...group.members]
  }

  /** Forwards the collected acks to the parent, subject to a rate limit. */
  flush(): void {
    const { self, nowMs } = this.context
    if (!this.hasUnsent || this.epoch.leader === self || nowMs < this.dueMs()) return
    this.upstream ??= this.links.towardsRoot(this.downstream)
    if (this.upstream === undefined) return
    const { number, leader } = this.epoch
    for (const group of this.groups) {
      if (group.unsent.length === 0) continue
      const { unsent: members, view } = group
      this.context.send(this.upstream, { type: 'report', number, leader, members, ...(view && { view }) })
      group.unsent = []
    }
    this.sentMs = this.context.nowMs
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.context
    const waits = this.hasUnsent && this.epoch.leader !== this.context.self
    return nextAfter(
      nowMs,
      waits ? this.dueMs() : undefined,
      this.context.isLarge ? undefined : this.overdueMs(),
    )
  }

  private get hasUnsent(): boolean {
    return this.groups.some(({ unsent }) => unsent.length > 0)
  }

  private add(uids: readonly Uid[], view: Digest | undefined): void {
    let group = this.groups.find((g) => (g.view && view ? sameView(g.view, view) : g.view === view))
    if (group === undefined) {
      // Dropping these is safe: differing views lead to a new epoch, which they acknowledge again.
      if (this.groups.length === VIEWS_MAX) return
      group = { view, members: new Set(), unsent: [] }
      this.groups.push(group)
    }
    for (const uid of uids) {
      if (group.members.has(uid) || this.context.state.currentMember(uid) === undefined) continue
      group.members.add(uid)
      group.unsent.push(uid)
      if (this.epoch.leader === this.context.self) this.version++
    }
  }

  private dueMs(): number {
    // Wait briefly for the children, so that one message carries the acks of the whole subtree.
    const hasSentNothing = this.sentMs === Number.NEGATIVE_INFINITY
    if (
      hasSentNothing &&
      this.links.children().some((uid) => uid !== this.upstream && !this.downstream.has(uid))
    )
      return this.epochSeenMs + this.context.scaledDelayMs(PACE.suspicionUpdateMs)
    return (
      this.sentMs + this.context.settings.pushIntervalMinMs + this.context.state.members.size * PACE.pushMs
    )
  }

  /** Returns when to resend the acks or, after that, when to fall back to gossip. */
  overdueMs(): number {
    if (this.epoch === NO_EPOCH) return Number.POSITIVE_INFINITY
    return this.epochSeenMs + ackTimeoutMs(this.context) * (this.hasResent ? GOSSIP_AFTER_TIMEOUTS : 1)
  }
}

/** Whether `view` is among `views`. An undefined argument matches anything. */
export function isOneOf(view: Digest | undefined, views: readonly Digest[] | undefined): boolean {
  return view === undefined || views === undefined || views.some((other) => sameView(view, other))
}
