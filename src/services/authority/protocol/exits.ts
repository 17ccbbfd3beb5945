/**
 * The holders whose process has announced its exit (R8), unless another holder has just failed (R9). Every member
 * keeps them, because any may become the coordinator. Rule numbers refer to docs/internals/rules.md.
 */
import type { Uid } from '../../../base/address.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import type { Member } from '../../../membership/model/model.js'
import { type AuthorityRecord, holderUidsOf } from './record.js'

/** R8: the time for a process to end after its announcement. Its other threads run until then. */
const EXIT_MS = 100

/** R9: for so many lease times after a failed holder was dropped, its work may be what ends the next one. */
const GUARD_LEASES = 3

export class Exits {
  #record: AuthorityRecord | undefined
  #guardedUntilMs = Number.NEGATIVE_INFINITY
  readonly #endsAtMs = new Map<Uid, number>()

  /** `record` is the last one that this member has accepted. */
  note(record: AuthorityRecord | undefined, members: readonly Member[], nowMs: number): void {
    const before = this.#record
    this.#record = record
    if (record === undefined || before === undefined || record === before) return
    const holders = holderUidsOf(record)
    for (const uid of holderUidsOf(before))
      if (!holders.has(uid) && !isLeaving(memberByUid(members, uid)))
        this.#guardedUntilMs = nowMs + GUARD_LEASES * record.leaseMs
    for (const uid of this.#endsAtMs.keys()) if (!memberByUid(members, uid)) this.#endsAtMs.delete(uid)
  }

  announced(uid: Uid, nowMs: number): void {
    if (nowMs >= this.#guardedUntilMs && !this.#endsAtMs.has(uid)) this.#endsAtMs.set(uid, nowMs + EXIT_MS)
  }

  /** When the holder's process has ended. It is infinite if no announcement counts. */
  endsAtMs(uid: Uid): number {
    return this.#endsAtMs.get(uid) ?? Number.POSITIVE_INFINITY
  }
}

function isLeaving(member: Member | undefined): boolean {
  return member?.reachability === 'reachable' && (member.status === 'leaving' || member.status === 'exiting')
}
