/** `sharded`: many entities, spread over all nodes that offer them. Each runs once, and messages find it by its name. */

import { callable, flag, integer } from '../../../options/checks.js'
import { namesOf, Reader } from '../../../options/reader.js'
import { TIMER_DELAY_MAX_MS } from '../../../time/clock.js'
import type { Unit } from '../delivery/unit-proxy.js'
import { WORK_LIMITS } from '../limits.js'
import { pathOf } from '../unit-names.js'
import type { LiveWork } from '../unit-service.js'
import type { EntityFactory } from './entity.js'
import { proxyOf, type ShardedProxy, shardCount, shardOfEntity, type UnitPost } from './proxy.js'
import { Entities } from './shard.js'
import { ShardCount, type ShardCountPorts } from './shard-count.js'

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
  /**
   * How long to wait for an entity's `factory`, and for its handler, `snapshot` and `stop` when its shard
   * moves. It is then fenced and named in a `unitFailed` event. By default a moving shard abandons an entity
   * after 10 s, and only if other entities wait for the move.
   */
  readonly abandonAfterMs?: number | undefined
}

/** An entity under its name, wherever it runs. */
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
  intervalMs: true,
  passivateAfterMs: true,
  snapshotIdle: true,
  abandonAfterMs: true,
})
const interval = integer(10, 86_400_000)
const patience = integer(1, TIMER_DELAY_MAX_MS)

export function sharded(
  work: LiveWork,
  post: UnitPost,
  name: string,
  options: ShardedOptions,
  stored?: ShardCountPorts,
): Sharded {
  const reader = new Reader(options, '', KEYS, new Map())
  const factory = reader.required('factory', callable<EntityFactory>())
  const shards = reader.optional('shards', shardCount, WORK_LIMITS.shards)
  const passivateAfterMs = reader.optional('passivateAfterMs', patience, undefined)
  const snapshotIdle = reader.optional('snapshotIdle', flag, true)
  const intervalMs = reader.optional('intervalMs', interval, WORK_LIMITS.snapshotIntervalMs)
  const abandonAfterMs = reader.optional('abandonAfterMs', interval, undefined)
  const isKept = reader.optional('remember', flag, false)
  const count =
    stored && new ShardCount(name, shards, { ...stored, snapshots: isKept ? stored.snapshots : undefined })
  const running = new Map<string, Entities>()
  const offer = { group: name, placement: 'spread', shards, standBy: undefined } as const
  work.offer(offer, {
    isKept,
    refused: (shard, bytes) => running.get(shard)?.refused(bytes),
    intervalMs,
    start: async (context, kept, keep) => {
      if (count !== undefined) await count.verify(context.name, context.fence)
      const entities = new Entities(factory, context, kept, {
        clock: work.clock,
        keep,
        copies: () => work.life(context.name)?.copies(),
        intervalMs,
        passivateAfterMs,
        snapshotIdle,
        abandonAfterMs,
        isHere: (id) => shardOfEntity(name, shards, id) === context.name,
        failed: (id, error) => work.tellFailure(pathOf({ unit: context.name, entity: id }), error),
      })
      await entities.ready()
      running.set(context.name, entities)
      return {
        isConcurrent: true,
        handle: (bytes, refuseLate, headers) => entities.handle(bytes, refuseLate, headers),
        save: () => entities.save(),
        stop: () => entities.stop().finally(() => running.delete(context.name)),
      }
    },
  })
  return {
    ...proxyOf(post, name, shards),
    get shardsHere() {
      return work.countOf(name)
    },
    close: () => work.withdraw(name),
    [Symbol.asyncDispose]: () => work.withdraw(name),
  }
}
