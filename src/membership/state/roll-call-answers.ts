/**
 * The roll call answers of a large cluster, as one bitmap per roll call (rule D5 in
 * `docs/internals/membership-protocol.md`). Bitmaps merge by OR, so a node forwards the answers of its whole
 * subtree in one bit per member.
 *
 * Bit i stands for the i-th current member in uid order, so a bitmap is merged only if both nodes have the
 * same members. If they do not, gossip is about to change that. The sender then renumbers its bitmaps and
 * sends them again.
 */

import type { Uid } from '../../base/address.js'
import { mix } from '../../base/hash.js'
import { type UidIndex, uidIndexOf } from '../collections/uid-index.js'
import { CORE_LIMITS } from '../model/limits.js'
import type { AnswerBitmap, AnswerBitmaps } from '../model/messages.js'
import type { CountedMembers } from './member-counts.js'

/** What this class reads of the replicated state. */
interface Members {
  readonly membersVersion: number
  counted(): CountedMembers
}

export class RollCallAnswers {
  private current: AnswerBitmaps | undefined
  private index: UidIndex | undefined
  private membersVersion = -1

  /** `changed` is called when an answer is added. */
  constructor(
    private readonly state: Members,
    private readonly changed: () => void,
  ) {}

  /** The highest roll call with an answer, or 0. */
  get newest(): number {
    return this.current?.calls[0]?.number ?? 0
  }

  /** Returns the bitmaps over the current members; the same object until they change. */
  bitmaps(): AnswerBitmaps | undefined {
    if (this.current !== undefined) this.renumber()
    return this.current
  }

  /** Returns the highest roll call that the member has answered in a bitmap, or 0. */
  of(uid: Uid, position?: number): number {
    const index = this.current && this.renumber()
    const slot = index && (position ?? index.slotOf(uid))
    if (slot === undefined) return 0
    for (const { number, bits } of (this.current as AnswerBitmaps).calls)
      if (hasBit(bits, slot)) return number
    return 0
  }

  add(uid: Uid, number: number): void {
    const index = this.renumber()
    const bits = emptyBitmap(index)
    setBit(bits, index.slotOf(uid) as number)
    this.merge({ members: index.digest, calls: [{ number, bits }] })
  }

  /** Merges a peer's bitmaps. Returns true if they hold every answer that this node knows. */
  merge({ members, calls: received }: AnswerBitmaps): boolean {
    const { digest, uids } = this.renumber()
    if (members.high !== digest.high || members.low !== digest.low) return false
    if (received.some(({ bits }) => bits.length !== Math.ceil(uids.length / 8))) return false
    const known = this.current?.calls ?? []
    const merged = new Map(known.map((call) => [call.number, call]))
    for (const call of received) merged.set(call.number, union(merged.get(call.number) ?? call, call))
    const calls = withoutSuperseded([...merged.values()].sort((a, b) => b.number - a.number))
    if (calls.some((call, i) => call !== known[i])) {
      this.current = { members: digest, calls }
      this.changed()
    }
    return calls.every((call) =>
      received.some((other) => other.number === call.number && covers(other, call)),
    )
  }

  /** A hash of the answers to the newest roll call, for anti-entropy. 0 if there are none. */
  digest(): number {
    const newest = this.bitmaps()?.calls[0]
    if (newest === undefined) return 0
    return newest.bits.reduce((hash, byte) => mix(hash ^ byte), mix(newest.number)) || 1
  }

  /** Moves the bits to the slots of the current members, and returns their index. */
  private renumber(): UidIndex {
    const { state, index: before, current } = this
    if (before !== undefined && state.membersVersion === this.membersVersion) return before
    const { uids } = state.counted().memberCounts
    const index = uidIndexOf(uids)
    this.membersVersion = state.membersVersion
    this.index = index
    if (before === undefined || current === undefined) return index
    if (index.digest.high === current.members.high && index.digest.low === current.members.low) return index
    const slots = uids.map((uid) => before.slotOf(uid))
    const calls = current.calls.map(({ number, bits }) => {
      const moved = emptyBitmap(index)
      for (const [slot, old] of slots.entries())
        if (old !== undefined && hasBit(bits, old)) setBit(moved, slot)
      return { number, bits: moved }
    })
    this.current = { members: index.digest, calls }
    return index
  }
}

/** Drops the roll calls whose members have all answered a newer one. `calls` are in descending order. */
function withoutSuperseded(calls: readonly AnswerBitmap[]): readonly AnswerBitmap[] {
  const kept: AnswerBitmap[] = []
  let newer: AnswerBitmap | undefined
  for (const call of calls) {
    if (newer === undefined || !covers(newer, call)) kept.push(call)
    newer = union(newer ?? call, call)
  }
  return kept.slice(0, CORE_LIMITS.answerBitmapsMax)
}

function emptyBitmap({ uids }: UidIndex): Uint8Array {
  return new Uint8Array(Math.ceil(uids.length / 8))
}

function hasBit(bits: Uint8Array, slot: number): boolean {
  return ((bits[slot >> 3]! >> (slot & 7)) & 1) === 1
}

function setBit(bits: Uint8Array, slot: number): void {
  bits[slot >> 3]! |= 1 << (slot & 7)
}

function covers({ bits: a }: AnswerBitmap, { bits: b }: AnswerBitmap): boolean {
  for (let i = 0; i < a.length; i++) if ((b[i]! & ~a[i]!) !== 0) return false
  return true
}

/** Returns `a` itself if `b` adds nothing. */
function union(a: AnswerBitmap, b: AnswerBitmap): AnswerBitmap {
  if (covers(a, b)) return a
  return covers(b, a) ? b : { number: a.number, bits: a.bits.map((byte, i) => byte | b.bits[i]!) }
}
