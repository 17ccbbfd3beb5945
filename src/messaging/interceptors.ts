/**
 * What stands around every message of users, on its way out and in. A node without interceptors asks one flag on the way out, and nothing on the way in:
 * handlers are wrapped when the first one is added.
 */
import { SkeinError } from '../errors.js'
import { callable } from '../options/checks.js'
import { InvalidOptionError } from '../options/invalid-option.js'
import { isThenable } from './bytes.js'
import { checkHeaders, type MessageHeaders } from './headers.js'
import { MESSAGING_LIMITS } from './limits.js'
import { isAsked } from './message-context.js'
import type { BorrowedBytes, Handler, MessageContext, Sender, StreamHandler } from './messaging.js'

/** One message, request or stream. */
export interface Call {
  /** `out`: this node sends it. `in`: a handler here is about to get it. */
  readonly direction: 'in' | 'out'
  readonly kind: 'message' | 'request' | 'stream'
  /** Of what is sent to units `skein:unit`, and of what is published `skein:topic`. */
  readonly topic: string
  /** Whom it is for, or who has sent it. */
  readonly peer: Sender
  /** What is written into them before `next()` is sent along, or shown to the handler. */
  readonly headers: Record<string, string>
}

/**
 * `next()` goes on, and returns what `send`, `request` or `stream` would, or the handler. Return that, or throw: the call then fails. It may be
 * asynchronous; but messages keep their order only where it calls `next()` before its first `await`, as it must for a stream that goes out.
 */
export type Interceptor = (call: Call, next: () => unknown) => unknown

/** What nodes begin with that are made from now on. */
export const FOR_NEW_NODES = new Set<Interceptor>()

export class Interceptors {
  isOn = FOR_NEW_NODES.size > 0
  /** Never changed in place: a call goes through those that it began with. */
  private list: readonly Interceptor[] = [...FOR_NEW_NODES]

  /** `changed`: `isOn` may be different. */
  constructor(private readonly changed: () => void) {}

  /** The first one is the outermost. Returns what takes it away. */
  add(interceptor: Interceptor): () => void {
    callable()(interceptor, 'interceptor')
    const { interceptorsMax } = MESSAGING_LIMITS
    if (this.list.length >= interceptorsMax)
      throw new InvalidOptionError('interceptor', interceptor, `no more than ${interceptorsMax} on one node`)
    // A function of its own, so that the same one may be added twice.
    const own: Interceptor = (call, next) => interceptor(call, next)
    this.set([...this.list, own])
    return () => this.set(this.list.filter((other) => other !== own))
  }

  /** `failed`: told of what goes wrong once this has returned. */
  send(
    call: Call,
    bytes: Uint8Array,
    send: (bytes: Uint8Array) => boolean,
    failed: (error: unknown) => void,
  ): boolean {
    let kept = bytes
    const first = new FirstOutcome<boolean>()
    const result = this.run(call, () => first.of(() => send(kept)))
    if (!isThenable(result)) return first.value ?? true
    // Its caller may write into them from now on.
    if (first.value === undefined) kept = new Uint8Array(bytes)
    return first.atOnce(result as PromiseLike<unknown>, failed) ?? true
  }

  async request(
    call: Call,
    bytes: Uint8Array,
    ask: (bytes: Uint8Array) => Promise<Uint8Array>,
  ): Promise<unknown> {
    // They may be sent later, or again.
    const kept = new Uint8Array(bytes)
    return this.run(call, () => ask(kept))
  }

  stream<T>(call: Call, open: () => T, failed: (error: unknown) => void): T {
    let isLate = false
    const first = new FirstOutcome<T>()
    const result = this.run(call, () => {
      if (isLate) throw notOpened(call.topic)
      return first.of(open)
    })
    isLate = true
    const stream = isThenable(result) ? first.atOnce(result as PromiseLike<unknown>, failed) : first.value
    if (stream === undefined) throw notOpened(call.topic)
    return stream
  }

  around(handler: Handler): Handler {
    return (bytes, context) => {
      const call = callOf(
        'in',
        isAsked(context) ? 'request' : 'message',
        context.topic,
        context.from,
        context.headers,
      )
      let kept = bytes
      const result = this.run(call, () => handler(kept, withHeaders(context, call.headers)))
      // The loan ends here, and the handler may be yet to come. What came by the large lane is not lent.
      if (isThenable(result) && context.lane !== 'large') kept = new Uint8Array(bytes) as BorrowedBytes
      return result as ReturnType<Handler>
    }
  }

  aroundStream(handler: StreamHandler): StreamHandler {
    return (incoming, context) => {
      const call = callOf('in', 'stream', context.topic, context.from, context.headers)
      const result = this.run(call, () => handler(incoming, withHeaders(context, call.headers)))
      return (isThenable(result) ? chunksOf(result) : result) as ReturnType<StreamHandler>
    }
  }

  private set(list: readonly Interceptor[]): void {
    this.list = list
    this.isOn = list.length > 0
    this.changed()
  }

  private run(call: Call, last: () => unknown): unknown {
    const { list } = this
    const from = (at: number): unknown => {
      const interceptor = list[at]
      return interceptor === undefined ? last() : interceptor(call, () => from(at + 1))
    }
    return from(0)
  }
}

/** Throws `ERR_SKEIN_INVALID_OPTION` for what are no headers. */
export function callOf(
  direction: Call['direction'],
  kind: Call['kind'],
  topic: string,
  peer: Sender,
  headers: MessageHeaders | undefined,
): Call {
  const given = direction === 'out' && headers !== undefined ? checkHeaders(headers) : headers
  return { direction, kind, topic, peer, headers: Object.assign(Object.create(null), given) }
}

/** What a call that returns at once has come to, though an asynchronous interceptor has made a promise of it. */
class FirstOutcome<T> {
  value: T | undefined
  private thrown: { readonly error: unknown } | undefined

  of(run: () => T): T {
    try {
      this.value = run()
      return this.value
    } catch (error) {
      this.thrown = { error }
      throw error
    }
  }

  /** Throws what the call has thrown; of any other failure `failed` is told. */
  atOnce(rest: PromiseLike<unknown>, failed: (error: unknown) => void): T | undefined {
    const thrown = this.value === undefined ? this.thrown : undefined
    rest.then(undefined, (error) => {
      if (thrown === undefined || error !== thrown.error) failed(error)
    })
    if (thrown !== undefined) throw thrown.error
    return this.value
  }
}

/** All else is read from the context itself, which notes that a request was given up. */
function withHeaders(context: MessageContext, headers: MessageHeaders): MessageContext {
  return Object.create(context, {
    headers: { value: headers, enumerable: true },
    signal: { get: () => context.signal },
  })
}

async function* chunksOf(handled: unknown): AsyncGenerator<unknown> {
  const result = (await handled) as Partial<AsyncIterable<unknown>> | undefined
  if (typeof result?.[Symbol.asyncIterator] === 'function') yield* result as AsyncIterable<unknown>
}

function notOpened(topic: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_INVALID_OPTION',
    `stream ${JSON.stringify(topic)} was not opened: an interceptor has not called next() before it returned, or before its first await`,
  )
}
