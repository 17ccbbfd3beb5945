/** Counts false positives: members that were reported unreachable and recovered, also after a partition. */
import type { Uid } from '../../base/address.js'
import type { ClusterEvent } from '../../membership/model/model.js'

export class FalsePositiveCounter {
  mistakes = 0
  mistakenMs = 0
  /** The observation time, summed over all other members. */
  memberMs = 0
  readonly #unreachable = new Map<Uid, number>()
  #countedAtMs: number | undefined

  /** Adds the time since the previous call, for `others` members. */
  count(others: number, nowMs: number): void {
    this.memberMs += others * (nowMs - (this.#countedAtMs ?? nowMs))
    this.#countedAtMs = nowMs
  }

  note(event: ClusterEvent, nowMs: number): void {
    if (event.type === 'unreachable') {
      for (const { uid } of event.members) this.#unreachable.set(uid, nowMs)
    } else if (event.type === 'reachable') {
      for (const { uid } of event.members) this.#end(uid, nowMs)
    } else if (event.type === 'memberRemoved') {
      this.#unreachable.delete(event.member.uid)
    }
  }

  #end(uid: Uid, nowMs: number): void {
    const sinceMs = this.#unreachable.get(uid)
    if (sinceMs === undefined) return
    this.#unreachable.delete(uid)
    this.mistakes += 1
    this.mistakenMs += nowMs - sinceMs
  }
}
