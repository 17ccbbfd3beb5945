/**
 * Compresses a long list of committed members to 12 bytes: "all members with an `upNumber` up to n", plus a
 * digest of that set. An optimisation: the list would dominate gossip while a large cluster forms.
 *
 * The receiver rebuilds the list from its own state. If a concurrent promotion or removal makes the digest
 * differ, it requests the explicit list with a vector exchange.
 */
import type { Uid } from '../model/address.js'
import { deltaOf } from '../model/entry-factories.js'
import { half, VectorDigest } from '../model/hash.js'
import type { Delta, Digest, MemberEntry } from '../model/model.js'
import { compareMemberEntries } from '../state/entry-order.js'
import type { ReplicatedState } from '../state/replicated-state.js'

/** Lists up to this length are sent uncompressed. */
const LISTED_MAX = 2

interface Meant {
  readonly upNumber: number
  readonly uids: readonly Uid[]
  readonly digest: Digest
}

/** The summary of this node's committed members. */
interface Said extends Omit<Meant, 'uids'> {
  readonly version: number
  /** True if every member numbered up to `upNumber` is committed, so that the summary can be used. */
  readonly isWhole: boolean
  /** True if some committed members have no `upNumber`. They must be listed explicitly. */
  readonly hasOthers: boolean
}

export class Shorthand {
  private latest: Said | undefined

  constructor(private readonly state: ReplicatedState) {}

  /** Returns the delta with its committed members summarised, if possible. */
  shorten(delta: Delta): Delta {
    const { settled = [] } = delta
    if (settled.length <= LISTED_MAX) return delta
    const { upNumber, digest, isWhole, hasOthers } = this.said()
    if (!isWhole) return delta
    const others = hasOthers ? settled.filter((uid) => this.state.living(uid)?.upNumber === 0) : []
    return deltaOf(delta, { settled: others, settledTo: { upNumber, digest } }, delta)
  }

  /** Returns the delta with the summary expanded to a list, or undefined if the digest does not match. */
  expand(from: Uid, delta: Delta): Delta | undefined {
    const { settledTo, settled = [] } = delta
    if (settledTo === undefined) return delta
    if (this.isAllSettled(settledTo.digest)) {
      // Fast path: the neighbour's set equals this node's.
      this.state.log.noteAllKnownBy(from, 'settled')
      return deltaOf(delta, { settled }, delta)
    }
    const { uids, digest: meant } = this.upTo(settledTo.upNumber, delta.members)
    if (!isSame(meant, settledTo.digest)) return undefined
    const all = settled.length === 0 ? uids : [...new Set([...uids, ...settled])]
    return deltaOf(delta, { settled: all }, delta)
  }

  private isAllSettled(meant: Digest): boolean {
    if (this.state.settled.size <= LISTED_MAX) return false
    const { isWhole, hasOthers, digest } = this.said()
    return isWhole && !hasOthers && isSame(digest, meant)
  }

  private said(): Said {
    const { state } = this
    const version = state.membersVersion + state.settled.version
    if (this.latest?.version === version) return this.latest
    let upNumber = 0
    let hasOthers = false
    let firstUnsettled = Number.POSITIVE_INFINITY
    const digest = new VectorDigest()
    const { highs, lows } = state.seats.roster
    for (let place = 0; place < highs.length; place++) {
      const member = state.members.at(place)
      if (member === undefined || member.status === 'removed') continue
      const isSettled = state.settled.hasPlace(place)
      if (member.upNumber === 0) hasOthers ||= isSettled
      else if (!isSettled) firstUnsettled = Math.min(firstUnsettled, member.upNumber)
      else {
        upNumber = Math.max(upNumber, member.upNumber)
        digest.exchange(highs[place] as number, lows[place] as number, 1, undefined)
      }
    }
    const isWhole = upNumber > 0 && upNumber < firstUnsettled
    this.latest = { upNumber, digest: { high: digest.high, low: digest.low }, version, isWhole, hasOthers }
    return this.latest
  }

  /** Returns the members numbered up to `upNumber`, as they will be once `updates` are merged. */
  private upTo(upNumber: number, news: readonly MemberEntry[]): Meant {
    const told = new Map(news.map((entry) => [entry.uid, entry]))
    const uids: Uid[] = []
    const count = ({ uid, status, upNumber: number }: MemberEntry): void => {
      if (status !== 'removed' && number > 0 && number <= upNumber) uids.push(uid)
    }
    for (const known of this.state.members.values()) {
      const other = told.get(known.uid)
      if (other !== undefined) told.delete(known.uid)
      count(other !== undefined && compareMemberEntries(other, known) > 0 ? other : known)
    }
    for (const stranger of told.values()) count(stranger)
    return { upNumber, uids, digest: digestOf(uids) }
  }
}

function isSame(a: Digest, b: Digest): boolean {
  return a.high === b.high && a.low === b.low
}

function digestOf(uids: readonly Uid[]): Digest {
  const digest = new VectorDigest()
  for (const uid of uids) digest.exchange(half(uid, 0), half(uid, 8), 1, undefined)
  return { high: digest.high, low: digest.low }
}
