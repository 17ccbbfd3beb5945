/**
 * Builds the `Observation` that a downing strategy receives. It lists the members, which of them this side
 * reaches, and the suspicions (`accusations` in the API). `driver.ts` builds one for each decision.
 */

import type { Uid } from '../../base/address.js'
import type { ReadonlyContext } from '../context/context.js'
import type { Observation, ObservedAccusation, ObservedMember } from '../model/downing-strategy.js'
import type { AggregationPolicy } from '../model/settings.js'
import { countingOf } from '../quorum/disk-votes.js'
import { collectSuspicions } from '../reachability/aggregate.js'
import { sortedByAddress } from '../state/member-counts.js'

/** What the machine knows beyond the strategy's input. */
export interface SideObservation extends Observation {
  /** Q8: the members with a disk, if they may count alone. */
  readonly disks?: ReadonlySet<Uid> | undefined
}

/** `seenBy` is used only under `any` aggregation. */
export function observe(
  context: ReadonlyContext,
  seenBy: ReadonlySet<Uid>,
  members: readonly ObservedMember[],
): SideObservation {
  const reachable = new Set(members.filter((m) => m.reachable).map((m) => m.uid))
  const { aggregation } = context.settings
  const current = context.currentMembers()
  const disks = countingOf(current) === 'disks' ? current.filter(({ hasDisk }) => hasDisk) : []
  return {
    ...(disks.length > 0 && { disks: new Set(disks.map(({ uid }) => uid)) }),
    self: context.self,
    members,
    accusations: relevantSuspicions(suspicionsOf(context), reachable, aggregation),
    seenBy: aggregation === 'quorum' ? reachable : seenBy,
  }
}

/**
 * Returns the members, ordered by address. An unreachable member is shown as reachable if `isAbsent` returns
 * false, which callers use for members that have not been unreachable long enough.
 */
export function observedMembers(
  context: ReadonlyContext,
  isAbsent: (uid: Uid) => boolean = () => true,
): readonly ObservedMember[] {
  const members = sortedByAddress(context.currentMembers())
  return members.map(({ uid, nodeId, address, status, roles, upNumber }) => {
    const reachable = status !== 'down' && !(context.isUnreachable(uid) && isAbsent(uid))
    return { uid, nodeId, address, status, roles, upNumber, reachable }
  })
}

function suspicionsOf(context: ReadonlyContext): ObservedAccusation[] {
  const found: ObservedAccusation[] = []
  for (const [subject, observers] of collectSuspicions(context.state, context.verdicts.faulty)) {
    for (const [observer, status] of observers)
      if (status === 'unreachable') found.push({ observer, subject })
  }
  const key = (a: ObservedAccusation) => `${a.observer}${a.subject}`
  return found.sort((a, b) => (key(a) < key(b) ? -1 : 1))
}

/**
 * Selects the suspicions that the strategy sees.
 * - Under `quorum`, the verdicts have already assigned fault, so only those across the partition remain.
 * - Under `any`, an unreachable observer's suspicion is dropped if a reachable one shares it. Otherwise, of
 *   two members that crash in turn, the second would look indirectly connected, which can down all members.
 */
function relevantSuspicions(
  accusations: readonly ObservedAccusation[],
  reachable: ReadonlySet<Uid>,
  aggregation: AggregationPolicy,
): readonly ObservedAccusation[] {
  const byReachable = accusations.filter((a) => reachable.has(a.observer))
  if (aggregation === 'quorum') return byReachable.filter((a) => !reachable.has(a.subject))
  const suspectedHere = new Set(byReachable.map((a) => a.subject))
  return accusations.filter((a) => reachable.has(a.observer) || !suspectedHere.has(a.subject))
}
