/** Implements `cluster.watch`, which reports the termination of another node. */
import type { Uid, UniqueAddress } from '../base/address.js'
import { Deferred } from '../base/time/deferred.js'
import type { Input } from '../membership/model/machine-io.js'
import type { TerminationCause } from '../membership/model/model.js'

export interface WatchOptions {
  /**
   * Ends the watch as `failed` once the node has been unreachable for this long (1 s to 1 h). If a quorum
   * cannot reach the node either, it is quarantined and must restart to return. By default, only a graceful
   * exit or a removal ends the watch.
   */
  readonly failAfterMs?: number | undefined
}

export interface Termination {
  readonly node: UniqueAddress
  readonly cause: TerminationCause
}

export interface DeathWatchHandle {
  /** Resolves when the node terminates. Resolves with undefined after `unwatch`, or if this node closes. */
  readonly terminated: Promise<Termination | undefined>
  unwatch(): void
}

interface Watcher {
  readonly failAfterMs: number | undefined
  readonly end: Deferred<Termination | undefined>
}

/** Combines all watchers of a node into one watch in the core. The smallest `failAfterMs` applies. */
export class DeathWatches {
  readonly #watchers = new Map<Uid, Set<Watcher>>()
  readonly #nodes = new Map<Uid, UniqueAddress>()

  constructor(private readonly submit: (input: Input) => void) {}

  open({ uid, nodeId, address }: UniqueAddress, failAfterMs: number | undefined): DeathWatchHandle {
    this.#nodes.set(uid, { uid, nodeId, address })
    const watcher: Watcher = { failAfterMs, end: new Deferred() }
    const watchers = this.#watchers.get(uid) ?? new Set()
    this.#watchers.set(uid, watchers.add(watcher))
    this.#updateCoreWatch(uid)
    return {
      terminated: watcher.end.promise,
      unwatch: () => {
        if (!watchers.delete(watcher)) return
        watcher.end.resolve(undefined)
        this.#updateCoreWatch(uid)
      },
    }
  }

  fired(node: UniqueAddress, cause: TerminationCause): void {
    this.#resolveWatchers(node.uid, { node, cause })
  }

  /**
   * Restores the watches after a rejoin. Fires those of nodes that are no longer members, and returns them.
   */
  restoreAfterRejoin(members: readonly UniqueAddress[]): readonly UniqueAddress[] {
    const current = new Set(members.map(({ uid }) => uid))
    const ended = [...this.#nodes.values()].filter(({ uid }) => !current.has(uid))
    for (const node of ended) this.fired(node, 'downed')
    for (const uid of this.#watchers.keys()) this.#updateCoreWatch(uid)
    return ended
  }

  close(): void {
    for (const uid of [...this.#watchers.keys()]) this.#resolveWatchers(uid, undefined)
  }

  #resolveWatchers(uid: Uid, termination: Termination | undefined): void {
    const watchers = this.#watchers.get(uid)
    this.#watchers.delete(uid)
    this.#nodes.delete(uid)
    for (const watcher of watchers ?? []) watcher.end.resolve(termination)
    watchers?.clear()
  }

  #updateCoreWatch(uid: Uid): void {
    const watchers = [...(this.#watchers.get(uid) ?? [])]
    if (watchers.length === 0) {
      this.#watchers.delete(uid)
      this.#nodes.delete(uid)
      this.submit({ type: 'unwatchDeath', uid })
      return
    }
    const timeouts = watchers.flatMap(({ failAfterMs }) => failAfterMs ?? [])
    const failAfterMs = timeouts.length === 0 ? undefined : Math.min(...timeouts)
    this.submit({ type: 'watchDeath', uid, failAfterMs })
  }
}
