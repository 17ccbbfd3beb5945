/** Chooses the owner of an unsharded unit from the members' offers. */

import type { Uid } from '../../../base/address.js'
import type { Site } from '../../../membership/model/site.js'
import type { Offer } from './offer.js'

export interface Candidate {
  readonly uid: Uid
  readonly nodeId: string
  readonly host: string
  /** Undefined if the member has named neither host nor zone. */
  readonly site?: Site | undefined
  readonly appVersion: string
  /** Order of becoming up: the lowest is the oldest. */
  readonly upNumber: number
  readonly offer: Offer
}

/** The failure domains of a member. */
export type Sited = Pick<Candidate, 'host' | 'site'>

/** Chooses the owner of a free unit. `formerOwners`: where it may have run last. */
export function chooseOwner(
  candidates: readonly Candidate[],
  freeForMs: number,
  formerOwners: readonly Sited[] = [],
): Candidate | undefined {
  const ready = candidates.filter(
    ({ offer: { standBy } }) => standBy === undefined || freeForMs >= standBy.afterMs,
  )
  const owners = ready.filter(({ offer }) => offer.standBy === undefined)
  return oldest(owners.length > 0 ? owners : farthest(ready, formerOwners))
}

/**
 * Failures are correlated, so prefer backup owners on other hosts, and then those in other zones. Only lost
 * members that named a site count.
 */
function farthest(backups: readonly Candidate[], formerOwners: readonly Sited[]): readonly Candidate[] {
  const lostWithSite = formerOwners.filter(({ site }) => site !== undefined)
  const nearness = ({ host, site }: Sited): number =>
    2 * Number(lostWithSite.some((one) => (one.site?.host ?? one.host) === (site?.host ?? host))) +
    Number(site?.zone !== undefined && lostWithSite.some((one) => one.site?.zone === site.zone))
  const least = Math.min(...backups.map(nearness))
  return backups.filter((one) => nearness(one) === least)
}

/** The member that should take the unit from a healthy holder, if any. */
export function successorOf(holder: Candidate, candidates: readonly Candidate[]): Candidate | undefined {
  const { placement, standBy } = holder.offer
  if (placement === 'spread' || (placement === 'home' && standBy?.handsBack !== true)) return undefined
  const others = candidates.filter(({ offer }) => offer.standBy === undefined)
  const preferred = chooseOwner(placement === 'home' ? others : candidates, 0)
  return preferred?.uid === holder.uid ? undefined : preferred
}

function oldest([first, ...others]: readonly Candidate[]): Candidate | undefined {
  return others.reduce((a, b) => (a === undefined || b.upNumber < a.upNumber ? b : a), first)
}

/** FNV-1a over UTF-16 units. It also maps entity ids to shards, so stored entities depend on it. */
export function hashOf(text: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return hash >>> 0
}
