/**
 * Knows which handler of a unit is running, so that its calls can wait for its save. A *turn* is one run of such a
 * handler.
 *
 * Speed: before Node.js 24, `AsyncLocalStorage` slows every promise of the process. So a variable names the turn
 * until a unit with a state handles a message, or another unit shows an asynchronous handler.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { types } from 'node:util'
import { processWide } from '../../base/platform/process-wide.js'

export interface TurnMessage {
  /** Messages to the same recipient keep their order. */
  readonly to: unknown
  readonly topic: string
  readonly bytes: number
  send(): unknown
}

export interface TurnRequest<T> {
  /** If it is defined, the changes so far are saved, and the held messages to this recipient leave first. */
  readonly to?: unknown
  /** Defined for a request to a unit. */
  readonly addressee?: { readonly unit: string; readonly entity?: string | undefined } | undefined
  readonly topic: string
  /** The signal that the handler has passed. */
  readonly signal?: AbortSignal | undefined
  /** What bounds the wait for a save. */
  limits(): { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined }
  /** `leftMs` is the rest of the timeout, and undefined if the request has not waited. */
  start(leftMs: number | undefined): Promise<T>
}

export interface HeldAmount {
  messages: number
  bytes: number
}

export interface RunningTurn {
  readonly isRunning: boolean
  readonly isUndone: boolean
  /** True while the turn itself makes a call that it has intercepted. */
  readonly isCalling: boolean
  /** False if the unit has no state to save. */
  readonly holdsMessages: boolean
  /** Throws `ERR_SKEIN_OUTBOX_FULL`. */
  hold(message: TurnMessage): void
  heldFor(to: unknown): Readonly<HeldAmount> | undefined
  request<T>(request: TurnRequest<T>): Promise<T>
  /** Notes that the handler may wait for a call until it ends. */
  awaitsUntilEnd(): void
  /** The header that names this turn and those that wait for it. */
  chainHeader(): Readonly<Record<string, string>>
}

/**
 * Speed: a call first reads `count`, which costs it no function call. It counts the turns in progress, and those that
 * were undone, because nothing tells when their last branch ends.
 */
export const TURNS = processWide('runningTurns', {
  count: 0,
  current: undefined as RunningTurn | undefined,
  storage: undefined as AsyncLocalStorage<RunningTurn | undefined> | undefined,
})

function currentTurn(): RunningTurn | undefined {
  return TURNS.current ?? TURNS.storage?.getStore()
}

/** A timer that outlives its handler belongs to no turn. */
export function runningTurn(): RunningTurn | undefined {
  const turn = currentTurn()
  return turn?.isRunning === true ? turn : undefined
}

/** The turn that must see a request now, if any. */
export function requestingTurn(): RunningTurn | undefined {
  return TURNS.count === 0 || TURNS.current?.isCalling === true ? undefined : runningTurn()
}

/** The turn that must hold or drop a one-way message now, if any. */
export function holdingTurn(): RunningTurn | undefined {
  const turn = TURNS.current?.isCalling === true ? undefined : currentTurn()
  return turn?.holdsMessages === true && (turn.isRunning || turn.isUndone) ? turn : undefined
}

/** Runs work that belongs to no message, although a handler may have caused it. */
export function outsideTurns<T>(task: () => T): T {
  return currentTurn() === undefined ? task() : inTurnNow(undefined, () => enterTurn(undefined, task))
}

/** Runs the code of a handler, and what it awaits, in a turn. */
export function enterTurn<T>(turn: RunningTurn | undefined, task: () => T): T {
  return TURNS.storage === undefined ? inTurnNow(turn, task) : TURNS.storage.run(turn, task)
}

/** Runs only the synchronous part of `task` in a turn. */
export function inTurnNow<T>(turn: RunningTurn | undefined, task: () => T): T {
  const outer = TURNS.current
  TURNS.current = turn
  try {
    return task()
  } finally {
    TURNS.current = outer
  }
}

/** Makes all later turns last beyond an `await`. Returns false if they did so already. */
export function followAwaits(): boolean {
  if (TURNS.storage !== undefined) return false
  TURNS.storage = new AsyncLocalStorage()
  return true
}

/** For a unit without a state. Any other handler shows that it is asynchronous when it returns a promise. */
export function noteHandler(handler: unknown): void {
  if (types.isAsyncFunction(handler)) followAwaits()
}

/** Binds the rest of a handler, which runs after a promise, to the current turn. */
export function resumeTurn<Value, T>(task: (value: Value) => T): (value: Value) => T {
  const turn = runningTurn()
  if (turn === undefined) return task
  followAwaits()
  return (value) => enterTurn(turn, () => task(value))
}
