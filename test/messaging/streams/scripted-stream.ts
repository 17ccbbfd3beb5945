/** One stream whose ends follow a drawn script, and the rules that their observations must obey. */
import { getEventListeners } from 'node:events'
import { expect } from 'vitest'
import { Deferred } from '../../../src/base/time/deferred.js'
import { sleep } from '../../../src/base/time/delays.js'
import { pick, type Random, randomInteger } from '../../../src/base/time/random.js'
import type { Clock } from '../../../src/base/time/virtual-clock.js'
import { type MessageContext, type MessageTransport, message, type Peer } from '../../../src/node/index.js'

const ALL = Number.POSITIVE_INFINITY

function drawScript(random: Random) {
  const some = (max: number) => randomInteger(random, 0, max)
  return {
    kind: pick(random, ['undeclared', 'server', 'bidi'] as const),
    // Three of the large values exceed a window.
    padding: pick(random, [0, 0, 0, 100_000]),
    sends: some(5),
    sourceEnd: pick(random, ['return', 'return', 'throw', 'hang'] as const),
    yieldsFirst: some(2),
    reads: pick(random, [0, 1, 2, ALL, ALL]),
    echoes: random() < 0.5,
    yieldsLast: some(4),
    handlerEnd: pick(random, ['return', 'return', 'throw', 'throwInLoop', 'hang'] as const),
    takes: pick(random, [ALL, ALL, ALL, 1, 3]),
    stop: pick(random, ['never', 'never', 'never', 'cancel', 'signal', 'timeout'] as const),
    stopMs: 1 + some(pick(random, [5, 60, 300])),
  }
}

export class ScriptedStream {
  readonly script
  readonly #type
  readonly #controller = new AbortController()
  readonly #released = new Deferred<void>()
  readonly #source = { starts: 0, ends: 0, end: '', values: [] as string[] }
  readonly #handler = { starts: 0, ends: 0, end: '', input: '', failures: 0, aborts: 0 }
  readonly #opener = { outcome: '', sent: '', hasStopped: false }
  readonly #read: string[] = []
  readonly #yielded: string[] = []
  readonly #received: string[] = []
  #deadlineMs = ALL
  /** When either end last noticed a failure. */
  #failedMs = 0

  constructor(
    private readonly topic: string,
    private readonly clock: Clock,
    private readonly random: Random,
  ) {
    this.script = drawScript(random)
    const { kind } = this.script
    this.#type = message<unknown, string>(topic, kind === 'undeclared' ? {} : ({ stream: kind } as never))
  }

  serve(server: MessageTransport): void {
    server.handleStream(this.#type, (input, context) => this.#handle(input, context))
    server.on('handlerFailed', ({ topic }) => {
      if (topic === this.topic) this.#handler.failures += 1
    })
  }

  async call(peer: Pick<Peer, 'stream'>): Promise<void> {
    const { kind, stop, stopMs, takes } = this.script
    const opener = this.#opener
    const timeoutMs = stop === 'timeout' && kind !== 'undeclared' ? stopMs : undefined
    this.#deadlineMs = this.clock.nowMs() + (timeoutMs ?? ALL)
    const input = kind === 'server' ? this.#value(this.#source.values) : this.#send()
    const options = { signal: this.#controller.signal, timeoutMs }
    const stream = peer.stream(this.#type, input as never, options)
    void stream.sent
      .then(
        () => 'done',
        (error) => this.#outcomeOf(error),
      )
      .then((sent) => Object.assign(opener, { sent }))
    if (stop === 'signal') this.clock.schedule(stopMs, () => this.#stop(() => this.#controller.abort()))
    if (stop === 'cancel') this.clock.schedule(stopMs, () => this.#stop(() => stream.cancel()))
    try {
      for await (const value of stream) {
        if (this.#received.push(value) === takes) return this.#stop(() => (opener.outcome = 'left'))
        await this.#pause()
      }
      opener.outcome = 'done'
    } catch (error) {
      opener.outcome = this.#outcomeOf(error)
    }
  }

  /** Cancels the stream if its script waits forever. Any other stream must have ended by itself. */
  release(): void {
    const waitsForSource = this.#source.end === 'hang' && this.#handler.input === 'reading'
    if (this.#opener.outcome === '') {
      expect(this.#handler.end === 'hang' || waitsForSource, this.#story()).toBe(true)
      this.#stop(() => this.#controller.abort())
    }
    this.#released.resolve()
  }

  /** Returns the opener's outcome. */
  check(): string {
    const [source, handler, opener] = [this.#source, this.#handler, this.#opener]
    const hasTimedOut = this.#failedMs >= this.#deadlineMs
    const isTrue: Record<string, boolean> = {
      done: handler.end === 'return',
      HANDLER: handler.end === 'throw',
      SOURCE: source.end === 'throw',
      left: true,
      ERR_SKEIN_ABORTED: opener.hasStopped,
      ERR_SKEIN_TIMEOUT: hasTimedOut,
      // The timeout has passed while the router was connecting.
      ERR_SKEIN_UNREACHABLE: hasTimedOut && handler.starts === 0,
    }
    const isDisturbed = opener.hasStopped || hasTimedOut || source.end === 'throw'
    const isComplete = opener.outcome === 'done' || opener.outcome === 'HANDLER'
    const hasSentAll = source.end === 'return' || this.script.kind === 'server'
    const rules = {
      'the opener learns a true outcome': isTrue[opener.outcome],
      '`sent` has a true outcome': isTrue[opener.sent] || (opener.sent === 'done' && hasSentAll),
      'the responses arrive in order': startsWith(this.#yielded, this.#received),
      "all responses precede the handler's outcome": !isComplete || startsWith(this.#received, this.#yielded),
      'the inputs arrive in order': startsWith(source.values, this.#read),
      'the input ends only when it is complete':
        handler.input !== 'done' || (hasSentAll && startsWith(this.#read, source.values)),
      'the input fails only for a cause': handler.input !== 'failed' || (isDisturbed && handler.aborts === 1),
      'the signal aborts only for a cause': handler.aborts === 0 || isDisturbed || handler.end === 'throw',
      "a handler's error is reported once": handler.failures === (handler.end === 'throw' ? 1 : 0),
      'the handler runs at most once, and ends': handler.starts <= 1 && handler.ends === handler.starts,
      'the source is closed': source.ends === source.starts,
      'no listener stays': getEventListeners(this.#controller.signal, 'abort').length === 0,
    }
    const broken = Object.entries(rules).flatMap(([rule, holds]) => (holds === true ? [] : [rule]))
    expect(broken, this.#story()).toEqual([])
    return opener.outcome
  }

  async *#send(): AsyncGenerator<string> {
    const source = this.#source
    source.starts += 1
    try {
      while (source.values.length < this.script.sends) {
        await this.#pause()
        yield this.#value(source.values)
      }
      await this.#pause()
      source.end = this.script.sourceEnd
      if (source.end === 'throw') throw failure('SOURCE')
      if (source.end === 'hang') await this.#released.promise
    } finally {
      source.ends += 1
    }
  }

  async *#handle(input: unknown, { signal }: MessageContext): AsyncGenerator<string> {
    const { kind, yieldsFirst, yieldsLast, reads, handlerEnd } = this.script
    const handler = this.#handler
    const aborted = new Promise<void>((resolve) => {
      const note = () => {
        handler.aborts += 1
        this.#failedMs = this.clock.nowMs()
        resolve()
      }
      if (signal.aborted) note()
      else signal.addEventListener('abort', note)
    })
    handler.starts += 1
    try {
      yield* this.#respond(yieldsFirst)
      if (reads > 0) yield* this.#readFrom(kind === 'server' ? [input as string] : (input as never))
      yield* this.#respond(yieldsLast)
      await this.#pause()
      handler.end = handlerEnd === 'throwInLoop' ? 'throw' : handlerEnd
      if (handler.end === 'throw') throw failure('HANDLER')
      if (handler.end === 'hang') await aborted
    } finally {
      handler.ends += 1
    }
  }

  async *#readFrom(values: AsyncIterable<string> | string[]): AsyncGenerator<string> {
    const { reads, echoes, handlerEnd } = this.script
    const handler = this.#handler
    handler.input = 'reading'
    try {
      for await (const value of values) {
        this.#read.push(value)
        yield* this.#respond(echoes ? 1 : 0)
        if (this.#read.length < reads) continue
        handler.input = 'left'
        if (handlerEnd !== 'throwInLoop') return
        handler.end = 'throw'
        throw failure('HANDLER')
      }
      handler.input = 'done'
    } catch (error) {
      if (handler.input === 'reading') handler.input = 'failed'
      throw error
    }
  }

  async *#respond(count: number): AsyncGenerator<string> {
    for (let at = 0; at < count; at++) {
      await this.#pause()
      yield this.#value(this.#yielded)
    }
  }

  #value(log: string[]): string {
    log.push(`${this.topic} ${log.length}`.padEnd(this.script.padding))
    return log.at(-1)!
  }

  #stop(act: () => unknown): void {
    this.#opener.hasStopped = true
    act()
  }

  async #pause(): Promise<void> {
    const ms = pick(this.random, [0, 0, 0, 1, 5, 40])
    if (ms > 0) await sleep(this.clock, ms)
  }

  #outcomeOf(error: unknown): string {
    const { code, cause } = error as { code: string; cause?: { code: string } }
    this.#failedMs = this.clock.nowMs()
    return cause?.code ?? code
  }

  #story(): string {
    const source = { ...this.#source, values: this.#source.values.length }
    const counts = { read: this.#read.length, yielded: this.#yielded.length, received: this.#received.length }
    return JSON.stringify([this.topic, this.script, source, this.#handler, this.#opener, counts])
  }
}

const failure = (code: string) => Object.assign(new Error(code), { code })
const startsWith = (all: string[], first: string[]) => first.every((value, at) => value === all[at])
