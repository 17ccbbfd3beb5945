/** The `keepMajority` strategy, and the majority tests that other strategies share. */
import type { Uid } from '../../../base/address.js'
import type { DowningStrategy, ObservedMember, Verdict } from '../../model/downing-strategy.js'
import { counts, isJoiner, isLeaving, split, withRole } from '../../state/member-status.js'
import { indirectVerdict } from './indirectly-connected.js'
import { type DowningOptions, roleSetting, timesOf } from './options.js'

export interface KeepMajorityOptions extends DowningOptions {
  /** Count only members with this role. The decision still applies to all members of a side. */
  readonly role?: string | undefined
}

/**
 * Keeps the side with more members. In a tie, keeps the side with the lowest address. Up and leaving members
 * count. Without `role`, if any of them has a `dataDir`, only those with one count.
 *
 * Like Akka's split brain resolver, a winning side counts again pessimistically: its own leaving members may
 * be gone, and the other side's joiners may be up. If that changes the result, both sides could believe that
 * they won, so all members go down.
 */
export function keepMajority(options: KeepMajorityOptions = {}): DowningStrategy {
  const { role } = options
  return {
    name: 'keepMajority',
    ...timesOf(options),
    settings: roleSetting(role),
    isEnough: (members, reached) => isMajority(withRole(members, role), reached),
    decide: (observation) => indirectVerdict(observation) ?? decideMajority(observation.members, role),
  }
}

function decideMajority(members: readonly ObservedMember[], role: string | undefined): Verdict {
  const eligible = withRole(members, role)
  const counted = eligible.filter(counts)
  const { here, there } = split(counted)
  const verdict = majority(here, there, counted)
  if (verdict.decision !== 'downUnreachable') return verdict
  const recount = majority(
    here.filter((m) => !isLeaving(m)),
    eligible.filter((m) => !m.reachable && (counts(m) || isJoiner(m))),
    counted.filter((m) => !isLeaving(m)),
  )
  if (recount.decision === 'downUnreachable') return verdict
  const why = 'members that were joining or leaving may give the other side a majority too'
  return { decision: 'downAll', evidence: { ...verdict.evidence, pessimistic: recount.decision, why } }
}

/** `tieBreakers` are ordered by address; the side that holds the first of them wins a tie. */
function majority(
  here: readonly ObservedMember[],
  there: readonly ObservedMember[],
  tieBreakers: readonly ObservedMember[],
): Verdict {
  const counted = { reachable: here.length, unreachable: there.length }
  const sizes = `${here.length} on this side, ${there.length} on the other`
  if (here.length !== there.length) {
    const decision = here.length > there.length ? 'downUnreachable' : 'downReachable'
    return { decision, evidence: { ...counted, why: `the larger side survives: ${sizes}` } }
  }
  const lowest = tieBreakers[0]
  if (lowest === undefined) {
    return { decision: 'downAll', evidence: { ...counted, why: 'no member counts on either side' } }
  }
  const why = `${sizes}: the side of ${lowest.nodeId}, the lowest address, survives`
  return {
    decision: lowest.reachable ? 'downUnreachable' : 'downReachable',
    evidence: { ...counted, tieBreaker: lowest.nodeId, why },
  }
}

/** Whether `reached` has more than half of the members, or exactly half including the lowest address. */
export function isMajority(members: readonly ObservedMember[], reached: ReadonlySet<Uid>): boolean {
  const here = members.filter((m) => reached.has(m.uid)).length
  const [lowest] = members
  if (lowest === undefined) return false
  return here * 2 > members.length || (here * 2 === members.length && reached.has(lowest.uid))
}

/** Whether the other side is larger, or equally large and has the lowest address. */
export function isMinority(members: readonly ObservedMember[], role: string | undefined): boolean {
  const counted = withRole(members, role).filter(counts)
  const { here, there } = split(counted)
  return majority(here, there, counted).decision === 'downReachable'
}
