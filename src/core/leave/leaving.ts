/**
 * Ends this node's membership: confirms its exit and decides when it terminates. Also closes the links to
 * other members that have left.
 */

import { type Env, earliest } from '../context/context.js'
import type { Links } from '../gossip/gossip-links.js'
import type { Uid } from '../model/address.js'
import type { TerminationReason } from '../model/model.js'

/** How long an exiting node waits to see its own removal before it terminates anyway. */
const EXIT_WAIT_MS = 5000

/** How long the link to a member that has left stays open, so that it learns of its removal. */
const FAREWELL_MS = 2000

export class Departure {
  private readonly env: Env
  private readonly links: Links
  private readonly farewells = new Map<Uid, number>()
  private seenVersion = -1
  private exitingSinceMs: number | undefined
  /** This node has nothing left to finish. */
  private ready: boolean

  constructor(env: Env, links: Links) {
    this.env = env
    this.links = links
    this.ready = env.settings.holdExit !== true
  }

  /** Called when the I/O layer has finished its work before the exit. */
  finish(): void {
    this.ready = true
  }

  /**
   * Confirms the exit once this node is exiting and ready, which lets the leader remove it. Returns true the
   * first time.
   */
  confirmExit(): boolean {
    const own = this.env.state.ownPresence
    if (!this.ready || this.env.selfEntry?.status !== 'exiting') return false
    if (own.exitConfirmed) return false
    this.env.state.putPresence({ ...own, exitConfirmed: true })
    this.exitingSinceMs = this.env.nowMs
    return true
  }

  /**
   * If this node is down, confirms that it has stopped, so that others no longer count it. The confirmation
   * is gossiped with all its state, because a quorum without it must know what it acknowledged.
   */
  sayLastWord(): void {
    const { state, selfEntry } = this.env
    if (selfEntry?.status !== 'down') return
    state.putPresence({ ...state.ownPresence, exitConfirmed: true })
  }

  /** Closes the links to members that have left, after `LINK_LINGER_MS`. */
  bidFarewell(): void {
    const { env } = this
    const version = env.state.membersVersion + this.links.version
    if (version !== this.seenVersion) {
      this.seenVersion = version
      for (const { uid, cause } of env.state.tombstones()) {
        if (cause === 'left' && this.links.peer(uid) !== undefined && !this.farewells.has(uid))
          this.farewells.set(uid, env.nowMs + FAREWELL_MS)
      }
    }
    for (const [uid, at] of this.farewells) {
      if (env.nowMs < at) continue
      this.farewells.delete(uid)
      const peer = this.links.peer(uid)
      if (peer !== undefined) env.calls.letGo(peer.address)
    }
  }

  /**
   * Returns why this node must terminate, if it is down, is removed, or has timed out waiting for its
   * removal.
   */
  ending(): { readonly reason: TerminationReason; readonly detail: string } | undefined {
    const entry = this.env.selfEntry
    if (entry === undefined) return undefined
    if (entry.status === 'down' || entry.cause === 'downed')
      return { reason: 'downed', detail: `marked down (${entry.downReason})` }
    if (entry.status === 'removed') return { reason: 'left', detail: 'left the cluster gracefully' }
    const waitedOut =
      this.exitingSinceMs !== undefined && this.env.nowMs >= this.exitingSinceMs + EXIT_WAIT_MS
    return waitedOut
      ? { reason: 'left', detail: 'left, but timed out waiting to see its own removal' }
      : undefined
  }

  nextDeadline(): number | undefined {
    const exit = this.exitingSinceMs === undefined ? undefined : this.exitingSinceMs + EXIT_WAIT_MS
    return earliest(exit, ...this.farewells.values())
  }
}
