/**
 * Small user broadcasts, carried by gossip. The sender keeps its newest broadcasts in its own entry of the
 * replicated state for `broadcastKeepMs`. Each member delivers a broadcast at most once, and publishes
 * `broadcastsMissed` for those that expired before they arrived.
 */

import type { Env } from '../context/context.js'
import type { Uid } from '../model/address.js'
import { CORE_LIMITS } from '../model/limits.js'
import type { Broadcast, Member } from '../model/model.js'

export class Broadcasts {
  private readonly env: Env
  private own: { readonly broadcast: Broadcast; readonly untilMs: number }[] = []
  private sent = 0
  /** For each sender, the number of broadcasts already delivered or missed. */
  private readonly taken = new Map<Uid, number>()
  private seenVersion = 0

  constructor(env: Env) {
    this.env = env
  }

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
    const { nowMs, settings } = this.env
    if (!this.env.isMember || this.roomInMs(nowMs) > 0) return
    this.own = this.own.filter(({ untilMs }) => untilMs > nowMs)
    this.sent += 1
    const broadcast = { name, bytes: bytes.slice() }
    this.own.push({ broadcast, untilMs: nowMs + settings.broadcastKeepMs })
    this.publishOwn()
  }

  /** Skips the broadcasts that were sent before this node joined. */
  skip(): void {
    this.seenVersion = this.env.state.broadcastsVersion
    for (const { uid, sent } of this.env.state.broadcasts.values()) this.taken.set(uid, sent)
  }

  /** Expires this node's broadcasts and delivers new ones. `viewOf` returns a member as users see it. */
  settle(viewOf: (uid: Uid) => Member | undefined): void {
    const { state, nowMs } = this.env
    if (this.own.length > 0 && this.own.every(({ untilMs }) => untilMs <= nowMs)) {
      this.own = []
      this.publishOwn()
    }
    if (state.broadcastsVersion === this.seenVersion) return
    this.seenVersion = state.broadcastsVersion
    for (const uid of this.taken.keys()) if (state.living(uid) === undefined) this.taken.delete(uid)
    for (const uid of [...state.broadcasts.keys()].sort()) {
      const from = viewOf(uid)
      if (from !== undefined) this.take(from)
    }
  }

  nextDeadline(): number | undefined {
    return this.own.at(-1)?.untilMs
  }

  private take(from: Member): void {
    const before = this.taken.get(from.uid) ?? 0
    const entry = this.env.state.broadcasts.get(from.uid)
    if (entry === undefined || entry.sent <= before) return
    this.taken.set(from.uid, entry.sent)
    const fresh = entry.broadcasts.slice(-(entry.sent - before))
    const count = entry.sent - before - fresh.length
    if (count > 0) this.env.publish({ type: 'broadcastsMissed', from, count })
    for (const { name, bytes } of fresh) this.env.publish({ type: 'broadcast', from, name, bytes })
  }

  private publishOwn(): void {
    this.env.state.putBroadcasts(
      this.sent,
      this.own.map(({ broadcast }) => broadcast),
    )
  }
}
