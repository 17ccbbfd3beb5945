/** What one member reports about its units and locks. The JSON keys and tuple order are the wire format. */

import type { Uid } from '../../base/address.js'
import type { UnitOwnership } from '../../cluster/diagnostics/ownership.js'
import * as json from '../../wire/json.js'
import type { Locks } from '../locks/locks.js'
import { TABLE_UNIT } from '../locks/protocol.js'
import type { Offer } from '../units/allocation/offer.js'
import { UNIT_LIMITS } from '../units/limits.js'
import type { UnitService } from '../units/unit-service.js'
import { OWNERSHIP_LIMITS as LIMITS } from './limits.js'

/** All claims of one node on one lock. `fence` is 0 unless the node holds it. */
export type LockEntry = [name: string, uid: Uid, nodeId: string, fence: number, waiting: number]

export interface Inventory {
  readonly declared: readonly (readonly [name: string, kind: UnitOwnership['kind'], shards: number])[]
  readonly units: readonly (readonly [name: string, state: UnitOwnership['state'], why: string])[]
  /** Its own claims and, if it runs the lock table, those of other nodes. */
  readonly locks: readonly LockEntry[]
}

/** A later release may report kinds and states that this one does not know. */
const label = <T extends string>() => json.text as json.Format<T>
const shardCount = json.where(json.finite, (shards) => shards <= UNIT_LIMITS.shardsMax)
const INVENTORY = json.object<Inventory>({
  declared: json.list(json.tuple(json.text, label<UnitOwnership['kind']>(), shardCount)),
  units: json.list(json.tuple(json.text, label<UnitOwnership['state']>(), json.text)),
  locks: json.list(json.tuple(json.text, json.text, json.text, json.finite, json.finite)),
})

const KINDS = { oldest: 'singleton', spread: 'sharded', home: 'hosted' } as const

function kindOf({ group, placement }: Offer): UnitOwnership['kind'] {
  return group.startsWith('skein:election/') ? 'election' : KINDS[placement]
}

export function localInventory(work: UnitService, locks: Locks, prefix: string): Inventory {
  const { offers, units: supervised } = work.inspect()
  const table = { name: TABLE_UNIT, state: 'running', why: '' } as const
  const units = locks.isCoordinator ? [...supervised, table] : supervised
  const declared = offers.map((offer) => [offer.group, kindOf(offer), offer.shards] as const)
  if (locks.isUsed) declared.push([TABLE_UNIT, 'lockTable', 0])
  return {
    declared: declared.filter(([name]) => name.startsWith(prefix)),
    units: units
      .filter(({ name }) => name.startsWith(prefix))
      .map(({ name, state, why }) => [name, state, why.slice(0, LIMITS.whyCharactersMax)]),
    locks: lockEntries(locks, prefix),
  }
}

/** All members keep the alphabetically first names, so merged rows are whole. One extra shows truncation. */
function lockEntries(locks: Locks, prefix: string): LockEntry[] {
  const claims = locks.inspect().filter(({ name }) => name.startsWith(prefix))
  const names = new Set([...new Set(claims.map(({ name }) => name))].sort().slice(0, LIMITS.locksMax + 1))
  const entries = new Map<string, LockEntry>()
  for (const { name, uid, nodeId, fence } of claims) {
    if (!names.has(name)) continue
    const [, , , held = 0, waiting = 0] = entries.get(uid + name) ?? []
    entries.set(uid + name, [name, uid, nodeId, Math.max(held, fence), waiting + Number(fence === 0)])
  }
  return [...entries.values()]
}

/** Throws if the bytes are not an inventory. Extra keys and columns of later releases are ignored. */
export function decodeInventory(bytes: Uint8Array): Inventory {
  const inventory = json.decode(INVENTORY, bytes)
  if (inventory === undefined) throw new Error('the ownership report is malformed')
  return inventory
}
