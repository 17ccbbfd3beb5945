/** A unit as the node sees it that runs it. `host`, `singleton` and `sharded` make theirs of what users write. */
import type { Payload } from '../../messaging/bytes.js'
import type { MessageHeaders } from '../../messaging/headers.js'
import type { UnitState } from './lifecycle/state-writer.js'
import type { Save } from './save.js'

/** What a unit knows of where it runs. */
export interface UnitContext {
  readonly name: string
  /**
   * Its incarnation: higher than that of any owner before. Hand it to whatever the unit writes to, and let that refuse a lower one: a process that stood
   * still may go on for a moment after another has taken over.
   */
  readonly fence: number
  /** Aborted when it is to stop. */
  readonly signal: AbortSignal
  /** Of the message that is being handled, so read them within `handle`; empty at other times. */
  readonly headers: MessageHeaders
  /**
   * Resolves at once, or, after this process stood still for long, when it is sure again that it still is a member. Await it before each step of
   * long work. Rejects with the signal's reason once that is aborted.
   */
  ready(): Promise<void>
  /**
   * Keeps the state as it is now, without waiting for the message that is being handled: for use in `handle` and `run`. Resolves with the
   * version; undefined where nothing is kept, or nothing has changed. Rejects with `ERR_SKEIN_FENCED`, `_STORAGE`.
   */
  readonly save: Save
}

/** What a message is answered with; nothing is no bytes. */
export type UnitAnswer = Payload | undefined | void

/** Keeps a state as it is when its write begins: see `UnitContext.save`. */
export type KeepState = (state: UnitState) => Promise<number | undefined>

/** Throws once nobody waits for the answer any more: called when a message has its turn. */
export type RefuseLate = () => void

export interface RunningUnit {
  /** One message at a time, unless it sees to that itself: then `handle` alone is told the headers, and not the context. */
  readonly isConcurrent?: boolean
  readonly handle?:
    | ((
        bytes: Uint8Array,
        refuseLate: RefuseLate,
        headers?: MessageHeaders,
      ) => UnitAnswer | Promise<UnitAnswer>)
    | undefined
  /** Never while a message is handled. */
  readonly snapshot?: (() => Uint8Array | Promise<Uint8Array>) | undefined
  /** Instead of `snapshot`: takes its state when nothing changes it, and keeps it with what `start` was given. */
  readonly save?: (() => Promise<number | undefined>) | undefined
  /** Resolves when its own work is done, or soon after the signal. */
  readonly work?: Promise<void> | undefined
  readonly stop?: (() => void | Promise<void>) | undefined
}

export interface UnitProgram {
  /** Whether `start` is to be given what was kept last. */
  readonly isKept: boolean
  readonly intervalMs: number
  /** `start` may be the work itself, and return only when that is to stop. */
  readonly mayRunInStart?: boolean
  /** How long it may take to start, and to stop. Undefined: it is waited for until the node shuts down. */
  readonly abandonAfterMs?: number | undefined
  /** Called for each message that is refused because the unit is stopping. */
  refused?(unit: string, bytes: Uint8Array): void
  /** `keep`: for those that `save` themselves; undefined where nothing is kept. */
  start(
    context: UnitContext,
    snapshot: Uint8Array | undefined,
    keep: KeepState | undefined,
  ): RunningUnit | Promise<RunningUnit>
}
