/** What the machine shows to a strategy. */

import type { Env } from '../context/context.js'
import { compareAddress, type Uid } from '../model/address.js'
import type { AggregationPolicy } from '../model/settings.js'
import { collectAccusations } from '../reachability/aggregate.js'
import type { Observation, ObservedAccusation, ObservedMember } from './strategy.js'

/** `seenBy` matters under `any` alone. */
export function observe(env: Env, seenBy: ReadonlySet<Uid>, members: readonly ObservedMember[]): Observation {
  const reachable = new Set(members.filter((m) => m.reachable).map((m) => m.uid))
  const { aggregation } = env.settings
  return {
    self: env.self,
    members,
    accusations: heard(accusationsOf(env), reachable, aggregation),
    seenBy: aggregation === 'quorum' ? reachable : seenBy,
  }
}

/** Ordered by address. `isAbsent` may hold back members that have not been unreachable for long enough. */
export function observedMembers(
  env: Env,
  isAbsent: (uid: Uid) => boolean = () => true,
): readonly ObservedMember[] {
  const living = env.living().toSorted((a, b) => compareAddress(a.address, b.address))
  return living.map(({ uid, nodeId, address, status, roles, upNumber }) => {
    const reachable = status !== 'down' && !(env.isUnreachable(uid) && isAbsent(uid))
    return { uid, nodeId, address, status, roles, upNumber, reachable }
  })
}

function accusationsOf(env: Env): ObservedAccusation[] {
  const found: ObservedAccusation[] = []
  for (const [subject, accusers] of collectAccusations(env.state, env.verdicts.culprits)) {
    for (const [observer, word] of accusers) if (word === 'unreachable') found.push({ observer, subject })
  }
  const key = (a: ObservedAccusation) => `${a.observer}${a.subject}`
  return found.sort((a, b) => (key(a) < key(b) ? -1 : 1))
}

/**
 * Under `quorum` the verdict has settled who is at fault, and nobody is indirectly connected. Under `any` the word of an
 * unreachable observer is dropped where somebody here says the same: it is old, and of two members that crash one after the other
 * the second would look like a loop of suspicion, which takes everybody down.
 */
function heard(
  accusations: readonly ObservedAccusation[],
  reachable: ReadonlySet<Uid>,
  aggregation: AggregationPolicy,
): readonly ObservedAccusation[] {
  const fresh = accusations.filter((a) => reachable.has(a.observer))
  if (aggregation === 'quorum') return fresh.filter((a) => !reachable.has(a.subject))
  const accusedHere = new Set(fresh.map((a) => a.subject))
  return accusations.filter((a) => reachable.has(a.observer) || !accusedHere.has(a.subject))
}
