/**
 * How the leader hears who knows its epoch in a large cluster. By gossip each of N members would tell N others at every cut. Here each passes its
 * report on to the neighbour from which it heard of the cut, with those that reach it meanwhile: these neighbours are a tree whose root is the
 * leader. The leader then says once to everybody that all have reported. Where that word does not come in time, the tree is broken or somebody is
 * missing, and members report by gossip as well.
 *
 * Unlike gossip a report does not bring along what its members know: it carries the digest of their view, and those whose views differ are
 * reported apart.
 */

import { type Env, nextAfter } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { Digest, Message } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import { sameView } from '../quorum/voting-members.js'
import { compareEpochs, type Epoch, NO_EPOCH } from '../state/high-water-marks.js'

/** Before gossip is used as well, besides what the cluster's size adds. */
const WORD_WAIT_MS = 1000

/** How long the word of an epoch, and the reports of it, may take. */
export function reportWaitMs(env: Env): number {
  return WORD_WAIT_MS + env.pauseMs(PACE.reportMs)
}

/** While a change spreads there are two views about, or a few. Members of 9bb8f11 and older tell none. */
const VIEWS_MAX = 8

/** Members that have reported in one view. */
interface Group {
  readonly view: Digest | undefined
  readonly members: Set<Uid>
  unsent: Uid[]
}

export class Reports {
  private readonly env: Env
  private epoch: Epoch = NO_EPOCH
  private groups: Group[] = []
  /** Rises with each report. */
  version = 0
  /** The neighbour that told this node of the epoch, first; another one once that is gone. */
  private upstream: Uid | undefined
  /** Neighbours that report here. */
  private readonly downstream = new Set<Uid>()
  private sinceMs = 0
  private sentMs = Number.NEGATIVE_INFINITY

  /** `neighbours`: members that this node is linked to. */
  constructor(
    env: Env,
    private readonly neighbours: () => readonly Uid[],
  ) {
    this.env = env
  }

  /** Whether it is known to have reported the epoch, in one of these views if there are any. Whoever tells no view counts as well. */
  has(uid: Uid, epoch: Epoch, views?: readonly Digest[]): boolean {
    if (compareEpochs(epoch, this.epoch) !== 0) return false
    return this.groups.some(({ members, view }) => members.has(uid) && isOneOf(view, views))
  }

  /** This node knows a newer epoch; by whom, if by somebody else. `speaks`: it reports it this way. */
  begin(epoch: Epoch, from: Uid | undefined, speaks: boolean): void {
    const { self, nowMs } = this.env
    this.epoch = epoch
    this.groups = []
    this.downstream.clear()
    this.upstream = from
    this.sinceMs = nowMs
    this.sentMs = Number.NEGATIVE_INFINITY
    if (speaks && epoch.leader !== self) this.add([self], this.env.agreement.view())
  }

  receive(from: Uid, { number, leader, members, view }: Extract<Message, { type: 'report' }>): void {
    // Of an older epoch it is of no use any more; a newer one was heard of here first.
    if (compareEpochs({ number, leader }, this.epoch) !== 0) return
    this.downstream.add(from)
    this.add(members, view)
  }

  /** True from when this node should have heard that all have reported. */
  get isOverdue(): boolean {
    return this.env.nowMs >= this.overdueMs()
  }

  /** A neighbour did not take what it was sent, or its link is gone. `isAwaited`: the leader may still lack reports of this epoch. */
  lost(peer: Uid, isAwaited: (epoch: Epoch) => boolean): void {
    if (peer !== this.upstream) return
    this.upstream = undefined
    if (!isAwaited(this.epoch)) return
    // What it was sent last may not have gone on.
    for (const group of this.groups) group.unsent = [...group.members]
  }

  /** Passes on what has gathered. */
  flush(): void {
    const { self, nowMs } = this.env
    if (!this.hasUnsent || this.epoch.leader === self || nowMs < this.dueMs()) return
    this.upstream ??= this.neighbours().find((uid) => !this.downstream.has(uid))
    if (this.upstream === undefined) return
    const { number, leader } = this.epoch
    for (const group of this.groups) {
      if (group.unsent.length === 0) continue
      const { unsent: members, view } = group
      this.env.send(this.upstream, { type: 'report', number, leader, members, ...(view && { view }) })
      group.unsent = []
    }
    this.sentMs = this.env.nowMs
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.env
    const waits = this.hasUnsent && this.epoch.leader !== this.env.self
    return nextAfter(nowMs, waits ? this.dueMs() : undefined, this.overdueMs())
  }

  private get hasUnsent(): boolean {
    return this.groups.some(({ unsent }) => unsent.length > 0)
  }

  private add(uids: readonly Uid[], view: Digest | undefined): void {
    let group = this.groups.find((g) => (g.view && view ? sameView(g.view, view) : g.view === view))
    if (group === undefined) {
      // Those that are left out are heard again at the next cut, which differing views lead to.
      if (this.groups.length === VIEWS_MAX) return
      group = { view, members: new Set(), unsent: [] }
      this.groups.push(group)
    }
    for (const uid of uids) {
      if (group.members.has(uid) || this.env.state.living(uid) === undefined) continue
      group.members.add(uid)
      group.unsent.push(uid)
      this.version++
    }
  }

  private dueMs(): number {
    return this.sentMs + this.env.settings.pushIntervalMinMs + this.env.state.members.size * PACE.pushMs
  }

  private overdueMs(): number {
    return this.epoch === NO_EPOCH ? Number.POSITIVE_INFINITY : this.sinceMs + reportWaitMs(this.env)
  }
}

/** A report without a view counts in any. */
export function isOneOf(view: Digest | undefined, views: readonly Digest[] | undefined): boolean {
  return view === undefined || views === undefined || views.some((other) => sameView(view, other))
}
