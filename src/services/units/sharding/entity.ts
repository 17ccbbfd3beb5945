/** An entity as users write it. */
import type { Save } from '../save.js'
import type { UnitAnswer, UnitContext } from '../unit.js'

/** One of many things of a kind, such as a cart or a device. */
export interface Entity {
  /** One message at a time. `dispatch` makes one for `message()` types. */
  handle(bytes: Uint8Array): UnitAnswer | Promise<UnitAnswer>
  /**
   * Its state, where it is remembered. Never while a message is handled, unless that asks for it with `context.save()`. `null`: nothing is left of it. Then it
   * ends, and is made anew only for a later message.
   */
  snapshot?(): Uint8Array | null | Promise<Uint8Array | null>
  /** Called when it ends here, after its last message. */
  stop?(): void | Promise<void>
}

/** `name`, `fence` and `signal` are those of the shard. */
export interface EntityContext extends UnitContext {
  /**
   * Keeps the state of this entity as it is now, without waiting for the message that is being handled: await it before you answer, and the change
   * outlives this process. What several entities of a shard ask for in one turn is one write. Resolves and rejects like that of a unit.
   */
  readonly save: Save
  /** Ends this entity after the message that is being handled. Its next message makes it anew: from its state, where it is remembered. */
  passivate(): void
}

/** `kept`: what `snapshot` gave last, where entities are remembered. */
export type EntityFactory = (
  id: string,
  context: EntityContext,
  kept: Uint8Array | undefined,
) => Entity | Promise<Entity>
