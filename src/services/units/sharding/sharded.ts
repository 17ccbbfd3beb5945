/** `sharded`: distributes entities over the nodes that declare them, and routes messages by entity id. */

import { callable, flag, integer } from '../../../base/options/checks.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../../base/options/reader.js'
import { type ShellClock, TIMER_DELAY_MAX_MS } from '../../../base/time/clock.js'
import { concurrencyCheck } from '../../../messaging/flow/handle-options.js'
import { inSlices } from '../../snapshots/changes/slices.js'
import { type Offer, SHARD_SIGN } from '../allocation/offer.js'
import type { Unit } from '../delivery/unit.js'
import { keyWindowOf } from '../host.js'
import { UNIT_LIMITS } from '../limits.js'
import type { StatefulShardedOptions } from '../state/options.js'
import { entitiesWithState, hasState } from '../state/stateful.js'
import type { StoredVersion } from '../state-versions.js'
import { pathOf } from '../unit-names.js'
import type { UnitService } from '../unit-service.js'
import type { EntityFactory } from './entity.js'
import { EntityStates } from './entity-states.js'
import type { ShardedOptions } from './ports.js'
import { proxyOf, type ShardedProxy, shardCount, shardNumberOf, type UnitSender } from './proxy.js'
import { Entities } from './shard.js'
import { ShardCount, type ShardCountPorts } from './shard-count.js'

/** A proxy for one entity, wherever it runs. */
export type EntityPeer = Unit

export interface Sharded extends ShardedProxy, AsyncDisposable {
  /** How many shards run on this node now. */
  readonly shardsHere: number
  /** Hands the shards of this node over to others. */
  close(): Promise<void>
}

const KEYS = namesOf<ShardedOptions>({
  factory: true,
  shards: true,
  remember: true,
  autoSave: true,
  intervalMs: true,
  passivateAfterMs: true,
  snapshotIdle: true,
  abandonAfterMs: true,
  idempotencyWindowMs: true,
})
const FORMS =
  'pass { state, handle } or { factory } to host entities. On a node that only calls them, use await shardedProxy(name)'
const interval = integer(10, 86_400_000)
const delayCheck = integer(1, TIMER_DELAY_MAX_MS)

/**
 * Staggers the periodic snapshots of the shards, so that they do not all write at once. The fractions of its
 * multiples are evenly spread, also for the few shards of one node.
 */
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2

export function sharded(
  units: UnitService,
  sender: UnitSender,
  name: string,
  options: ShardedOptions | StatefulShardedOptions<object>,
  countPorts?: ShardCountPorts,
): Sharded {
  const isTyped = hasState(options)
  const { reader, factory, type } = isTyped
    ? entitiesWithState(units, name, options as StatefulShardedOptions<object>)
    : readFactory(options)
  const shards = reader.optional('shards', shardCount, UNIT_LIMITS.shards)
  const passivateAfterMs = reader.optional('passivateAfterMs', delayCheck, undefined)
  const idleDefault = isTyped ? Math.ceil(UNIT_LIMITS.idlePolls / shards) : true
  const snapshotIdle = reader.optional('snapshotIdle', flag, idleDefault)
  const intervalMs = reader.optional('intervalMs', interval, UNIT_LIMITS.snapshotIntervalMs)
  const abandonAfterMs = reader.optional('abandonAfterMs', interval, undefined)
  const alarmConcurrency = reader.optional('alarmConcurrency', concurrencyCheck, undefined)
  const { isPersisted, snapshots } = readPersistence(reader, factory)
  const count =
    countPorts &&
    new ShardCount(name, shards, { ...countPorts, snapshots: isPersisted ? countPorts.snapshots : undefined })
  const running = new Map<string, Entities>()
  const offer = offerOf(name, shards, type?.version)
  units.offer(offer, {
    isPersisted,
    savesBeforeResponse: snapshots === 'eachMessage',
    refused: (shard, bytes) => running.get(shard)?.refused(bytes),
    intervalMs,
    keyWindowMs: keyWindowOf(options),
    fault: () => count?.fault,
    start: async (context, snapshot, saveState) => {
      if (count !== undefined) await count.verify(context.name, context.fence)
      const number = Number(context.name.slice(name.length + SHARD_SIGN.length))
      const version = type && units.trackVersion(context, type.version)
      const states = await loadStates(snapshot, units.clock, version)
      const entities = new Entities(factory, context, states, {
        clock: units.clock,
        faults: units.faults,
        type,
        alarms: units.alarmHost(name, context.name, alarmConcurrency),
        saveState,
        snapshots,
        copies: () => units.supervisor(context.name)?.copies(),
        intervalMs,
        passivateAfterMs,
        snapshotIdle,
        abandonAfterMs,
        isFenced: () => units.supervisor(context.name)?.isFenced === true,
        operated: () => ({ parcels: units.parcels, table: units.supervisor(context.name)?.turns?.table }),
        isHere: (id) => shardNumberOf(id, shards) === number,
        failed: (id, error) => units.reportFailure(pathOf({ unit: context.name, entity: id }), error),
      })
      await entities.ready()
      running.set(context.name, entities)
      return {
        isConcurrent: true,
        storage: entities.storage,
        snapshotPhase: 1 - ((number * GOLDEN_RATIO) % 1),
        handle: entities.handle.bind(entities),
        save: () => entities.save(),
        interrupt: () => entities.stopping.interrupt(),
        stop: () => entities.stop().finally(() => running.delete(context.name)),
      }
    },
  })
  return handleOf(units, sender, name, shards, running)
}

function offerOf(group: string, shards: number, stateVersion: number | undefined): Offer {
  return { group, placement: 'spread', shards, standBy: undefined, stateVersion }
}

function readPersistence(reader: Reader, factory: object) {
  // A shard is claimed before any entity exists. Only a factory that takes `kept` can restore a snapshot.
  const remember = reader.optional('remember', flag, undefined)
  const isPersisted = remember ?? (typeof factory !== 'function' || factory.length > 2)
  const autoSave = reader.optional('autoSave', flag, true) && isPersisted
  const snapshots = autoSave ? 'eachMessage' : isPersisted || remember === false ? 'asDeclared' : 'refused'
  return { isPersisted, snapshots } as const
}

function handleOf(
  units: UnitService,
  sender: UnitSender,
  name: string,
  shards: number,
  running: ReadonlyMap<string, Entities>,
): Sharded {
  units.loads.add(name, running)
  return {
    ...proxyOf(sender, name, shards),
    get shardsHere() {
      return units.countOf(name)
    },
    close: () => units.withdraw(name),
    [Symbol.asyncDispose]: () => units.withdraw(name),
  }
}

async function loadStates(snapshot: Uint8Array | undefined, clock: ShellClock, version?: StoredVersion) {
  const states = new EntityStates(clock, version?.observe)
  if (snapshot !== undefined) await inSlices(states.load(snapshot), clock)
  version?.loaded()
  return states
}

function readFactory(options: unknown) {
  if (typeof options !== 'object' || options === null)
    throw new InvalidOptionError('options', options, `an object: ${FORMS}`)
  const reader = new Reader(options, '', KEYS)
  if ((options as Partial<ShardedOptions>).factory === undefined)
    throw new InvalidOptionError('factory', undefined, `a function: ${FORMS}`)
  return { reader, type: undefined, factory: reader.required('factory', callable<EntityFactory>()) }
}
