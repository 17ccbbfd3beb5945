/**
 * Computes shard quotas for members in zones. Zones get equal shares, and so do the members within a zone. No
 * member gets more than twice the mean (rounded up), which protects a zone with few members.
 */
import type { Uid } from '../../../base/address.js'
import type { Candidate } from './placement.js'

const SHARE_MAX = 2

interface Recipient {
  readonly load: number
  readonly capacity: number
}

/** Returns undefined if a member has no zone, or if there is only one zone. */
export function zoneQuotas(
  candidates: readonly Candidate[],
  loadOf: (uid: Uid) => number,
  total: number,
): ReadonlyMap<Uid, number> | undefined {
  const zones = new Map<string, Uid[]>()
  for (const { uid, site } of candidates) {
    if (site?.zone === undefined) return undefined
    const members = zones.get(site.zone)
    if (members === undefined) zones.set(site.zone, [uid])
    else members.push(uid)
  }
  if (zones.size < 2) return undefined
  const capacity = Math.ceil((SHARE_MAX * total) / candidates.length)
  const groups = [...zones].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, uids]) => uids)
  // The load of a zone changes while shards move within it, and must not decide which zone has one more.
  const ofZones = divide(
    total,
    groups.map((uids) => ({ load: 0, capacity: capacity * uids.length })),
  )
  const quotas = new Map<Uid, number>()
  for (const [zone, uids] of groups.entries()) {
    const recipients = uids.map((uid) => ({ load: loadOf(uid), capacity }))
    for (const [i, quota] of divide(ofZones[zone] as number, recipients).entries())
      quotas.set(uids[i] as Uid, quota)
  }
  return quotas
}

/** Divides `total` evenly within each capacity. The remainder stays where it is, to avoid moves. */
function divide(total: number, recipients: readonly Recipient[]): readonly number[] {
  const parts = recipients.map(({ capacity }) => capacity)
  const uncapped = recipients.map((taker, at) => ({ at, ...taker })).sort((a, b) => b.capacity - a.capacity)
  let left = total
  // A recipient whose capacity is at most an even share gets its capacity. The others share the rest.
  for (
    let last = uncapped.at(-1);
    last !== undefined && last.capacity * uncapped.length <= left;
    last = uncapped.at(-1)
  ) {
    left -= last.capacity
    uncapped.pop()
  }
  const least = Math.floor(left / uncapped.length)
  uncapped.sort((a, b) => Number(b.load > least) - Number(a.load > least) || a.at - b.at)
  for (const [rank, { at }] of uncapped.entries()) parts[at] = least + Number(rank < left % uncapped.length)
  return parts
}
