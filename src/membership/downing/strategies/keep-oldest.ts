/** The `keepOldest` strategy. */
import type { Uid } from '../../../base/address.js'
import type { DowningStrategy, ObservedMember, Verdict } from '../../model/downing-strategy.js'
import { counts, isJoiner, isLeaving, split, withRole } from '../../state/member-status.js'
import { indirectVerdict } from './indirectly-connected.js'
import { type DowningOptions, roleSetting, timesOf } from './options.js'

export interface KeepOldestOptions extends DowningOptions {
  /**
   * Down the oldest member if it alone is separated from two or more others, so that its crash does not stop
   * the cluster. Default true.
   */
  readonly downIfAlone?: boolean | undefined
  /** Consider only members with this role. The decision still applies to all members of a side. */
  readonly role?: string | undefined
}

/**
 * Keeps the side with the oldest member, however small. Suits clusters whose singletons run on that member.
 *
 * A winning side decides again without the leaving members, which may already be removed. If that changes the
 * result, all members go down.
 */
export function keepOldest(options: KeepOldestOptions = {}): DowningStrategy {
  const { downIfAlone = true, role } = options
  return {
    name: 'keepOldest',
    ...timesOf(options),
    settings: { downIfAlone, ...roleSetting(role) },
    isEnough: (members, reached) => holdsOldest(withRole(members, role), reached, downIfAlone),
    decide: (observation) =>
      indirectVerdict(observation) ?? decideOldest(withRole(observation.members, role), downIfAlone),
  }
}

function decideOldest(eligible: readonly ObservedMember[], downIfAlone: boolean): Verdict {
  const counted = eligible.filter(counts)
  const verdict = sideOfOldest(counted, counted, downIfAlone)
  if (verdict.decision !== 'downUnreachable') return verdict
  const staying = counted.filter((m) => !isLeaving(m))
  // Joiners affect only whether the oldest member is alone.
  const population = downIfAlone ? [...staying, ...eligible.filter(isJoiner)] : staying
  const recount = sideOfOldest(staying, population, downIfAlone)
  if (recount.decision === 'downUnreachable') return verdict
  const why = 'members that were joining or leaving may let the other side survive too'
  return { decision: 'downAll', evidence: { ...verdict.evidence, pessimistic: recount.decision, why } }
}

/** Decides by the oldest of `candidates`. Whether it is alone is judged among `population`. */
function sideOfOldest(
  candidates: readonly ObservedMember[],
  population: readonly ObservedMember[],
  downIfAlone: boolean,
): Verdict {
  const oldest = oldestOf(candidates)
  if (oldest === undefined) return { decision: 'downAll', evidence: { why: 'no member counts' } }
  const { here, there } = split(population)
  const [oldestSide, others] = oldest.reachable ? [here, there] : [there, here]
  const alone = downIfAlone && oldestSide.length === 1 && others.length >= 2
  const survives = oldest.reachable !== alone
  const evidence = { oldest: oldest.nodeId, reachable: here.length, unreachable: there.length, alone }
  const why = alone
    ? `${oldest.nodeId}, the oldest, is alone: the other side survives`
    : `the side of ${oldest.nodeId}, the oldest, survives`
  return { decision: survives ? 'downUnreachable' : 'downReachable', evidence: { ...evidence, why } }
}

/**
 * The quorum rule: a side with the oldest member or, if that one is alone and `downIfAlone` is set, all the
 * others. Any two such sets intersect.
 */
function holdsOldest(
  members: readonly ObservedMember[],
  reached: ReadonlySet<Uid>,
  downIfAlone: boolean,
): boolean {
  const oldest = oldestOf(members)
  if (oldest === undefined) return false
  const here = members.filter((m) => reached.has(m.uid)).length
  const isAlone = (oldestSide: number): boolean => downIfAlone && oldestSide === 1 && members.length > 2
  return reached.has(oldest.uid) ? !isAlone(here) : isAlone(members.length - here)
}

/** Returns the member with the lowest `upNumber`. The order by address breaks ties. */
function oldestOf(members: readonly ObservedMember[]): ObservedMember | undefined {
  const age = (m: ObservedMember) => (m.upNumber === 0 ? Number.POSITIVE_INFINITY : m.upNumber)
  return members.reduce<ObservedMember | undefined>(
    (oldest, m) => (oldest === undefined || age(m) < age(oldest) ? m : oldest),
    undefined,
  )
}
