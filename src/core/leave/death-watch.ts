/**
 * Hearing of another node's end. A watch fires when the watched node says goodbye to its watchers, or is removed. With
 * `failAfterMs` it fires too when the node has been unreachable for so long: then it is declared failed *to this watcher*, which
 * quarantines it. Nobody is quarantined for being unreachable alone.
 */

import { type Env, earliest } from '../context/context.js'
import type { Uid, UniqueAddress } from '../model/address.js'
import type { Notice, TerminationCause } from '../model/model.js'

interface Watch {
  readonly node: UniqueAddress
  /** Undefined: only its removal counts. */
  readonly failAfterMs: number | undefined
  unreachableSinceMs: number | undefined
}

export interface DeathWatchHooks {
  tell(node: UniqueAddress, notice: Notice): void
  /** The watched node has failed: it is to be quarantined. */
  failed(node: UniqueAddress): void
}

export class DeathWatch {
  private readonly env: Env
  private readonly hooks: DeathWatchHooks
  private readonly watches = new Map<Uid, Watch>()
  /** Members that want to hear of this node's end. */
  private readonly watchers = new Set<Uid>()

  constructor(env: Env, hooks: DeathWatchHooks) {
    this.env = env
    this.hooks = hooks
  }

  /** Watching again replaces the terms. An incarnation that has been removed is terminated at once. */
  watch(uid: Uid, failAfterMs: number | undefined): void {
    const entry = this.env.state.members.get(uid)
    if (entry === undefined || uid === this.env.self) return
    const { nodeId, address } = entry
    const node = { uid, nodeId, address }
    const known = this.watches.get(uid)
    this.watches.set(uid, { node, failAfterMs, unreachableSinceMs: known?.unreachableSinceMs })
    if (known === undefined && entry.status !== 'removed') this.hooks.tell(node, 'watch')
  }

  unwatch(uid: Uid): void {
    const watch = this.watches.get(uid)
    if (watch === undefined) return
    this.watches.delete(uid)
    if (this.env.state.living(uid) !== undefined) this.hooks.tell(watch.node, 'unwatch')
  }

  hear(from: Uid, notice: 'watch' | 'unwatch' | 'ended'): void {
    if (notice === 'watch') this.watchers.add(from)
    else if (notice === 'unwatch') this.watchers.delete(from)
    else this.fire(from, 'ended')
  }

  /** This node ends in an orderly way: whoever watches it need not wait for its removal. */
  sayGoodbye(): void {
    for (const uid of [...this.watchers].sort()) {
      const entry = this.env.state.living(uid)
      if (entry !== undefined) this.hooks.tell(entry, 'ended')
    }
    this.watchers.clear()
  }

  /** Declares failed whoever has been unreachable for as long as its watch allows. */
  time(): void {
    const { nowMs } = this.env
    for (const watch of [...this.watches.values()]) {
      if (!this.env.isUnreachable(watch.node.uid)) watch.unreachableSinceMs = undefined
      else watch.unreachableSinceMs ??= nowMs
      const { node, failAfterMs, unreachableSinceMs } = watch
      if (failAfterMs === undefined || unreachableSinceMs === undefined) continue
      if (nowMs < unreachableSinceMs + failAfterMs) continue
      this.fire(node.uid, 'failed')
      this.hooks.failed(node)
    }
  }

  /** Fires for whoever has been removed: after the event of its removal. */
  settle(): void {
    for (const uid of this.watchers) if (this.env.state.living(uid) === undefined) this.watchers.delete(uid)
    for (const uid of [...this.watches.keys()]) {
      const entry = this.env.state.members.get(uid)
      if (entry === undefined) this.fire(uid, 'downed')
      else if (entry.cause !== 'none') this.fire(uid, entry.cause)
    }
  }

  /** Time that was not ours is not time that the others were unreachable. */
  excuse(gapMs: number): void {
    for (const watch of this.watches.values()) {
      if (watch.unreachableSinceMs === undefined) continue
      watch.unreachableSinceMs = Math.min(this.env.nowMs, watch.unreachableSinceMs + gapMs)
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
    this.env.publish({ type: 'terminated', node: watch.node, cause })
  }
}
