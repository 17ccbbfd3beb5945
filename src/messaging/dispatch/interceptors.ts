/**
 * The interceptor chain around application messages. Without interceptors, sending checks one flag and
 * receiving costs nothing, because handlers are wrapped only when the first interceptor is added.
 */
import type { X509Certificate } from 'node:crypto'
import { SkeinError } from '../../base/errors.js'
import { callable } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import {
  currentContext,
  inCleanContext,
  inOwnContext,
  type SavedContext,
} from '../../base/platform/async-context.js'
import { andThen, type NowOrLater, whenDone } from '../../base/platform/now-or-later.js'
import { processWide } from '../../base/platform/process-wide.js'
import { Deferred } from '../../base/time/deferred.js'
import { isBytes, isThenable, type Payload } from '../bytes.js'
import { certificateOf } from '../caller-certificate.js'
import { textOf } from '../failures.js'
import { checkHeaders, emptyRecord, type MessageHeaders, type StoredContext } from '../headers.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { hasCaller, InterceptedContext } from '../message-context.js'
import type { BorrowedBytes, Handler, MessageContext, Sender, StreamHandler } from '../types.js'
import { isSource, withCheckedEnd, yieldResponses } from './results.js'
import { withDeclaredErrors } from './stream-errors.js'
import { type Subject, subjectOf } from './subject.js'

/** Describes the message, request or stream being intercepted. */
export interface Call {
  /** `out` if this node is sending, `in` if a local handler is about to run. */
  readonly direction: 'in' | 'out'
  readonly kind: 'message' | 'request' | 'stream'
  /** The topic or message type, also of a publication or a call to a unit. Plain bytes to a unit have `skein:unit`. */
  readonly topic: string
  /** The name of the singleton, hosted unit or sharded type that the call addresses, if any. */
  readonly unit?: string | undefined
  /** The id of the entity that the call addresses, if any. */
  readonly entity?: string | undefined
  /** The recipient of an outgoing call, or the sender of an incoming one. */
  readonly peer: Sender
  /** Of an incoming call: the caller's certificate, as in `MessageContext`. */
  readonly certificate?: X509Certificate | undefined
  /** Changes made before `next()` are sent to the peer or passed to the handler. */
  readonly headers: Record<string, string>
}

/**
 * Wraps a call. `next()` continues the chain and returns the result of `send`, `request`, `stream` or the
 * handler. Return that result or `undefined` to keep it, return another value to replace it, or throw to fail
 * the call. A request or stream fails if the interceptor neither calls `next()` nor returns a result.
 *
 * An interceptor may be async, but message order is preserved only if it calls `next()` before its first
 * `await`.
 */
export type Interceptor = (call: Call, next: () => unknown) => unknown

/** Interceptors that every node created from now on starts with. */
export const FOR_NEW_NODES = processWide('interceptorsForNewNodes', new Set<Interceptor>())

export class Interceptors {
  isOn = FOR_NEW_NODES.size > 0
  /** Copied on write, so that a call in progress keeps the chain that it started with. */
  private list: readonly Interceptor[] = [...FOR_NEW_NODES]

  /** `changed` is called whenever an interceptor is added or removed. */
  constructor(private readonly changed: () => void) {}

  /** Adds an interceptor inside the existing ones. Returns a function that removes it. */
  add(interceptor: Interceptor): () => void {
    callable()(interceptor, 'interceptor')
    const { interceptorsMax } = MESSAGING_LIMITS
    if (this.list.length >= interceptorsMax)
      throw new InvalidOptionError('interceptor', interceptor, `no more than ${interceptorsMax} on one node`)
    // Wrap it, so that two registrations of the same function can be removed separately.
    const own: Interceptor = (call, next) => interceptor(call, next)
    this.set([...this.list, own])
    return () => this.set(this.list.filter((other) => other !== own))
  }

  /** Intercepts an outgoing message. `failed` receives errors that occur after this method has returned. */
  send(
    call: Call,
    bytes: Uint8Array,
    send: (bytes: Uint8Array) => boolean,
    failed: (error: unknown) => void,
  ): boolean {
    let kept = bytes
    const sent = new CallOutcome(() => send(kept))
    const result = this.run(call, sent)
    // The caller may reuse its buffer before a delayed `next()` reads it.
    if (sent.mayRunLater(result)) kept = new Uint8Array(bytes)
    return sent.syncOutcome(result, failed) ?? true
  }

  /** `stored` replaces the async context of a stored message, once that is gone. */
  request(
    call: Call,
    payload: Payload,
    ask: (payload: Payload) => Promise<Uint8Array>,
    stored?: StoredContext,
  ): unknown {
    let kept = payload
    const asked = new CallOutcome(() => ask(kept))
    const result = this.run(call, asked, stored === undefined ? this.list : restoring(this.list, stored))
    if (typeof payload !== 'string' && asked.mayRunLater(result)) kept = new Uint8Array(payload)
    return result
  }

  /**
   * Finds what the interceptors derive from the current async context, with one-way copies that do not leave. No real
   * attempt can replace them, because the result must be saved before the first:
   *
   * 1. One in this context gives the headers.
   * 2. If there are any, one in an empty context shows which need no context, such as a token.
   * 3. If a header has another value there, one more in this context tells a default from a nonce or a time.
   */
  storedContext(subject: Subject, peer: Sender, given?: MessageHeaders): NowOrLater<StoredContext> {
    const pass = (thrown: unknown[] = []) => {
      const call = callOf('out', 'message', subject, peer, given)
      const last = new CallOutcome(async () => {})
      const headers = () => call.headers
      const ended = whenDone(() => this.run(call, last, skipping(this.list, thrown)), headers, headers)
      return last.hasRun ? call.headers : ended
    }
    const refusals: unknown[] = []
    return andThen(pass(refusals), (own) => {
      const all = Object.entries(own).filter(([, text]) => typeof text === 'string')
      const headerNames = refusals.length === 0 ? all.map(([name]) => name) : undefined
      return andThen(all.length === 0 ? own : inCleanContext(pass), (usual) => {
        const different = all.filter(([name, text]) => text !== usual[name])
        return andThen(different.some(([name]) => usual[name] !== undefined) ? pass() : own, (again) => {
          const derived = different.filter(
            ([name, text]) => usual[name] === undefined || text === again[name],
          )
          return {
            contextHeaders: derived.length === 0 ? undefined : Object.fromEntries(derived),
            headerNames,
          }
        })
      })
    })
  }

  /**
   * Returns a promise if an interceptor awaits before `next()`. `failed` receives the errors that occur after the stream
   * has opened.
   */
  stream<T>(call: Call, open: () => T, failed: (error: unknown) => void): T | Promise<T> {
    let isOver = false
    let late: Deferred<T> | undefined
    const opened = new CallOutcome(() => {
      if (isOver) throw notOpened(call.topic)
      const stream = open()
      isOver = late !== undefined
      late?.resolve(stream)
      return stream
    })
    const result = this.run(call, opened)
    if (opened.hasRun || !isThenable(result)) {
      isOver = true
      const stream = opened.syncOutcome(result, failed)
      if (stream === undefined) throw notOpened(call.topic)
      return stream
    }
    late = new Deferred()
    const { promise, reject } = late
    const fail = (error: unknown) => {
      isOver = true
      if (opened.value === undefined) reject(error)
      else failed(error)
    }
    Promise.resolve(result).then(() => isOver || fail(notOpened(call.topic)), fail)
    return promise
  }

  /**
   * Each call gets its own async context, so that an `enterWith` does not reach the next message of a batch.
   * `declare` recognizes the declared errors of the handler's message type, which an interceptor may throw too.
   */
  around(
    handler: Handler,
    declare?: (thrown: unknown) => unknown,
    admit?: (...given: Parameters<Handler>) => void,
  ): Handler {
    return (bytes, context) => {
      admit?.(bytes, context)
      const kind = hasCaller(context) ? 'request' : 'message'
      const call = incomingCall(kind, subjectOf(context.topic, bytes), context)
      let kept = bytes
      const handled = new CallOutcome(() => {
        const answer = handler(kept, new InterceptedContext(context, call.headers))
        // Copy the response: it may be borrowed or reused memory, and an interceptor may delay sending it.
        return kind === 'request' && isBytes(answer) ? Buffer.from(answer) : answer
      })
      const list = kind === 'request' && declare !== undefined ? declaring(this.list, declare) : this.list
      const result = inOwnContext(() => this.run(call, handled, list))
      // Copy borrowed bytes for a delayed `next()`. Messages on the large lane own their memory.
      if (context.lane !== 'large' && handled.mayRunLater(result))
        kept = new Uint8Array(bytes) as BorrowedBytes
      return result as ReturnType<Handler>
    }
  }

  /** Like `around`, for a stream handler. */
  aroundStream(handler: StreamHandler, declare?: (thrown: unknown) => unknown): StreamHandler {
    return (incoming, context) => {
      const call = incomingCall('stream', { topic: context.topic }, context)
      const handled = new CallOutcome(() => {
        const responses = handler(incoming, new InterceptedContext(context, call.headers))
        return inCurrentContext(withCheckedEnd(call.topic, responses))
      })
      const list = this.list.map(
        (interceptor): Interceptor =>
          (_, next) => {
            const run = () => interceptor(call, next)
            const own = declare === undefined ? run() : withDeclaredErrors(run, declare)
            // An interceptor may wrap the chunks in a generator, which belongs to the context of the outer ones.
            return own === handled.value ? own : laterInCurrentContext(own)
          },
      )
      const result = inOwnContext(() => this.run(call, handled, list))
      if (!isThenable(result) || result === handled.value) return result as ReturnType<StreamHandler>
      const late = Promise.resolve(result)
      // Avoid an unhandled rejection if the stream ends before its chunks are read.
      late.catch(() => {})
      return yieldResponses(call.topic, late) as ReturnType<StreamHandler>
    }
  }

  private set(list: readonly Interceptor[]): void {
    this.list = list
    this.isOn = list.length > 0
    this.changed()
  }

  private run(call: Call, last: CallOutcome<unknown>, list = this.list, at = 0): unknown {
    const interceptor = list[at]
    if (interceptor === undefined) return last.run()
    const inner = new CallOutcome(() => this.run(call, last, list, at + 1))
    let isStopped = false
    const result = interceptor(call, () => {
      if (isStopped) throw stopped(call)
      return inner.run()
    })
    const conclude = (own: unknown) => {
      isStopped = !inner.hasRun && lacksResult(call, own)
      if (isStopped) throw stopped(call)
      return own === undefined ? inner.replay() : own
    }
    return result === inner.value || !isThenable(result)
      ? conclude(result)
      : Promise.resolve(result).then(conclude)
  }
}

/**
 * Creates a `Call` with a mutable copy of the headers. Throws `ERR_SKEIN_INVALID_OPTION` for invalid headers.
 */
export function callOf(
  direction: Call['direction'],
  kind: Call['kind'],
  subject: Subject,
  peer: Sender,
  headers: MessageHeaders | undefined,
  context?: MessageContext,
): Call {
  const given = direction === 'out' && headers !== undefined ? checkHeaders(headers) : headers
  const copy = emptyRecord()
  if (given !== undefined) for (const name of Object.keys(given)) copy[name] = given[name]!
  return new InterceptedCall(direction, kind, subject, peer, copy, context)
}

function incomingCall(kind: Call['kind'], subject: Subject, context: MessageContext): Call {
  return callOf('in', kind, subject, context.from, context.headers, context)
}

const CONTEXT = Symbol.for('skein.contextOfCall')

/** The context of an incoming call. It also reads the calls of other copies of the package. */
export function contextOf(call: Call): MessageContext {
  return Reflect.get(call, CONTEXT)
}

class InterceptedCall implements Call {
  declare readonly topic: string
  declare readonly unit?: string
  declare readonly entity?: string
  readonly #context: MessageContext | undefined

  constructor(
    readonly direction: Call['direction'],
    readonly kind: Call['kind'],
    subject: Subject,
    readonly peer: Sender,
    readonly headers: Record<string, string>,
    context: MessageContext | undefined,
  ) {
    Object.assign(this, subject)
    this.#context = context
  }

  get [CONTEXT](): MessageContext | undefined {
    return this.#context
  }

  get certificate(): X509Certificate | undefined {
    return this.direction === 'in' ? certificateOf(this.peer) : undefined
  }
}

/** Converts the error of each interceptor, so that those around it see a declared error as such. */
function declaring(list: readonly Interceptor[], declare: (thrown: unknown) => unknown): Interceptor[] {
  const onError = (error: unknown) => {
    throw declare(error)
  }
  return list.map(
    (interceptor) => (call, next) =>
      whenDone(
        () => interceptor(call, next),
        (value) => value,
        onError,
      ),
  )
}

/** Passes over each interceptor that throws before its `next()`, and adds the error to `thrown`. */
function skipping(list: readonly Interceptor[], thrown: unknown[]): Interceptor[] {
  return list.map((interceptor) => (call, next) => {
    const inner = new CallOutcome(next)
    const onError = (error: unknown) => {
      if (inner.hasRun) throw error
      thrown.push(error)
      return next()
    }
    return whenDone(
      () => interceptor(call, () => inner.run()),
      (value) => value,
      onError,
    )
  })
}

/**
 * The chain for an attempt whose async context is gone. An interceptor that throws may only miss that context. So an
 * accepted message still leaves, unless it would lack one of its headers.
 */
function restoring(
  list: readonly Interceptor[],
  { contextHeaders, headerNames }: StoredContext,
): Interceptor[] {
  const thrown: unknown[] = []
  const restore: Interceptor = ({ headers }, next) => {
    Object.assign(headers, contextHeaders)
    const lacking = thrown.length === 0 ? undefined : headerNames!.find((name) => headers[name] === undefined)
    if (lacking === undefined) return next()
    throw new Error(`no interceptor has added the header ${lacking}: ${thrown.map(textOf).join('; ')}`)
  }
  return [...(headerNames === undefined ? list : skipping(list, thrown)), restore]
}

/** Runs one step of the chain and records its latest result or error. */
class CallOutcome<T> {
  value: T | undefined
  hasRun = false
  private thrown: { readonly error: unknown } | undefined

  constructor(private readonly step: () => T) {}

  run(): T {
    this.hasRun = true
    this.thrown = undefined
    try {
      this.value = this.step()
      return this.value
    } catch (error) {
      this.thrown = { error }
      throw error
    }
  }

  /** Returns or throws the recorded outcome without running the step again. */
  replay(): T | undefined {
    if (this.thrown !== undefined) throw this.thrown.error
    return this.value
  }

  /** Whether interceptors that have returned `result` may still call `next()`, for the first time or again. */
  mayRunLater(result: unknown): boolean {
    return !this.hasRun || (result !== this.value && isThenable(result))
  }

  /**
   * Returns or throws the step's outcome for a synchronous caller. A later interceptor error goes to
   * `failed`.
   */
  syncOutcome(result: unknown, failed: (error: unknown) => void): T | undefined {
    if (!isThenable(result)) return this.value
    const { thrown } = this
    Promise.resolve(result).catch((error) => {
      if (thrown === undefined || error !== thrown.error) failed(error)
    })
    return this.replay()
  }
}

/** Whether the caller would get nothing if an interceptor returned `result` without calling `next()`. */
function lacksResult({ kind, direction }: Call, result: unknown): boolean {
  if (kind === 'request') return result === undefined || result === null
  return kind === 'stream' && direction === 'in' && !isSource(result)
}

function stopped({ kind, topic }: Call): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_INVALID_OPTION',
    `an interceptor stopped the ${kind} ${JSON.stringify(topic)} without a result. To refuse it, throw an error. To pass it on, return next(), or a promise that waits for next()`,
  )
}

function notOpened(topic: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_INVALID_OPTION',
    `stream ${JSON.stringify(topic)} was not opened: an interceptor returned without calling next(). To refuse the stream, throw an error`,
  )
}

// Keeps a stream handler in the async context of its interceptors. A generator runs in the context of its
// consumer, which is outside every `AsyncLocalStorage.run` that was around its creation.

/** The results that already have a context. The innermost one contains the stores of the others. */
const bound = new WeakSet<object>()

/** Binds each step of an async iterable to the current context. Other values pass unchanged. */
function inCurrentContext<T>(result: T): T {
  return bindIterable(result, currentContext())
}

/** Like `inCurrentContext`, but also for the promise of an async iterable. */
function laterInCurrentContext(result: unknown): unknown {
  const context = currentContext()
  if (!isThenable(result)) return bindIterable(result, context)
  return Promise.resolve(result).then((late) => bindIterable(late, context))
}

function bindIterable<T>(value: T, context: SavedContext): T {
  if (typeof value !== 'object' || value === null || bound.has(value)) return value
  return Symbol.asyncIterator in value ? bindMethods(value, context) : value
}

/** Returns a proxy, because an interceptor may use other members of the result, such as those of a `Readable`. */
function bindMethods<T extends object>(object: T, context: SavedContext): T {
  // The target has no properties of its own, so a frozen object breaks no invariant of proxies.
  const proxy: T = new Proxy(Object.create(object), {
    set: (_, key, value) => Reflect.set(object, key, value),
    get(_, key) {
      const member: unknown = Reflect.get(object, key)
      if (typeof member !== 'function' || key === 'constructor') return member
      return (...args: unknown[]) => {
        const result = context.runInAsyncScope(member as (...args: unknown[]) => object, object, ...args)
        if (result === object) return proxy
        return key === Symbol.asyncIterator ? bindMethods(result, context) : result
      }
    },
  })
  bound.add(proxy)
  return proxy
}
