/**
 * The keys that a hub has yet to send to all members. A hub is a member that already has lanes to all others:
 * the coordinator. An isolated update is sent at once.
 */
import type { Uid } from '../../base/address.js'

/** Bounds the hub's load, however often members write. Updates that arrive meanwhile share a batch. */
const MESSAGES_PER_SECOND_MAX = 2000
/** How long a key counts as recently sent. */
const RECENT_MS = 60_000
/**
 * A batch repeats the recent keys to at most this many members, so that new keys do not wait long behind it.
 */
const NEW_MEMBERS_PER_BATCH = 32

export interface Broadcast {
  readonly keys: readonly string[]
  readonly to: readonly Uid[]
}

export class BroadcastQueue {
  readonly #keys = new Set<string>()
  readonly #sentAtMs = new Map<string, number>()
  #members: readonly Uid[] = []
  /** The members that have yet to get the recent keys. */
  #newMembers: Uid[] = []
  #rateLimitedUntilMs = Number.NEGATIVE_INFINITY
  #wantedAtMs: number | undefined

  add(key: string, earliestMs: number): void {
    this.#keys.add(key)
    this.#wantedAtMs ??= earliestMs
  }

  /**
   * A member that the hub sees only now may have compared with its neighbours before they got a broadcast.
   */
  setMembers(members: readonly Uid[], nowMs: number): void {
    const before = this.#members
    this.#members = members
    if (this.#recentKeys(nowMs).length === 0) return
    const [known, present] = [new Set(before), new Set(members)]
    this.#newMembers = [
      ...this.#newMembers.filter((uid) => present.has(uid)),
      ...members.filter((uid) => !known.has(uid)),
    ]
    if (this.#newMembers.length > 0) this.#wantedAtMs ??= nowMs
  }

  nextDeadline(): number | undefined {
    return this.#wantedAtMs === undefined ? undefined : Math.max(this.#wantedAtMs, this.#rateLimitedUntilMs)
  }

  /** Sends the next batch, if it is due. `send` returns the number of messages that it has sent. */
  flush(nowMs: number, send: (broadcast: Broadcast) => number): void {
    if (nowMs < (this.nextDeadline() ?? Number.POSITIVE_INFINITY)) return
    const catchingUp = this.#newMembers.splice(0, NEW_MEMBERS_PER_BATCH)
    const repeated = catchingUp.length === 0 ? 0 : send({ keys: this.#recentKeys(nowMs), to: catchingUp })
    const messages = repeated + send({ keys: [...this.#keys], to: this.#members })
    for (const key of this.#keys) this.#sentAtMs.set(key, nowMs)
    this.#keys.clear()
    this.#rateLimitedUntilMs = nowMs + Math.ceil((1000 * messages) / MESSAGES_PER_SECOND_MAX)
    this.#wantedAtMs = this.#newMembers.length > 0 ? nowMs : undefined
  }

  #recentKeys(nowMs: number): readonly string[] {
    for (const [key, atMs] of this.#sentAtMs) if (nowMs >= atMs + RECENT_MS) this.#sentAtMs.delete(key)
    return [...this.#sentAtMs.keys()]
  }
}
