/**
 * Death watch: publishes `terminated` when a watched member announces its exit or is removed. With
 * `failAfterMs`, a watch also fires after the member has been unreachable for that long, and this node then
 * asks for it to be downed (`down-requests.ts`). Without that option, unreachability alone never fires a watch.
 */

import type { Uid, UniqueAddress } from '../../base/address.js'
import { type EffectContext, earliest } from '../context/context.js'
import type { Notice, TerminationCause } from '../model/model.js'

interface Watch {
  readonly node: UniqueAddress
  /** If undefined, unreachability does not fire the watch. */
  readonly failAfterMs: number | undefined
  unreachableSinceMs: number | undefined
}

export interface DeathWatchHooks {
  send(node: UniqueAddress, notice: Notice): void
  /** Called when a watch times out. */
  failed(node: UniqueAddress, failAfterMs: number): void
}

export class DeathWatch {
  private readonly watches = new Map<Uid, Watch>()
  /** The members that watch this node. */
  private readonly watchers = new Set<Uid>()

  constructor(
    private readonly context: EffectContext,
    private readonly hooks: DeathWatchHooks,
  ) {}

  /**
   * Starts a watch, or replaces its `failAfterMs`. A watch on a removed incarnation fires in the same step.
   */
  watch(uid: Uid, failAfterMs: number | undefined): void {
    const entry = this.context.state.members.get(uid)
    if (entry === undefined || uid === this.context.self) return
    const { nodeId, address } = entry
    const node = { uid, nodeId, address }
    const known = this.watches.get(uid)
    this.watches.set(uid, { node, failAfterMs, unreachableSinceMs: known?.unreachableSinceMs })
    if (known === undefined && entry.status !== 'removed') this.hooks.send(node, 'watch')
  }

  unwatch(uid: Uid): void {
    const watch = this.watches.get(uid)
    if (watch === undefined) return
    this.watches.delete(uid)
    if (this.context.state.currentMember(uid) !== undefined) this.hooks.send(watch.node, 'unwatch')
  }

  receive(from: Uid, notice: 'watch' | 'unwatch' | 'ended'): void {
    if (notice === 'watch') this.watchers.add(from)
    else if (notice === 'unwatch') this.watchers.delete(from)
    else this.fire(from, 'ended')
  }

  /** Notifies the watchers of this node's graceful exit, so that they need not wait for its removal. */
  announceExit(): void {
    for (const uid of [...this.watchers].sort()) {
      const entry = this.context.state.currentMember(uid)
      if (entry !== undefined) this.hooks.send(entry, 'ended')
    }
    this.watchers.clear()
  }

  /** Fires the watches whose member has been unreachable for `failAfterMs`. */
  checkTimeouts(): void {
    const { nowMs } = this.context
    for (const watch of [...this.watches.values()]) {
      if (!this.context.isUnreachable(watch.node.uid)) watch.unreachableSinceMs = undefined
      else watch.unreachableSinceMs ??= nowMs
      const { node, failAfterMs, unreachableSinceMs } = watch
      if (failAfterMs === undefined || unreachableSinceMs === undefined) continue
      if (nowMs < unreachableSinceMs + failAfterMs) continue
      this.fire(node.uid, 'failed')
      this.hooks.failed(node, failAfterMs)
    }
  }

  /** Fires the watches of removed members. Call it after `memberRemoved` is published. */
  evaluate(): void {
    for (const uid of this.watchers)
      if (this.context.state.currentMember(uid) === undefined) this.watchers.delete(uid)
    for (const uid of [...this.watches.keys()]) {
      const entry = this.context.state.members.get(uid)
      if (entry === undefined) this.fire(uid, 'downed')
      else if (entry.cause !== 'none') this.fire(uid, entry.cause)
    }
  }

  /** Excludes a local pause from the time that members have been unreachable. */
  discountPause(gapMs: number): void {
    for (const watch of this.watches.values()) {
      if (watch.unreachableSinceMs === undefined) continue
      watch.unreachableSinceMs = Math.min(this.context.nowMs, watch.unreachableSinceMs + gapMs)
    }
  }

  nextDeadline(): number | undefined {
    let deadline: number | undefined
    for (const { failAfterMs, unreachableSinceMs } of this.watches.values()) {
      if (failAfterMs === undefined || unreachableSinceMs === undefined) continue
      deadline = earliest(deadline, unreachableSinceMs + failAfterMs)
    }
    return deadline
  }

  private fire(uid: Uid, cause: TerminationCause): void {
    const watch = this.watches.get(uid)
    if (watch === undefined) return
    this.watches.delete(uid)
    this.context.publish({ type: 'terminated', node: watch.node, cause })
  }
}
