/**
 * What stands around every message of users, on its way out and in. A node without interceptors asks one flag on the way out, and nothing on the way in:
 * handlers are wrapped when the first one is added.
 */
import { SkeinError } from '../../errors.js'
import { callable } from '../../options/checks.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { isBytes, isThenable } from '../bytes.js'
import { checkHeaders, type MessageHeaders } from '../headers.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { BorrowedBytes, Handler, Sender, StreamHandler } from '../messaging.js'
import { InterceptedContext, isAsked } from './message-context.js'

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
 * `next()` goes on, and returns what `send`, `request` or `stream` would, or the handler. Return that or nothing, and it stands; return something
 * else to answer in its place, or throw: the call then fails. It may be asynchronous; but messages keep their order only where it calls `next()` before its
 * first `await`, as it must for a stream that goes out.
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
    const sent = new CallOutcome(() => send(kept))
    const result = this.run(call, sent)
    // Its caller may write into them from now on.
    if (sent.mayComeAfter(result)) kept = new Uint8Array(bytes)
    return sent.atOnce(result, failed) ?? true
  }

  request(call: Call, bytes: Uint8Array, ask: (bytes: Uint8Array) => Promise<Uint8Array>): unknown {
    let kept = bytes
    const asked = new CallOutcome(() => ask(kept))
    const result = this.run(call, asked)
    if (asked.mayComeAfter(result)) kept = new Uint8Array(bytes)
    return result
  }

  stream<T>(call: Call, open: () => T, failed: (error: unknown) => void): T {
    let isLate = false
    const opened = new CallOutcome(() => {
      if (isLate) throw notOpened(call.topic)
      return open()
    })
    const result = this.run(call, opened)
    isLate = true
    const stream = opened.atOnce(result, failed)
    if (stream === undefined) throw notOpened(call.topic)
    return stream
  }

  around(handler: Handler): Handler {
    return (bytes, context) => {
      const kind = isAsked(context) ? 'request' : 'message'
      const call = callOf('in', kind, context.topic, context.from, context.headers)
      let kept = bytes
      const handled = new CallOutcome(() => {
        const answer = handler(kept, new InterceptedContext(context, call.headers))
        // It may be the lent bytes, or memory that the handler uses again, and an interceptor may hold it back.
        return kind === 'request' && isBytes(answer) ? Buffer.from(answer) : answer
      })
      const result = this.run(call, handled)
      // The loan ends here. What came by the large lane is not lent.
      if (context.lane !== 'large' && handled.mayComeAfter(result))
        kept = new Uint8Array(bytes) as BorrowedBytes
      return result as ReturnType<Handler>
    }
  }

  aroundStream(handler: StreamHandler): StreamHandler {
    return (incoming, context) => {
      const call = callOf('in', 'stream', context.topic, context.from, context.headers)
      const handled = new CallOutcome(() => handler(incoming, new InterceptedContext(context, call.headers)))
      const result = this.run(call, handled)
      if (!isThenable(result) || result === handled.value) return result as ReturnType<StreamHandler>
      const late = Promise.resolve(result)
      // Of a stream that is over at once nobody reads the chunks.
      late.catch(() => {})
      return chunksOf(late) as ReturnType<StreamHandler>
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
    const result = interceptor(call, () => inner.run())
    if (result === undefined) return inner.again()
    if (result === inner.value || !isThenable(result)) return result
    return Promise.resolve(result).then((late) => (late === undefined ? inner.again() : late))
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

/** What `next()` has come to when it was last called. */
class CallOutcome<T> {
  value: T | undefined
  private isRun = false
  private thrown: { readonly error: unknown } | undefined

  constructor(private readonly step: () => T) {}

  run(): T {
    this.isRun = true
    this.thrown = undefined
    try {
      this.value = this.step()
      return this.value
    } catch (error) {
      this.thrown = { error }
      throw error
    }
  }

  /** The same outcome, without the step. */
  again(): T | undefined {
    if (this.thrown !== undefined) throw this.thrown.error
    return this.value
  }

  /** Whether interceptors that have returned `result` may still call `next()`, for the first time or again. */
  mayComeAfter(result: unknown): boolean {
    return !this.isRun || (result !== this.value && isThenable(result))
  }

  /** For a caller who cannot wait, though an interceptor may have made a promise of it. Throws what the step has thrown; of any other failure `failed` is told. */
  atOnce(result: unknown, failed: (error: unknown) => void): T | undefined {
    if (!isThenable(result)) return this.value
    const { thrown } = this
    Promise.resolve(result).catch((error) => {
      if (thrown === undefined || error !== thrown.error) failed(error)
    })
    return this.again()
  }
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
