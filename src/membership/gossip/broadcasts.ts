/**
 * Small user broadcasts, carried by gossip. The sender keeps its newest broadcasts in its own entry of the
 * replicated state for `broadcastKeepMs`. Each member delivers a broadcast at most once, and publishes
 * `broadcastsMissed` for those that expired before they arrived.
 */

import type { Uid } from '../../base/address.js'
import type { Context } from '../context/context.js'
import { CORE_LIMITS } from '../model/limits.js'
import type { Broadcast, Member } from '../model/model.js'

export class Broadcasts {
  private own: { readonly broadcast: Broadcast; readonly untilMs: number }[] = []
  private sent = 0
  /** For each sender, the number of broadcasts already delivered or missed. */
  private readonly delivered = new Map<Uid, number>()
  private seenVersion = 0

  constructor(private readonly context: Context) {}

  /** Returns the time until another broadcast may be sent, or 0 if one may be sent now. */
  roomInMs(nowMs: number): number {
    const oldest = this.own[0]
    if (this.own.length < CORE_LIMITS.broadcastsMax || oldest === undefined) return 0
    return Math.max(0, oldest.untilMs - nowMs)
  }

  /**
   * Does nothing if the buffer is full. The I/O layer checks `roomInMs` first and reports that to the caller.
   */
  send(name: string, bytes: Uint8Array): void {
    const { nowMs, settings } = this.context
    if (!this.context.isMember || this.roomInMs(nowMs) > 0) return
    this.own = this.own.filter(({ untilMs }) => untilMs > nowMs)
    this.sent += 1
    const broadcast = { name, bytes: bytes.slice() }
    this.own.push({ broadcast, untilMs: nowMs + settings.broadcastKeepMs })
    this.publishOwn()
  }

  /** Skips the broadcasts that were sent before this node joined. */
  skip(): void {
    this.seenVersion = this.context.state.broadcastsVersion
    for (const { uid, sent } of this.context.state.broadcasts.values()) this.delivered.set(uid, sent)
  }

  /** Expires this node's broadcasts and delivers new ones. `viewOf` returns a member as users see it. */
  evaluate(viewOf: (uid: Uid) => Member | undefined): void {
    const { state, nowMs } = this.context
    if (this.own.length > 0 && this.own.every(({ untilMs }) => untilMs <= nowMs)) {
      this.own = []
      this.publishOwn()
    }
    if (state.broadcastsVersion === this.seenVersion) return
    this.seenVersion = state.broadcastsVersion
    for (const uid of this.delivered.keys())
      if (state.currentMember(uid) === undefined) this.delivered.delete(uid)
    for (const uid of [...state.broadcasts.keys()].sort()) {
      const from = viewOf(uid)
      if (from !== undefined) this.deliver(from)
    }
  }

  nextDeadline(): number | undefined {
    return this.own.at(-1)?.untilMs
  }

  private deliver(from: Member): void {
    const before = this.delivered.get(from.uid) ?? 0
    const entry = this.context.state.broadcasts.get(from.uid)
    if (entry === undefined || entry.sent <= before) return
    this.delivered.set(from.uid, entry.sent)
    const fresh = entry.broadcasts.slice(-(entry.sent - before))
    const count = entry.sent - before - fresh.length
    if (count > 0) this.context.publish({ type: 'broadcastsMissed', from, count })
    // A copy, because the stored bytes share their buffer with other messages.
    for (const { name, bytes } of fresh)
      this.context.publish({ type: 'broadcast', from, name, bytes: Uint8Array.prototype.slice.call(bytes) })
  }

  private publishOwn(): void {
    this.context.state.putBroadcasts(
      this.sent,
      this.own.map(({ broadcast }) => broadcast),
    )
  }
}
