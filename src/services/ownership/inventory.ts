/** What one member reports about its units and locks. The JSON keys and tuple order are the wire format. */
import type { UnitOwnership } from '../../cluster/diagnostics/ownership.js'
import type { Uid } from '../../core/model/address.js'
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

const KINDS = { oldest: 'singleton', spread: 'sharded', home: 'hosted' } as const

function kindOf({ group, placement }: Offer): UnitOwnership['kind'] {
  if (group === TABLE_UNIT) return 'lockTable'
  return group.startsWith('skein:election/') ? 'election' : KINDS[placement]
}

export function localInventory(work: UnitService, locks: Locks, prefix: string): Inventory {
  const { offers, units: supervised } = work.inspect()
  const table = { name: TABLE_UNIT, state: 'running', why: '' } as const
  const units = locks.isCoordinator ? [...supervised, table] : supervised
  return {
    declared: offers
      .filter(({ group }) => group.startsWith(prefix))
      .map((offer) => [offer.group, kindOf(offer), offer.shards]),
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
  const { declared, units, locks } = JSON.parse(Buffer.from(bytes).toString()) as Inventory
  const isValid =
    hasColumns(declared, ['string', 'string', 'number']) &&
    hasColumns(units, ['string', 'string', 'string']) &&
    hasColumns(locks, ['string', 'string', 'string', 'number', 'number']) &&
    declared.every(([, , shards]) => shards <= UNIT_LIMITS.shardsMax)
  if (!isValid) throw new Error('the ownership report is malformed')
  return { declared, units, locks }
}

function hasColumns(rows: unknown, types: readonly string[]): boolean {
  const isRow = (row: unknown) => Array.isArray(row) && types.every((type, i) => typeof row[i] === type)
  return Array.isArray(rows) && rows.every(isRow)
}
