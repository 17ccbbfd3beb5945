/** Chooses the members that hold a unit's replicas, by rendezvous hashing across hosts and zones. */
import type { Member } from '../../../membership/model/model.js'
import { machineOf } from '../../../membership/model/site.js'
import { hashText } from '../../../messaging/routing/hash.js'

type Sited = Pick<Member, 'address' | 'host' | 'zone'>

/**
 * Sorts the candidates by preference, given the current `holders`:
 * - one member of each host that has no replica;
 * - the other members of those hosts;
 * - members that share a host with a holder.
 *
 * Within each group, one member of each new zone comes first.
 */
export function inOrder<T extends Sited & Pick<Member, 'nodeId'>>(
  unit: string,
  candidates: readonly T[],
  holders: readonly Sited[],
): T[] {
  const weighted = candidates.map((candidate) => ({
    candidate,
    weight: hashText(`${unit}\n${candidate.nodeId}`, 0),
  }))
  const hosts = new Set(holders.map(machineOf))
  const seenHosts = new Set<string>()
  const [firstOnNewHost, laterOnNewHost, onHolderHost]: [T[], T[], T[]] = [[], [], []]
  for (const { candidate } of weighted.sort((a, b) => b.weight - a.weight)) {
    const host = machineOf(candidate)
    if (hosts.has(host)) onHolderHost.push(candidate)
    else if (seenHosts.has(host)) laterOnNewHost.push(candidate)
    else firstOnNewHost.push(candidate)
    seenHosts.add(host)
  }
  const zones = zonesIn(holders)
  return [firstOnNewHost, laterOnNewHost, onHolderHost].flatMap((group) => newZonesFirst(group, zones))
}

/** Also adds the new zones to `zones`. */
function newZonesFirst<T extends Sited>(members: readonly T[], zones: Set<string>): T[] {
  const [ahead, others]: [T[], T[]] = [[], []]
  for (const member of members) {
    if (member.zone === undefined || zones.has(member.zone)) others.push(member)
    else {
      ahead.push(member)
      zones.add(member.zone)
    }
  }
  return [...ahead, ...others]
}

/** The replicas still needed to cover `wanted` members, hosts and zones, as far as `all` has that many. */
export function copiesMissing(holders: readonly Sited[], all: readonly Sited[], wanted: number): number {
  const hosts = (members: readonly Sited[]) => new Set(members.map(machineOf)).size
  const membersMissing = Math.min(wanted, all.length) - holders.length
  const hostsMissing = Math.min(wanted, hosts(all)) - hosts(holders)
  const zonesMissing = Math.min(wanted, zonesIn(all).size) - zonesIn(holders).size
  return Math.max(0, membersMissing, hostsMissing, zonesMissing)
}

/**
 * Removes the `unwanted` members from a list in order of preference, the least preferred first. Safety: a member
 * stays if the rest would cover fewer than `wanted` members, hosts or zones without it.
 */
export function withoutDispensable<T extends Sited>(
  members: readonly T[],
  unwanted: readonly T[],
  wanted: number,
): readonly T[] {
  return unwanted.reduceRight((kept, member) => {
    const rest = kept.filter((other) => other !== member)
    return copiesMissing(rest, members, wanted) === 0 ? rest : kept
  }, members)
}

function zonesIn(members: readonly Sited[]): Set<string> {
  return new Set(members.flatMap(({ zone }) => zone ?? []))
}
