/** The types of `sharding` that `state` builds on, so that the two do not import each other. */
import type { EntityFactory } from './entity.js'

export interface ShardedOptions {
  /** Creates an entity when its first message arrives. */
  readonly factory: EntityFactory
  /**
   * The number of shards. Entities move with their shard. It must be equal on all nodes, and cannot change
   * once entities are stored. Default: 64; at most 4096.
   */
  readonly shards?: number | undefined
  /**
   * Persists entities, and restarts them with their state when their shard moves. Requires `dataDir` or
   * `snapshots`. Default: true if `factory` declares its third parameter, through which an entity gets its snapshot.
   * Otherwise a moved entity starts empty with its next message.
   */
  readonly remember?: boolean | undefined
  /**
   * Whether an entity's `snapshot` is saved with each message, before its response and messages leave. A message that
   * throws or cannot be saved is then undone: the entity restarts from its last snapshot. Default: true.
   */
  readonly autoSave?: boolean | undefined
  /**
   * The interval between automatic snapshots if `remember` is true, in milliseconds. With `autoSave: false`, a crash
   * loses the changes since the last snapshot or `context.save()`. Default: 10,000.
   */
  readonly intervalMs?: number | undefined
  /**
   * Stops an entity after this many milliseconds without a message. The next message recreates it, with its
   * state if `remember` is true. By default, entities run until they call `context.passivate()`.
   */
  readonly passivateAfterMs?: number | undefined
  /**
   * Whether periodic snapshots include entities that have had no message since the last one. Set it to false
   * to save CPU time; an entity that changes by itself must then call `context.save()`. Default: true.
   */
  readonly snapshotIdle?: boolean | undefined
  /**
   * How long to wait for an entity's `factory`, and for its handler, `snapshot` and `stop` when its shard
   * moves. It is then fenced and named in a `unitFailed` event. By default a moving shard abandons an entity
   * after 10 s, and only if other entities wait for the move.
   */
  readonly abandonAfterMs?: number | undefined
  /** How long a request's `idempotencyKey` and its response are kept, in milliseconds. Default: 86,400,000. */
  readonly idempotencyWindowMs?: number | undefined
}
