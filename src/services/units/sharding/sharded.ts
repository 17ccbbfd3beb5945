/** `sharded`: many entities, spread over all nodes that offer them. Each runs once, and messages find it by its name. */
import { callable, flag, integer, text } from '../../../options/checks.js'
import { namesOf, Reader } from '../../../options/reader.js'
import { TIMER_DELAY_MAX_MS } from '../../../time/clock.js'
import { shardOf, unitsOf } from '../allocation/offer.js'
import { hashOf } from '../allocation/placement.js'
import type { Unit } from '../delivery/unit-proxy.js'
import { WORK_LIMITS } from '../limits.js'
import { pathOf } from '../unit-names.js'
import type { LiveWork } from '../unit-service.js'
import type { EntityFactory } from './entity.js'
import { type EntityList, entityList } from './entity-list.js'
import { Entities } from './shard.js'

export interface ShardedOptions {
  /** Makes an entity when the first message for it comes. */
  readonly factory: EntityFactory
  /** Entities move together with their shard. The same on all nodes that offer this name. Default 64, at most 4096. */
  readonly shards?: number | undefined
  /** Entities run again, with their state, wherever their shard goes. Takes a `dataDir` or `snapshots`. Default false: with their next message. */
  readonly remember?: boolean | undefined
  /** Of what is remembered. Default 10_000. */
  readonly intervalMs?: number | undefined
  /**
   * An entity without messages for so long ends, and its next message makes it anew: from its state, if `remember` is true, or else from nothing. Default: entities
   * stay, unless they call `context.passivate()`.
   */
  readonly passivateAfterMs?: number | undefined
  /**
   * Remembered entities are asked for their `snapshot` every `intervalMs` even without a message since the last one. With false idle ones cost no processor
   * time, and one that changes by itself calls `context.save()`. Default true.
   */
  readonly snapshotIdle?: boolean | undefined
}

/** An entity under its name, wherever it runs. */
export type EntityPeer = Unit

export interface Sharded extends AsyncDisposable {
  readonly name: string
  /** Throws `ERR_SKEIN_INVALID_OPTION`. */
  entity(id: string): EntityPeer
  /** Those of all nodes, without making any: that run now, or whose state is kept. */
  entities(): EntityList
  /** How many shards run on this node now. */
  readonly shardsHere: number
  /** Hands the shards of this node over to others. */
  close(): Promise<void>
}

/** What carries messages. */
export interface UnitPost {
  unit(name: string): Unit
  entity(shard: string, id: string): Unit
}

const KEYS = namesOf<ShardedOptions>({
  factory: true,
  shards: true,
  remember: true,
  intervalMs: true,
  passivateAfterMs: true,
  snapshotIdle: true,
})
const shardCount = integer(1, WORK_LIMITS.shardsMax)
const interval = integer(10, 86_400_000)
const patience = integer(1, TIMER_DELAY_MAX_MS)
const entityName = text(WORK_LIMITS.entityBytesMax)

export function sharded(work: LiveWork, post: UnitPost, name: string, options: ShardedOptions): Sharded {
  const reader = new Reader(options, '', KEYS, new Map())
  const factory = reader.required('factory', callable<EntityFactory>())
  const shards = reader.optional('shards', shardCount, WORK_LIMITS.shards)
  const passivateAfterMs = reader.optional('passivateAfterMs', patience, undefined)
  const snapshotIdle = reader.optional('snapshotIdle', flag, true)
  const intervalMs = reader.optional('intervalMs', interval, WORK_LIMITS.snapshotIntervalMs)
  const shardOfEntity = (id: string) => shardOf(name, hashOf(id) % shards)
  const offer = { group: name, placement: 'spread', shards, standBy: undefined } as const
  work.offer(offer, {
    isKept: reader.optional('remember', flag, false),
    intervalMs,
    start: async (context, kept, keep) => {
      const entities = new Entities(factory, context, kept, {
        clock: work.clock,
        keep,
        copies: () => work.life(context.name)?.copies(),
        intervalMs,
        passivateAfterMs,
        snapshotIdle,
        isHere: (id) => shardOfEntity(id) === context.name,
        failed: (id, error) => work.tellFailure(pathOf({ unit: context.name, entity: id }), error),
      })
      await entities.ready()
      return {
        isConcurrent: true,
        handle: (bytes, refuseLate, headers) => entities.handle(bytes, refuseLate, headers),
        save: () => entities.save(),
        stop: () => entities.stop(),
      }
    },
  })
  return {
    name,
    entity: (id) => post.entity(shardOfEntity(entityName(id, 'id')), id),
    entities: () => entityList(unitsOf(offer), (shard) => post.unit(shard)),
    get shardsHere() {
      return work.countOf(name)
    },
    close: () => work.withdraw(name),
    [Symbol.asyncDispose]: () => work.withdraw(name),
  }
}
