/**
 * The incarnations whose messages this node rejects permanently. Every member quarantines an incarnation that
 * was downed and removed. A node can also quarantine a current member on its own; its row then informs the
 * cluster, including that member.
 */

import type { Uid, UniqueAddress } from '../../base/address.js'
import type { EffectContext } from '../context/context.js'
import type { QuarantineCause, QuarantinedNode } from '../model/model.js'

export class Quarantine {
  private readonly nodes = new Map<Uid, QuarantinedNode>()
  private seenVersion = -1
  private list: readonly QuarantinedNode[] | undefined
  private readonly unpublished: QuarantinedNode[] = []

  constructor(private readonly context: EffectContext) {}

  has(uid: Uid): boolean {
    return this.nodes.has(uid)
  }

  /** Returns the quarantined nodes in uid order; the same array until it changes. */
  all(): readonly QuarantinedNode[] {
    this.list ??= [...this.nodes.values()].sort((a, b) => (a.uid < b.uid ? -1 : 1))
    return this.list
  }

  /** Quarantines an incarnation other than this node. The event is queued for `publish`. */
  add({ uid, nodeId, address }: UniqueAddress, reason: QuarantineCause): void {
    if (uid === this.context.self || this.nodes.has(uid)) return
    const node = { uid, nodeId, address, reason }
    this.nodes.set(uid, node)
    this.list = undefined
    this.context.emit({ type: 'quarantine', uid, reason })
    this.unpublished.push(node)
  }

  /**
   * Publishes the queued events. Call it after the view is refreshed, so that a removal precedes its
   * quarantine.
   */
  publish(): void {
    if (this.unpublished.length === 0) return
    for (const node of this.unpublished.splice(0)) this.context.publish({ type: 'quarantined', node })
  }

  /**
   * Quarantines members removed after downing, and drops pruned ones, which the tombstone watermark keeps out
   * from then on.
   */
  evaluate(): void {
    const { state } = this.context
    if (state.membersVersion === this.seenVersion) return
    this.seenVersion = state.membersVersion
    for (const entry of state.tombstones()) if (entry.cause === 'downed') this.add(entry, 'removedAfterDown')
    for (const uid of this.nodes.keys()) {
      if (!state.isForgotten(uid)) continue
      this.nodes.delete(uid)
      this.list = undefined
    }
  }
}
