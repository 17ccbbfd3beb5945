/**
 * Computes shard quotas for members in zones. Zones get equal shares, and so do the members within a zone. No
 * member gets more than twice the mean (rounded up), which protects a zone with few members.
 */
import type { Uid } from '../../../core/model/address.js'
import type { Candidate } from './placement.js'

const SHARE_MAX = 2

interface Taker {
  readonly load: number
  readonly room: number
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
  const room = Math.ceil((SHARE_MAX * total) / candidates.length)
  const groups = [...zones].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, uids]) => uids)
  // The load of a zone changes while shards move within it, and must not decide which zone has one more.
  const ofZones = divide(
    total,
    groups.map((uids) => ({ load: 0, room: room * uids.length })),
  )
  const quotas = new Map<Uid, number>()
  for (const [zone, uids] of groups.entries()) {
    const takers = uids.map((uid) => ({ load: loadOf(uid), room }))
    for (const [i, quota] of divide(ofZones[zone] as number, takers).entries())
      quotas.set(uids[i] as Uid, quota)
  }
  return quotas
}

/** Divides `total` evenly within each capacity. The remainder stays where it is, to avoid moves. */
function divide(total: number, takers: readonly Taker[]): readonly number[] {
  const parts = takers.map(({ room }) => room)
  const open = takers.map((taker, at) => ({ at, ...taker })).sort((a, b) => b.room - a.room)
  let left = total
  for (let last = open.at(-1); last !== undefined && last.room * open.length <= left; last = open.at(-1)) {
    left -= last.room
    open.pop()
  }
  const least = Math.floor(left / open.length)
  open.sort((a, b) => Number(b.load > least) - Number(a.load > least) || a.at - b.at)
  for (const [rank, { at }] of open.entries()) parts[at] = least + Number(rank < left % open.length)
  return parts
}
