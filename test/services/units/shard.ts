/** One shard with a manual clock and a store that accepts every write. */

import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import { atOnce } from '../../../src/services/snapshots/changes/slices.js'
import { UnitClaim } from '../../../src/services/snapshots/unit-claim.js'
import { shardQuery } from '../../../src/services/units/delivery/protocol.js'
import { StateWriter } from '../../../src/services/units/lifecycle/state-writer.js'
import type { Entity, EntityFactory } from '../../../src/services/units/sharding/entity.js'
import { EntityStates } from '../../../src/services/units/sharding/entity-states.js'
import { Drain } from '../../../src/services/units/sharding/handoff-drain.js'
import { Entities } from '../../../src/services/units/sharding/shard.js'
import { Turn, TurnHost } from '../../../src/services/units/turns/turn.js'
import type { UnitContext } from '../../../src/services/units/unit.js'
import { entityHead } from './heads.js'

export const INTERVAL_MS = 1000

export function shard(
  factory: EntityFactory,
  kept?: Uint8Array,
  passivateAfterMs?: number,
  snapshotIdle = true,
) {
  const clock = new VirtualClock()
  const failures: string[] = []
  const control = new AbortController()
  const context = { name: 'carts#0', fence: 1, signal: control.signal } as UnitContext
  let written = new Uint8Array(kept ?? [])
  let version = 0
  const save = async (bytes: Uint8Array) => {
    written = new Uint8Array(bytes)
    version += 1
    return version
  }
  const writer = new StateWriter(
    new UnitClaim({ fence: 1, snapshot: undefined, save, discard: async () => {} }),
  )
  const entities = new Entities(factory, context, statesIn(kept), {
    clock,
    saveState: (state) => writer.save(state),
    intervalMs: INTERVAL_MS,
    passivateAfterMs,
    snapshotIdle,
    copies: () => [],
    isHere: (id) => !id.startsWith('elsewhere'),
    snapshots: 'asDeclared',
    failed: (id, error) => void failures.push(`${id}: ${(error as Error).message}`),
  })
  const turns = new TurnHost(context, { clock, publish() {}, dateMs: () => 0 }, new Drain(clock))
  const ask = async (id: string, refuseLate?: () => void) =>
    entities.handle(Buffer.concat([entityHead(id), Uint8Array.of(1)]), new Turn(turns), refuseLate)
  const add = async (id: string) => ((await ask(id)) as Uint8Array | undefined)?.[0]
  /** Saves the shard and returns its snapshot. */
  const keep = async () => {
    await entities.save()
    return written
  }
  const list = async (part = 0, parts = 1) => {
    const answer = await entities.handle(shardQuery(JSON.stringify({ part, parts })), new Turn(turns))
    return JSON.parse(Buffer.from(answer!).toString())
  }
  return { entities, turns, clock, control, failures, ask, add, keep, list, written: () => written }
}

export function statesIn(snapshot: Uint8Array | undefined): EntityStates {
  const states = new EntityStates()
  if (snapshot !== undefined) atOnce(states.load(snapshot))
  return states
}

/** Counts its messages. */
export function counter(kept: Uint8Array | undefined): { handle: Entity['handle']; snapshot(): Uint8Array } {
  let count = kept?.[0] ?? 0
  return { handle: () => Uint8Array.of(++count), snapshot: () => Uint8Array.of(count) }
}

export const counterOnly: EntityFactory = (_id, _context, kept) => counter(kept)

/** Lets pending promise callbacks run. */
export const settled = () => new Promise((resolve) => void setImmediate(resolve))
