/** Warns of calls that work as they always have, but probably not as the program intends. */
import { needsAction } from '../../options/default-logger.js'
import type { Logger } from '../../options/types.js'

/** Topics can be generated, so the number of warnings has a bound. */
const WARNINGS_MAX = 256

export class ProgramWarnings {
  readonly #warned = new Set<string>()

  /** The node sets `logger` before the application can make a call. */
  constructor(public logger?: Logger) {}

  /** Warns once for each `code` and `subject`, through the logger or else as a process warning. */
  once(code: string, subject: string, text: string): void {
    const key = `${code} ${subject}`
    if (this.logger === undefined || this.#warned.has(key) || this.#warned.size >= WARNINGS_MAX) return
    this.#warned.add(key)
    needsAction(this.logger, code, subject).warn({ code }, text)
  }

  /** A generator that `handle` gets never runs, and its caller receives `{}`. */
  checkHandler(topic: string, handler: unknown): void {
    if (!String(Object(handler)[Symbol.toStringTag]).endsWith('GeneratorFunction')) return
    const text = `the handler of ${JSON.stringify(topic)} is a generator, whose values handle() does not send. Declare the type with stream: 'server' or 'bidi', and use handleStream() and stream()`
    this.once('SKEIN_GENERATOR_HANDLER', topic, text)
  }

  onStoppedRequest(topic: string): void {
    const text = `an interceptor stopped the request ${JSON.stringify(topic)} without a result, so its caller sees a success with an empty response. To refuse a request, throw an error. To pass it on, return next()`
    this.once('SKEIN_INTERCEPTOR_STOPPED', topic, text)
  }

  onStoppedStream(topic: string): void {
    const text = `an interceptor stopped the stream ${JSON.stringify(topic)} without a result, so its caller sees a success without values. To refuse a stream, throw an error. To pass it on, return next()`
    this.once('SKEIN_INTERCEPTOR_STOPPED', `stream ${topic}`, text)
  }
}
