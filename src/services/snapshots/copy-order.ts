/** Which members have the copies of a unit. Pure. */
import type { Member } from '../../core/model.js'
import { hashText } from '../../messaging/routing/hash.js'

/**
 * Who is to have a copy of a unit, the first ones first. One machine is lost with all that runs on it: so those come first that are on others than `taken`, one
 * of each, then the rest of those, and last whoever is beside one of `taken`.
 */
export function inOrder<T extends Pick<Member, 'nodeId' | 'address'>>(
  unit: string,
  candidates: readonly T[],
  taken: readonly Pick<Member, 'address'>[],
): T[] {
  const weight = ({ nodeId }: T) => hashText(`${unit}\n${nodeId}`, 0)
  const hosts = new Set(taken.map(({ address }) => address.host))
  const chosen = new Set<string>()
  const [elsewhere, rest, beside]: [T[], T[], T[]] = [[], [], []]
  for (const candidate of [...candidates].sort((a, b) => weight(b) - weight(a))) {
    const { host } = candidate.address
    if (hosts.has(host)) beside.push(candidate)
    else if (chosen.has(host)) rest.push(candidate)
    else elsewhere.push(candidate)
    chosen.add(host)
  }
  return [...elsewhere, ...rest, ...beside]
}

/** How many more are to have it, of `all` that can, so that `wanted` have it, and not all on one host. */
export function copiesMissing(
  taken: readonly Pick<Member, 'address'>[],
  all: readonly Pick<Member, 'address'>[],
  wanted: number,
): number {
  const hosts = (members: readonly Pick<Member, 'address'>[]) =>
    new Set(members.map(({ address }) => address.host)).size
  const few = Math.min(wanted, all.length) - taken.length
  const together = Math.min(wanted, hosts(all)) - hosts(taken)
  return Math.max(0, few, together)
}
