/** Public types for defining sharded entities. */
import type { Save } from '../save.js'
import type { UnitAnswer, UnitContext } from '../unit.js'

/** An object with an id and one live instance in the cluster, such as a cart or a device. */
export interface Entity {
  /** Handles one message at a time. Use `dispatch` for `message()` types. */
  handle(bytes: Uint8Array): UnitAnswer | Promise<UnitAnswer>
  /**
   * Serializes the state. It is called after each message, between messages, or by `context.save()`. Return
   * `null` to delete the state and stop the entity; a later message creates it again.
   */
  snapshot?(): Uint8Array | null | Promise<Uint8Array | null>
  /** Called when the entity stops on this node, after its last message. */
  stop?(): void | Promise<void>
}

/** `name` and `fence` are those of the shard. `signal` aborts when the shard must stop. */
export interface EntityContext extends UnitContext {
  /**
   * Saves this entity's current state without waiting for the handler to return. Await it before an effect
   * outside skein, such as a payment. Saves of one shard in the same event loop turn share a write.
   * Resolves and rejects like `UnitContext.save`.
   */
  readonly save: Save
  /** Stops this entity after the current message. The next one recreates it, with its state if remembered. */
  passivate(): void
}

/** Creates an entity. `kept` is its last snapshot, if `remember` is true and there is one. */
export type EntityFactory = (
  id: string,
  context: EntityContext,
  kept: Uint8Array | undefined,
) => Entity | Promise<Entity>
