import type { Uid } from '../../model/address.js'
import { counts, isLeaving, isNewcomer, split, withRole } from '../../state/member-status.js'
import type { DowningStrategy, ObservedMember, Verdict } from '../strategy.js'
import { indirectVerdict } from './indirectly-connected.js'
import { type DowningOptions, roleSetting, timesOf } from './options.js'

export interface KeepMajorityOptions extends DowningOptions {
  /** Count only members with this role; whole sides are downed all the same. */
  readonly role?: string | undefined
}

/**
 * The side with more members survives; at a tie the side that holds the member with the lowest address.
 *
 * Up and leaving members count. A side that would survive asks again pessimistically, as Akka's split brain resolver does: its own
 * leaving members may be gone already, and the other side's newcomers and leaving members may be up there. If
 * that changes the answer, both sides might believe they won, so everybody goes down.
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
  const plain = majority(here, there, counted)
  if (plain.decision !== 'downUnreachable') return plain
  const again = majority(
    here.filter((m) => !isLeaving(m)),
    eligible.filter((m) => !m.reachable && (counts(m) || isNewcomer(m))),
    counted.filter((m) => !isLeaving(m)),
  )
  if (again.decision === 'downUnreachable') return plain
  const why = 'members that were joining or leaving may make the other side believe that it is the larger one'
  return { decision: 'downAll', evidence: { ...plain.evidence, pessimistic: again.decision, why } }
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

/** More than half, or half with the lowest address. */
export function isMajority(members: readonly ObservedMember[], reached: ReadonlySet<Uid>): boolean {
  const here = members.filter((m) => reached.has(m.uid)).length
  const [lowest] = members
  if (lowest === undefined) return false
  return here * 2 > members.length || (here * 2 === members.length && reached.has(lowest.uid))
}

/** Whether this side would lose a count: the other one is larger, or as large and holds the lowest address. */
export function isMinority(members: readonly ObservedMember[], role: string | undefined): boolean {
  const counted = withRole(members, role).filter(counts)
  const { here, there } = split(counted)
  return majority(here, there, counted).decision === 'downReachable'
}
