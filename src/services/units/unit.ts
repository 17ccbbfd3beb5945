/** The common interface of units. `host`, `singleton` and `sharded` adapt user code to it. */

import type { X509Certificate } from 'node:crypto'
import type { Payload } from '../../messaging/bytes.js'
import type { MessageHeaders } from '../../messaging/headers.js'
import type { MessageContext } from '../../messaging/types.js'
import type { Mailbox } from './delivery/mailbox.js'
import type { UnitStorage } from './exactly-once/message-table.js'
import type { SaveKind, UnitState } from './lifecycle/state-writer.js'
import type { Save } from './save.js'
import type { DrainingShard } from './sharding/handoff-drain.js'
import type { TurnResult } from './state/held-response.js'
import type { StateType } from './state/state-type.js'
import type { Turn } from './turns/turn.js'

/** The context of one running instance of a unit. */
export interface UnitContext {
  readonly name: string
  /**
   * The fencing token, which is higher than that of every earlier owner. Pass it with each external write,
   * and have the receiver reject lower tokens: a paused process can briefly continue after a failover.
   */
  readonly fence: number
  /** Aborts when the unit must stop: on a handoff, a failure, shutdown or the loss of the lease. For a singleton or job, also on an undo. */
  readonly signal: AbortSignal
  /** The headers of the current message. Read them inside `handle`; they are empty at other times. */
  readonly headers: MessageHeaders
  /** The caller's certificate, as in `MessageContext`. Read it inside `handle`; it is undefined at other times. */
  readonly certificate?: X509Certificate | undefined
  /**
   * Returns the milliseconds until the deadline of the current request, or `Infinity` outside one. It is absent only
   * in a context that the application has built, as for a test.
   */
  readonly remainingMs?: (() => number) | undefined
  /**
   * Resolves when it is safe to continue. That is normally immediate; after a process pause, the node must
   * first confirm its ownership. Await it before each step of long work. Rejects with the reason of `signal`
   * once that has aborted.
   */
  ready(): Promise<void>
  /**
   * Saves the current state. In a handler, it commits the changes and messages so far, and a later throw returns to
   * this point. Elsewhere, as in `run`, it first waits for a running handler to end. Resolves with the version, or with
   * undefined if the state is unchanged. Rejects with `ERR_SKEIN_FENCED` or `_STORAGE`, or with `_INVALID_OPTION` if
   * there is no state to store.
   */
  readonly save: Save
}

/** A handler's response. Returning nothing sends an empty one. */
export type UnitAnswer = Payload | undefined | void

/** Persists a state as it is when the write begins. See `UnitContext.save`. */
export type SaveState = (state: UnitState, kind?: SaveKind) => Promise<number | undefined>

/** Called just before a message is handled. Throws if it has expired or must not be handled here. */
export interface RefuseLate {
  (): void
  /** For load shedding in the mailbox. */
  readonly unit?: string
  readonly context?: MessageContext
  /** The message is an entity's alarm. This is not part of its bytes, so no caller can send one. */
  readonly isAlarm?: boolean
}

export interface RunningUnit {
  /** If true, messages are not serialized, and `handle` gets borrowed bytes. */
  readonly isConcurrent?: boolean
  /** Where it stores messages, receipts and keys. */
  readonly storage?: UnitStorage | undefined
  /** A persisted unit starts the `turn` itself. Any other gets only the bytes. */
  readonly handle?:
    | ((
        bytes: Uint8Array,
        turn: Turn,
        refuseLate?: RefuseLate,
        mayUseInPlace?: boolean,
      ) => TurnResult | Promise<TurnResult>)
    | undefined
  /** Serializes the state. Called between messages, or by `context.save()`. */
  readonly snapshot?: (() => Uint8Array | Promise<Uint8Array>) | undefined
  /**
   * An alternative to `snapshot`: the unit saves itself through the `saveState` argument of `start`. `inTurn`
   * runs a task between messages.
   */
  readonly save?:
    | ((kind: SaveKind, inTurn: (task: () => Promise<void>) => Promise<void>) => Promise<number | undefined>)
    | undefined
  /** The background work. It should resolve soon after the signal aborts. */
  readonly work?: Promise<void> | undefined
  /** A unit that has this drains before an orderly stop. */
  readonly interrupt?: DrainingShard['interrupt']
  readonly stop?: (() => void | Promise<void>) | undefined
  /**
   * Shortens the second interval between periodic snapshots to this share. Units that have started together
   * then take turns at the disks.
   */
  readonly snapshotPhase?: number
}

export interface UnitProgram {
  /** Whether the unit has snapshots. `start` then receives the latest one. */
  readonly isPersisted: boolean
  /** True if responses wait for their save, so that a stop without a final snapshot loses nothing acknowledged. */
  readonly savesBeforeResponse?: boolean
  /** The typed state of a singleton or job. */
  readonly stateType?: StateType | undefined
  readonly intervalMs: number
  /** The option `idempotencyWindowMs`. */
  readonly keyWindowMs?: number | undefined
  /** True if `start` may be the work itself, and return only when the unit stops. */
  readonly mayRunInStart?: boolean
  /** How long it may take to start, and to stop. Undefined: it is waited for until the node shuts down. */
  readonly abandonAfterMs?: number | undefined
  /** Why no unit of the group can start with this node's configuration, if that is known. */
  fault?(): string | undefined
  /** Called for each message that is refused because the unit is stopping. */
  refused?(unit: string, bytes: Uint8Array): void
  /** `saveState` and `mailbox` are for units that implement `save`. The former is undefined if the unit is not persisted. */
  start(
    context: UnitContext,
    snapshot: Uint8Array | undefined,
    saveState: SaveState | undefined,
    mailbox: Mailbox,
  ): RunningUnit | Promise<RunningUnit>
}
