/**
 * Knows which handler of a unit is running, so that its calls can wait for its save. A *turn* is one run of such a
 * handler.
 *
 * Speed: before Node.js 24, `AsyncLocalStorage` slows every promise of the process. So a variable names the turn
 * until the program shows a handler that may be asynchronous.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { types } from 'node:util'
import { processWide } from '../../base/platform/process-wide.js'

/** A call that a handler makes. Calls with the same `to` keep their order. */
interface Call {
  readonly to: unknown
  readonly topic: string
}

export interface TurnMessage extends Call {
  readonly bytes: number
  send(): unknown
}

export interface TurnRequest<T> extends Call {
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
  readonly isOver: boolean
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

/** Speed: a call first reads `count`, the number of turns in progress, which costs it no function call. */
export const TURNS = processWide('turns', {
  count: 0,
  current: undefined as RunningTurn | undefined,
  storage: undefined as AsyncLocalStorage<RunningTurn> | undefined,
})

/** A timer that outlives its handler belongs to no turn. */
export function runningTurn(): RunningTurn | undefined {
  const turn = TURNS.current ?? TURNS.storage?.getStore()
  return turn?.isOver === false ? turn : undefined
}

/** The turn that must see a request now, if any. */
export function requestingTurn(): RunningTurn | undefined {
  return TURNS.count === 0 || TURNS.current?.isCalling === true ? undefined : runningTurn()
}

/** The turn that must hold a one-way message now, if any. */
export function holdingTurn(): RunningTurn | undefined {
  const turn = requestingTurn()
  return turn?.holdsMessages === true ? turn : undefined
}

/** Runs the code of a handler, and what it awaits, in a turn. */
export function enterTurn<T>(turn: RunningTurn, task: () => T): T {
  return TURNS.storage === undefined ? inTurnNow(turn, task) : TURNS.storage.run(turn, task)
}

/** Runs only the synchronous part of `task` in a turn. */
export function inTurnNow<T>(turn: RunningTurn, task: () => T): T {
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

/** Matches a chain of promises, and the helpers to which compilers reduce an `async` function. */
const USES_PROMISES = /\.then\(|\bPromise\b|\b_+(await|async)/

/** Any other handler shows that it is asynchronous only when it returns a promise. */
export function noteHandler(handler: unknown): void {
  if (TURNS.storage !== undefined || typeof handler !== 'function') return
  if (types.isAsyncFunction(handler) || USES_PROMISES.test(Function.prototype.toString.call(handler)))
    followAwaits()
}

/** Binds the rest of a handler, which runs after a promise, to the current turn. */
export function resumeTurn<Value, T>(task: (value: Value) => T): (value: Value) => T {
  const turn = runningTurn()
  if (turn === undefined) return task
  followAwaits()
  return (value) => enterTurn(turn, () => task(value))
}
