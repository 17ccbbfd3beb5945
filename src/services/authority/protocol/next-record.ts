/**
 * Decides what the coordinator of one term writes next: holders, revocations, voters, witnesses, rules and copies.
 *
 * The voters change in two steps, through a joint record that also lists the `previous` ones (A4). An
 * *isolating* record lists its holders apart from its voters, so holders can change in any record. Under the
 * basic rules they are one list. Rule numbers refer to docs/internals/rules.md.
 */
import type { Uid } from '../../../base/address.js'
import type { Context } from './context.js'
import type { LeaseGrants } from './lease-grants.js'
import { type Wait, waitFor } from './messages.js'
import { type AnsweredPeer, idsOf, isInReach, type Peer } from './peers.js'
import { isQuorum, isQuorumOfSet } from './quorum.js'
import { countedVoters, mayInstall, nextHolders, withEntriesOf } from './reconfiguration.js'
import {
  type AuthorityRecord,
  allVoters,
  basicPart,
  holdersOf,
  ISOLATING_RULES,
  isIsolating,
  type TableCopies,
  type Voter,
} from './record.js'
import { nextRevocations } from './revocations.js'
import { renewalMs } from './timing.js'
import { WitnessKeeper } from './witnesses.js'

/** A term ends after it has dropped this many holders, because the coordinator must remember them. */
const DROPPED_MAX = 10_000

/** The state of the term. */
export interface Term {
  /** The last written record. */
  readonly record: AuthorityRecord
  /** The round in which that record was first sent. */
  readonly recordRound: number
  readonly grants: LeaseGrants
  /** Members in reach that have answered in this term, and so were running after the election. */
  readonly followers: readonly AnsweredPeer[]
  /** The highest term of a history that has lost against this one. */
  readonly loserTerm: number
}

export class NextRecord {
  readonly change = new VoterChange()
  /** Incarnations in the record that have released their leases. */
  readonly released = new Set<Uid>()
  /** The copies of the coordinator's table that the next record is to name (B3). */
  copies: TableCopies | undefined
  /** Incarnations that were dropped as holders in this term. */
  readonly #dropped = new Set<Uid>()
  readonly #witnesses = new WitnessKeeper()

  committed(record: AuthorityRecord): void {
    const uids = new Set([...allVoters(record), ...holdersOf(record)].map(({ uid }) => uid))
    for (const uid of this.released) if (!uids.has(uid)) this.released.delete(uid)
  }

  /**
   * For a record that is not committed yet: returns one that cancels its change of voters, or the same
   * record. Safety: only a change that this term has begun may be cancelled, because no other coordinator can
   * have finished it.
   */
  instead(context: Context, { record, followers }: Term, committed: AuthorityRecord): AuthorityRecord {
    if (committed.previous !== undefined || !this.change.mustTurnBack(context, record, followers))
      return record
    return { ...reversed(record), previous: undefined, previousRules: undefined }
  }

  /** For a committed record: returns the next or the same one, or undefined if the next needs a new term. */
  after(context: Context, term: Term): AuthorityRecord | undefined {
    const { record } = term
    // A4: only a coordinator that stays drops leavers. So after a simultaneous stop, any quorum can restart.
    const stays = context.self.status === 'up'
    if (!stays && record.previous === undefined) this.change.end()
    if (this.#awaitsIndexCopy(context, term)) return record
    let next = record
    if (isIsolating(record)) {
      if (stays) next = this.#withHolders(context, term)
      if (this.copies !== undefined) next = { ...next, copies: this.copies }
    }
    this.copies = undefined
    if (record.previous !== undefined) next = this.#finishOrReverse(context, term, next)
    else if (stays) next = this.#withVoters(context, term, next)
    // Liveness: another record would restart the index copy of a joint one.
    if (stays && isIsolating(next) && (record.previous === undefined || next.previous === undefined)) {
      next = this.#witnesses.withoutOlder(context, next, term.grants)
      next = this.#witnesses.withNewest(context, next, `${record.term}.${record.version + 1}`)
    }
    return next === record || this.#admitInTerm(record, next) ? next : undefined
  }

  /**
   * Liveness (A4, V2): any later record restarts the copy of the index, and needs the old voters again. If those
   * are about to exit or have gone, other changes wait for one attempt. This method starts it.
   */
  #awaitsIndexCopy(context: Context, { record, followers }: Term): boolean {
    if (record.previous === undefined || this.change.mustTurnBack(context, record, followers)) return false
    if (!context.isQuorumAtRisk && isQuorum(context.settings.rule, record, idsOf(followers))) return false
    return !this.change.hasCopyFailed(record) && !this.change.mayFinish(context, record)
  }

  /**
   * Safety (A6): a holder that was dropped returns only in a later term. It then aborts its suspended work,
   * and its new lease does not cover assignments from before.
   */
  #admitInTerm(record: AuthorityRecord, next: AuthorityRecord): boolean {
    const holders = new Set(holdersOf(next).map(({ uid }) => uid))
    if (this.#dropped.size >= DROPPED_MAX || [...holders].some((uid) => this.#dropped.has(uid))) return false
    for (const { uid } of holdersOf(record)) if (!holders.has(uid)) this.#dropped.add(uid)
    return true
  }

  /**
   * Drops holders that have released their lease, or are gone and whose lease has ended (A6, R8, W4). Adds new ones.
   * Returns the same list if nothing changes.
   */
  #nextHolders(context: Context, { record, grants, followers, loserTerm }: Term): readonly Voter[] {
    const { peers, settings, exits, nowMs } = context
    const dropsUnreachable = isIsolating(record) && settings.hasFastFailover
    const hasLeft = ({ uid }: Voter): boolean => {
      if (this.released.has(uid)) return true
      const peer = peers.get(uid)
      if (peer !== undefined && isInReach(peer)) return false
      const mayExpire = peer === undefined || dropsUnreachable
      const endsAtMs = Math.min(
        exits.endsAtMs(uid),
        mayExpire ? this.#witnesses.endsAtMs(context, record, grants, uid) : Number.POSITIVE_INFINITY,
      )
      context.wakeAt(endsAtMs)
      return nowMs >= endsAtMs
    }
    return nextHolders(holdersOf(record), { term: record.term, followers, loserTerm, hasLeft })
  }

  /**
   * Updates the holders (V1) and revocations (R1). These changes need no joint record, and do not wait for
   * one.
   */
  #withHolders(context: Context, term: Term): AuthorityRecord {
    const { peers, arbiter, self } = context
    const { record, recordRound } = term
    const holders = this.#nextHolders(context, term)
    const revocations = nextRevocations(record, holders, {
      isAbsent: (uid) => uid !== self.uid && !isPresent(peers.get(uid)),
      hasAnswered: (uid) => (peers.get(uid)?.status?.round ?? -1) >= recordRound,
    })
    if (holders === record.holders)
      return revocations === record.revocations ? record : { ...record, revocations }
    // With an arbiter no member votes (A9), so the two lists stay equal.
    const voters = arbiter === undefined ? withEntriesOf(holders, record.voters) : holders
    return { ...record, voters, holders, revocations }
  }

  /** Starts a change of voters or of rules, if one is due and can be finished. */
  #withVoters(context: Context, term: Term, next: AuthorityRecord): AuthorityRecord {
    const wanted = this.#targetRecord(context, term, next)
    if (wanted === undefined || !mayInstall(wanted.voters, context)) {
      this.change.end()
      return next
    }
    if (context.arbiter !== undefined) return wanted
    const joint = { ...wanted, previous: term.record.voters, previousRules: term.record.rules }
    return this.change.mayStart(context, joint, term.followers) ? joint : next
  }

  /** The record that the change would end with. Undefined: the voters and their rules stay. */
  #targetRecord(context: Context, term: Term, next: AuthorityRecord): AuthorityRecord | undefined {
    if (!isIsolating(next)) {
      const voters = this.#nextHolders(context, term)
      return { ...next, voters, holders: voters, rules: ISOLATING_RULES }
    }
    if (context.arbiter !== undefined) return undefined
    const voters = countedVoters(next.voters, holdersOf(next), context)
    return voters === next.voters ? undefined : { ...next, voters }
  }

  #finishOrReverse(context: Context, { record, followers }: Term, next: AuthorityRecord): AuthorityRecord {
    // Safety: this is a change of its own, with a copy. An earlier term may have written to the new voters
    // alone.
    if (this.change.mustTurnBack(context, record, followers)) {
      this.change.end()
      return reversed(next)
    }
    if (!this.change.mayFinish(context, record)) return next
    this.change.end()
    const finished = { ...next, previous: undefined, previousRules: undefined }
    // A stored joint record may end under the basic rules. The next change then switches them.
    return isIsolating(finished) ? finished : basicPart(finished)
  }
}

function reversed(joint: AuthorityRecord): AuthorityRecord {
  return { ...joint, voters: withEntriesOf(holdersOf(joint), joint.previous ?? []), previous: joint.voters }
}

function isPresent(peer: Peer | undefined): boolean {
  return peer !== undefined && isInReach(peer) && peer.member.status !== 'down'
}

/**
 * One change of voters or of their quorum rule: when it may start, its index copy, and why it is stuck (A4).
 * The coordinator commits a joint record of the old and new voters, copies the index (quorum-index.ts) to the
 * new ones, and then drops the old ones. `NextRecord` asks this class before each step. Rule numbers refer to
 * docs/internals/rules.md.
 */
class VoterChange {
  /** Set once the change has waited for a fifth of the long lease. */
  stuck: Wait | undefined
  #waitingSinceMs: number | undefined
  /** The joint record under which the index is being copied, and the outcome. */
  #copy: { readonly record: AuthorityRecord; readonly atMs: number; hasFailed: boolean } | undefined
  #isCopied = false

  /** No change is wanted, or the last one is complete. */
  end(): void {
    this.stuck = this.#waitingSinceMs = this.#copy = undefined
    this.#isCopied = false
  }

  /** Liveness: a joint record needs both quorums, so its new voters must be able to finish the change. */
  mayStart(context: Context, joint: AuthorityRecord, followers: readonly AnsweredPeer[]): boolean {
    const able = ableIds(context, followers)
    if (isQuorumOfSet(context.settings.rule, joint.voters, joint.rules, able)) return true
    this.noteWait(context, joint, followers)
    return false
  }

  /**
   * True if only the old voters could finish: a disk has failed since the start, or had not been tried yet.
   */
  mustTurnBack(context: Context, joint: AuthorityRecord, followers: readonly AnsweredPeer[]): boolean {
    const { settings, nowMs, longLeaseMs } = context
    const { voters, rules, previous, previousRules } = joint
    // Safety: under the basic rules, the new voters would be dropped while they hold leases.
    // During a switch of rules, each set would also be counted under the rules of the other.
    if (previous === undefined || rules === undefined || previousRules === undefined) return false
    if (nowMs < (this.#waitingSinceMs ?? nowMs) + renewalMs(longLeaseMs)) return false
    const able = ableIds(context, followers)
    return (
      !isQuorumOfSet(settings.rule, voters, rules, able) &&
      isQuorumOfSet(settings.rule, previous, previousRules, able)
    )
  }

  /** The new voters get the index before the old voters are let go. `joint` is committed. */
  mayFinish({ arbiter, emit, nowMs, longLeaseMs }: Context, joint: AuthorityRecord): boolean {
    if (this.#isCopied || arbiter !== undefined) return true
    const copy = this.#copy
    // Voters refuse a copy under an earlier record, so each record gets its own.
    if (copy?.record === joint && !(copy.hasFailed && nowMs >= copy.atMs + renewalMs(longLeaseMs)))
      return false
    this.#copy = { record: joint, atMs: nowMs, hasFailed: false }
    emit({ type: 'copyIndex', record: joint })
    return false
  }

  /** True if the last attempt to copy the index was made under this record, and has failed. */
  hasCopyFailed(joint: AuthorityRecord): boolean {
    return this.#copy?.record === joint && this.#copy.hasFailed
  }

  indexCopied(record: AuthorityRecord, isCopied: boolean): void {
    const copy = this.#copy
    if (copy === undefined || record.term !== copy.record.term || record.previous !== copy.record.previous)
      return
    this.#isCopied ||= isCopied
    copy.hasFailed ||= !this.#isCopied && record === copy.record
  }

  noteWait(context: Context, joint: AuthorityRecord, followers: readonly AnsweredPeer[]): void {
    const { nowMs, longLeaseMs } = context
    this.#waitingSinceMs ??= nowMs
    if (nowMs < this.#waitingSinceMs + 2 * renewalMs(longLeaseMs)) return
    const able = ableIds(context, followers)
    this.stuck = waitFor(
      'voters',
      joint.voters.filter(({ id }) => !able.has(id)),
    )
  }
}

/**
 * The voters that can store a record and the index. A write is also late if the voter is merely overloaded.
 * So while the quorum is at risk (V2), only a disk that has failed or hangs rules a voter out.
 */
function ableIds({ isQuorumAtRisk }: Context, followers: readonly AnsweredPeer[]): ReadonlySet<string> {
  const isAble = (peer: AnsweredPeer) =>
    (isQuorumAtRisk || !peer.status.isDiskBehind) && !peer.status.isIndexBehind
  return idsOf(followers.filter(isAble))
}
