/**
 * One change of voters or of their quorum rule: when it may start, its index copy, and why it is stuck (A4).
 * The coordinator commits a joint record of the old and new voters, copies the index (quorum-index.ts) to the
 * new ones, and then drops the old ones. `NextRecord` asks this class before each step. Rule numbers refer to
 * docs/internals/rules.md.
 */
import type { Context } from './context.js'
import { type Wait, waitFor } from './messages.js'
import { type AnsweredPeer, idsOf } from './peers.js'
import { isQuorumOfSet } from './quorum.js'
import type { AuthorityRecord } from './record.js'
import { renewalMs } from './timing.js'

export class VoterChange {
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
