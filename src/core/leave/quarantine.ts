/**
 * Incarnations that this node never listens to again, and why. One that was removed as down is quarantined by everybody. One
 * that is still a member is quarantined by this node alone: its row says so, which tells the others and the quarantined node.
 */

import type { Env } from '../context/context.js'
import type { Uid, UniqueAddress } from '../model/address.js'
import type { QuarantineCause, QuarantinedNode } from '../model/model.js'

export class Quarantine {
  private readonly env: Env
  private readonly nodes = new Map<Uid, QuarantinedNode>()
  private seenVersion = -1
  private list: readonly QuarantinedNode[] | undefined
  private readonly untold: QuarantinedNode[] = []

  constructor(env: Env) {
    this.env = env
  }

  has(uid: Uid): boolean {
    return this.nodes.has(uid)
  }

  causeOf(uid: Uid): QuarantineCause | undefined {
    return this.nodes.get(uid)?.reason
  }

  /** Ordered by uid; the same array until one changes. */
  all(): readonly QuarantinedNode[] {
    this.list ??= [...this.nodes.values()].sort((a, b) => (a.uid < b.uid ? -1 : 1))
    return this.list
  }

  /** For good, for this incarnation. Never this node itself. */
  add({ uid, nodeId, address }: UniqueAddress, reason: QuarantineCause): void {
    if (uid === this.env.self || this.nodes.has(uid)) return
    const node = { uid, nodeId, address, reason }
    this.nodes.set(uid, node)
    this.list = undefined
    this.env.emit({ type: 'quarantine', uid, reason })
    this.untold.push(node)
  }

  /** After what led to it: a removal is told before its consequence. */
  tell(): void {
    if (this.untold.length === 0) return
    for (const node of this.untold.splice(0)) this.env.publish({ type: 'quarantined', node })
  }

  /** Follows removals, and lets go what is forgotten: from then on the floor keeps it out. */
  settle(): void {
    const { state } = this.env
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
