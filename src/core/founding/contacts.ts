/** Chooses the addresses that a node asks for a cluster (F1), and the contacts whose answers count (F2). */
import { type Address, addressKey, sameAddress } from '../model/address.js'
import type { MachineSettings } from '../model/settings.js'

/** F1: an address without a link is dialled this often, regardless of the transport's back-off. */
export const DIAL_INTERVAL_MS = 1000

/** The user's seeds, without the `clusterAt` addresses that precede them. Empty with discovery. */
export function configuredSeeds(settings: MachineSettings): readonly Address[] {
  const { seeds, clusterAt, requiredContactPoints } = settings
  if (requiredContactPoints !== undefined) return []
  return distinct(seeds.filter((seed, i) => clusterAt[i] === undefined || !sameAddress(clusterAt[i], seed)))
}

export function distinct(addresses: readonly Address[]): readonly Address[] {
  return [...new Map(addresses.map((address) => [addressKey(address), address])).values()]
}
