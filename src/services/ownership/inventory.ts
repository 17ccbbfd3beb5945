/** What one member reports about its units and locks. The JSON keys and tuple order are the wire format. */

import type { Uid } from '../../base/address.js'
import type { EntityActivity, EntityQuery } from '../../cluster/diagnostics/entity-load.js'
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
  /** The answer to `entityPrefix`. A member `WITHOUT_ENTITY_QUERIES` has none. */
  readonly entities?: readonly EntityActivity[] | undefined
}

const ENTITY_QUERY = json.object<EntityQuery>({ name: json.text, id: json.text })

/** No name has a control character, so this prefix selects no unit or lock. */
export const entityPrefix = (query: EntityQuery) => `\0${JSON.stringify(query)}`

/** A later release may report kinds and states that this one does not know. */
const label = <T extends string>() => json.text as json.Format<T>
const shardCount = json.where(json.finite, (shards) => shards <= UNIT_LIMITS.shardsMax)
const ACTIVITY = json.object<EntityActivity>({
  ...{ name: json.text, id: json.text, owner: json.text, isRunning: json.flag },
  ...{ queued: json.count, failures: json.count, pending: json.count, parked: json.count },
  handling: json.optional(json.object({ type: json.text, forMs: json.finite })),
  lastError: json.optional(json.object({ message: json.text, agoMs: json.finite })),
  stateBytes: json.optional(json.count),
})
const INVENTORY = json.object<Inventory>({
  declared: json.list(json.tuple(json.text, label<UnitOwnership['kind']>(), shardCount)),
  units: json.list(json.tuple(json.text, label<UnitOwnership['state']>(), json.text)),
  locks: json.list(json.tuple(json.text, json.text, json.text, json.finite, json.finite)),
  entities: json.optional(json.list(ACTIVITY)),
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
  const query = prefix.startsWith('\0') ? json.decode(ENTITY_QUERY, prefix.slice(1)) : undefined
  return {
    entities: query && work.loads.activity(query, work),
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
