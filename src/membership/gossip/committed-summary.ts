/**
 * Compresses a long list of committed members (`state/committed-members.ts`) to 12 bytes: "all members with
 * an `upNumber` up to n", plus a digest of that set. An optimisation: the list would dominate gossip while a
 * large cluster forms.
 *
 * The receiver rebuilds the list from its own state. If a concurrent promotion or removal makes the digest
 * differ, it requests the explicit list with a vector exchange.
 *
 * A member is committed once every voter is known to see it as up. In a delta, the list is `settled` and the
 * summary is `settledTo`. `gossip-links.ts` shortens outgoing deltas and expands incoming ones.
 */

import type { Uid } from '../../base/address.js'
import { half, VectorDigest } from '../../base/hash.js'
import { deltaOf } from '../model/entry-factories.js'
import { memoized } from '../model/memoized.js'
import type { Delta, Digest, MemberEntry } from '../model/model.js'
import { sameView } from '../quorum/view-digest.js'
import { compareMemberEntries } from '../state/entry-order.js'
import type { ReplicatedState } from '../state/replicated-state.js'

/** Lists up to this length are sent uncompressed. */
const LISTED_MAX = 2

interface ExpandedSummary {
  readonly upNumber: number
  readonly uids: readonly Uid[]
  readonly digest: Digest
}

/** The summary of this node's committed members. */
interface LocalSummary extends Omit<ExpandedSummary, 'uids'> {
  readonly version: number
  /** True if every member numbered up to `upNumber` is committed, so that the summary can be used. */
  readonly isContiguous: boolean
  /** True if some committed members have no `upNumber`. They must be listed explicitly. */
  readonly hasUnnumbered: boolean
}

/** The expansions for a member list, by `upNumber`. */
const expansions = memoized((_: readonly MemberEntry[]) => new Map<number, ExpandedSummary>())

export class CommittedSummary {
  private latest: LocalSummary | undefined

  constructor(private readonly state: ReplicatedState) {}

  /** Returns the delta with its committed members summarised, if possible. */
  shorten(delta: Delta): Delta {
    const { settled = [] } = delta
    if (settled.length <= LISTED_MAX) return delta
    const { upNumber, digest, isContiguous, hasUnnumbered } = this.localSummary()
    if (!isContiguous) return delta
    const others = hasUnnumbered ? settled.filter((uid) => this.state.currentMember(uid)?.upNumber === 0) : []
    return deltaOf(delta, { settled: others, settledTo: { upNumber, digest } }, delta)
  }

  /** Returns the delta with the summary expanded to a list, or undefined if the digest does not match. */
  expand(from: Uid, delta: Delta): Delta | undefined {
    const { settledTo, settled = [] } = delta
    if (settledTo === undefined) return delta
    if (this.matchesLocal(settledTo.digest)) {
      // Fast path: the neighbour's set equals this node's.
      this.state.log.noteAllKnownBy(from, 'settled')
      return deltaOf(delta, { settled }, delta)
    }
    const cache = delta.members.length === 0 ? expansions(this.state.counted().entries) : undefined
    const expanded = cache?.get(settledTo.upNumber) ?? this.upTo(settledTo.upNumber, delta.members)
    const { uids, digest: expected } = expanded
    if (!sameView(expected, settledTo.digest)) return undefined
    cache?.set(settledTo.upNumber, expanded)
    const all = settled.length === 0 ? uids : [...new Set([...uids, ...settled])]
    return deltaOf(delta, { settled: all }, delta)
  }

  private matchesLocal(expected: Digest): boolean {
    if (this.state.committed.size <= LISTED_MAX) return false
    const { isContiguous, hasUnnumbered, digest } = this.localSummary()
    return isContiguous && !hasUnnumbered && sameView(digest, expected)
  }

  private localSummary(): LocalSummary {
    const { state } = this
    const version = state.membersVersion + state.committed.version
    if (this.latest?.version === version) return this.latest
    let upNumber = 0
    let hasUnnumbered = false
    let firstUncommitted = Number.POSITIVE_INFINITY
    const digest = new VectorDigest()
    const { highs, lows } = state.slots.uidIndex
    for (let slot = 0; slot < highs.length; slot++) {
      const member = state.members.at(slot)
      if (member === undefined || member.status === 'removed') continue
      const isCommitted = state.committed.hasSlot(slot)
      if (member.upNumber === 0) hasUnnumbered ||= isCommitted
      else if (!isCommitted) firstUncommitted = Math.min(firstUncommitted, member.upNumber)
      else {
        upNumber = Math.max(upNumber, member.upNumber)
        digest.exchange(highs[slot] as number, lows[slot] as number, 1, undefined)
      }
    }
    const isContiguous = upNumber > 0 && upNumber < firstUncommitted
    this.latest = {
      upNumber,
      digest: { high: digest.high, low: digest.low },
      version,
      isContiguous,
      hasUnnumbered,
    }
    return this.latest
  }

  /** Returns the members numbered up to `upNumber`, as they will be once `updates` are merged. */
  private upTo(upNumber: number, updates: readonly MemberEntry[]): ExpandedSummary {
    const incoming = new Map(updates.map((entry) => [entry.uid, entry]))
    const uids: Uid[] = []
    const count = ({ uid, status, upNumber: number }: MemberEntry): void => {
      if (status !== 'removed' && number > 0 && number <= upNumber) uids.push(uid)
    }
    for (const known of this.state.members.values()) {
      const other = incoming.get(known.uid)
      if (other !== undefined) incoming.delete(known.uid)
      count(other !== undefined && compareMemberEntries(other, known) > 0 ? other : known)
    }
    for (const added of incoming.values()) count(added)
    return { upNumber, uids, digest: digestOf(uids) }
  }
}

function digestOf(uids: readonly Uid[]): Digest {
  const digest = new VectorDigest()
  for (const uid of uids) digest.exchange(half(uid, 0), half(uid, 8), 1, undefined)
  return { high: digest.high, low: digest.low }
}
