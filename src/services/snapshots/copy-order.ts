/** Which members have the copies of a unit. Pure. */
import type { Member } from '../../core/model/model.js'
import { machineOf } from '../../core/model/site.js'
import { hashText } from '../../messaging/routing/hash.js'

type Sited = Pick<Member, 'address' | 'host' | 'zone'>

/**
 * Who is to have a copy of a unit, the first ones first. One machine is lost with all that runs on it: so those come first that are on others than `taken`, one
 * of each, then the rest of those, and last whoever is beside one of `taken`. So is a zone: in each of the three, one of each further zone goes ahead.
 */
export function inOrder<T extends Sited & Pick<Member, 'nodeId'>>(
  unit: string,
  candidates: readonly T[],
  taken: readonly Sited[],
): T[] {
  const weight = ({ nodeId }: T) => hashText(`${unit}\n${nodeId}`, 0)
  const hosts = new Set(taken.map(machineOf))
  const chosen = new Set<string>()
  const [elsewhere, rest, beside]: [T[], T[], T[]] = [[], [], []]
  for (const candidate of [...candidates].sort((a, b) => weight(b) - weight(a))) {
    const host = machineOf(candidate)
    if (hosts.has(host)) beside.push(candidate)
    else if (chosen.has(host)) rest.push(candidate)
    else elsewhere.push(candidate)
    chosen.add(host)
  }
  const zones = zonesIn(taken)
  return [elsewhere, rest, beside].flatMap((group) => furtherZonesFirst(group, zones))
}

/** Adds those that it finds to `zones`. */
function furtherZonesFirst<T extends Sited>(members: readonly T[], zones: Set<string>): T[] {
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

/** How many more are to have it, of `all` that can, so that `wanted` have it, and not all on one host or in one zone. */
export function copiesMissing(taken: readonly Sited[], all: readonly Sited[], wanted: number): number {
  const hosts = (members: readonly Sited[]) => new Set(members.map(machineOf)).size
  const few = Math.min(wanted, all.length) - taken.length
  const together = Math.min(wanted, hosts(all)) - hosts(taken)
  const near = Math.min(wanted, zonesIn(all).size) - zonesIn(taken).size
  return Math.max(0, few, together, near)
}

function zonesIn(members: readonly Sited[]): Set<string> {
  return new Set(members.flatMap(({ zone }) => zone ?? []))
}
