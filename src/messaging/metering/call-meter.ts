/**
 * Counts and times a node's calls by message type. It is the only source of call metrics. An outgoing call is
 * measured where the application makes it, so it counts once, whatever its waits and attempts. While nobody
 * measures, handlers are not wrapped, and a request checks two flags.
 */
import type { SkeinErrorCode } from '../../base/errors.js'
import { isThenable } from '../bytes.js'
import { RESERVED_TOPICS, SUBSCRIBERS, UNIT_TOPIC } from '../dispatch/topic-names.js'
import { RequestDeclined } from '../failures.js'
import type { MessageContext, MessageStream, Sender } from '../types.js'
import { type CallName, type FailingType, FailingTypes } from './failing-types.js'
import { type Outcome, outcomeOfHandler, outcomeOfRequest, outcomeOfStream, SUCCESS } from './outcomes.js'
import { CALL_TRACERS, CURRENT_CALL, callOfAttempt, OutgoingCall } from './outgoing-call.js'

/** The property of a member, client or transport that holds its meter. Other copies of the package read it too. */
export const METER: unique symbol = Symbol.for('skein.callMeter')

/** The method of a node, peer or router that makes a request without measuring it. A client adds a retry there. */
export const UNMEASURED: unique symbol = Symbol.for('skein.unmeasuredRequest')

/** The upper bounds of the latency buckets, in milliseconds. */
export const LATENCY_BOUNDS_MS: readonly number[] = [
  0.25, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000,
]
/** Topics can be generated, so further types of one direction share the name `_OTHER`. */
const TYPES_MAX = 128
const OTHER = '_OTHER'

/** The finished calls of one message type. All figures only grow. */
export interface CallCounts {
  /** `out` for requests and streams that this node began, `in` for the calls and messages that it handled. */
  readonly direction: 'in' | 'out'
  readonly type: string
  /** The unit or sharded name that the calls address. Empty for other calls. */
  readonly unit: string
  readonly calls: number
  /** The failed calls, by the code that a caller gets. */
  readonly errors: Readonly<Partial<Record<SkeinErrorCode, number>>>
  readonly totalMs: number
  /** The calls in each latency bucket. The last bucket has no upper bound. */
  readonly buckets: readonly number[]
}

/** The finished attempts of requests to one peer, of all types. */
export interface PeerCalls {
  calls: number
  errors: number
  totalMs: number
}

/** Gets each call that the meter counts. `peer` is the recipient of an outgoing call's last attempt. */
export type CallObserver = (name: CallName, outcome: Outcome, durationMs: number, peer?: Sender) => void

/** Called once, when a stream ends that had been accepted. */
export type StreamEnded = (failure: { readonly error: unknown } | undefined) => void

/** A message type that the caller has not validated yet. */
type Typed = { readonly topic?: unknown } | undefined

interface Clock {
  nowMs(): number
}

class Series {
  calls = 0
  readonly errors: Partial<Record<SkeinErrorCode, number>> = {}
  totalMs = 0
  readonly buckets: number[] = Array(LATENCY_BOUNDS_MS.length + 1).fill(0)

  constructor(
    readonly direction: CallCounts['direction'],
    readonly type: string,
    readonly unit: string,
  ) {}

  add(latencyMs: number, code: SkeinErrorCode | undefined): void {
    let at = 0
    while (at < LATENCY_BOUNDS_MS.length && latencyMs > LATENCY_BOUNDS_MS[at]!) at += 1
    this.buckets[at]! += 1
    this.calls += 1
    this.totalMs += latencyMs
    if (code !== undefined) this.errors[code] = (this.errors[code] ?? 0) + 1
  }
}

export class CallMeter {
  /** An outgoing call must pass through this meter if it is on, or if `CALL_TRACERS` is not empty. */
  isOn = false
  /** True while calls fail. Only then must the call of a subscriber pass through this meter. */
  isWatching = false
  hasObservers = false
  readonly #series = { in: new Map<string, Series>(), out: new Map<string, Series>() }
  readonly #users = new Set<object>()
  readonly #observers = new Set<CallObserver>()
  /** Undefined until something reads the failing types. */
  #failing: FailingTypes | undefined
  /** The node's clock, once something measures. */
  nowMs: () => number = () => 0

  /** `changed` is called when measuring starts or stops. */
  constructor(private readonly changed: () => void) {}

  /** Measures until each function that this method has returned is called. */
  start(clock: Clock): () => void {
    const stop = () => {
      this.#users.delete(stop)
      this.#switch()
    }
    this.nowMs = clock.nowMs.bind(clock)
    this.#users.add(stop)
    this.#switch()
    return stop
  }

  /** Adds an observer until the returned function is called. It does not start the measuring. */
  observe(observer: CallObserver): () => void {
    this.#observers.add(observer)
    this.hasObservers = true
    return () => {
      this.#observers.delete(observer)
      this.hasObservers = this.#observers.size > 0
    }
  }

  /** From now on, it looks for types that are failing. `onFailing` is called for each of their failures. */
  watchFailures(clock: Clock, onFailing?: () => void): void {
    this.nowMs = clock.nowMs.bind(clock)
    this.#failing ??= new FailingTypes(() => this.#switch())
    this.#failing.onFailing = onFailing
  }

  failingTypes(): FailingType[] {
    return this.#failing?.list(this.nowMs()) ?? []
  }

  counts(): CallCounts[] {
    return [...this.#series.in.values(), ...this.#series.out.values()].map((series) => ({
      ...series,
      errors: { ...series.errors },
      buckets: [...series.buckets],
    }))
  }

  /** Reports the failure of a handler or of an attempt, also while the meter is off. It counts nothing. */
  noteFailure(direction: CallName['direction'], type: string, error?: unknown, unit = ''): void {
    if (this.#failing === undefined) return
    const isFailure =
      direction === 'in'
        ? type === UNIT_TOPIC || isMeasuredTopic(type)
        : isMeasuredTopic(type) && outcomeOfStream(error).code !== undefined
    if (isFailure) this.#failing.suspect({ direction, type, unit }, this.nowMs())
  }

  /**
   * Runs and measures a request on a topic or message type, unless it is skein's own. `send` must not throw.
   * Speed: unless the call is traced or observed, this needs no `OutgoingCall`.
   */
  request<T>(given: unknown, send: () => Promise<T>, unit = ''): Promise<T> {
    const type = typeof given === 'string' ? given : (given as Typed)?.topic
    if (typeof type !== 'string' || type.startsWith(RESERVED_TOPICS)) return send()
    const startedMs = this.isOn ? this.nowMs() : undefined
    const isObserved = this.hasObservers || CALL_TRACERS.size > 0
    const call = isObserved ? new OutgoingCall(type, unit) : undefined
    return (call === undefined ? send() : observed(call, send)).then(
      (value) => {
        if (call === undefined && startedMs !== undefined) this.#add('out', type, unit, startedMs, SUCCESS)
        else this.#end(call ?? new OutgoingCall(type, unit), startedMs, SUCCESS)
        return value
      },
      (error) => {
        this.#end(call ?? new OutgoingCall(type, unit), startedMs, outcomeOfRequest(error))
        throw error
      },
    )
  }

  /** Opens and measures a stream. `open` passes its argument to each attempt, as `OpenOptions.onEnded`. */
  stream<S>(given: unknown, open: (onEnded?: StreamEnded) => S): S {
    const topic = topicOf(given)
    if (!isMeasuredTopic(topic)) return open()
    const call = this.isOn || CALL_TRACERS.size > 0 ? new OutgoingCall(topic) : undefined
    const startedMs = this.isOn ? this.nowMs() : undefined
    const onEnded: StreamEnded = (failure) => {
      if (call !== undefined) this.#end(call, startedMs, failure ? outcomeOfStream(failure.error) : SUCCESS)
      else if (failure !== undefined) this.noteFailure('out', topic, failure.error)
    }
    try {
      const stream =
        call !== undefined && (this.hasObservers || CALL_TRACERS.size > 0)
          ? observed(call, () => open(onEnded))
          : open(onEnded)
      void (stream as MessageStream).sent.catch((error) => onEnded({ error }))
      return stream
    } catch (error) {
      onEnded({ error })
      throw error
    }
  }

  /** Notes the recipient of an attempt that is being made. */
  addressed(topic: string, peer: Sender): void {
    const call = this.hasObservers ? callOfAttempt(topic) : undefined
    if (call !== undefined) call.peer = peer
  }

  /** Runs and measures a handler. */
  handle<T>(type: string, unit: string, context: MessageContext, run: () => T): T {
    const startedMs = this.nowMs()
    try {
      const result = run()
      if (!isThenable(result)) {
        this.addHandled(type, unit, startedMs)
        return result
      }
      // Adopt it once, because the `then` of a query builder runs its query each time.
      const promise = Promise.resolve(result)
      promise.then(
        () => this.addHandled(type, unit, startedMs),
        (error) => this.addThrown(type, unit, startedMs, error, context),
      )
      return promise as T
    } catch (error) {
      this.addThrown(type, unit, startedMs, error, context)
      throw error
    }
  }

  /** Runs and measures a subscriber, which has no caller that could give up. */
  deliver<T>(context: Pick<MessageContext, 'topic'>, run: () => T): T {
    return this.handle(context.topic, SUBSCRIBERS, context as MessageContext, run)
  }

  /** Returns the function that measures a stream handler which starts now, if the meter is on. */
  handleStream(context: MessageContext): StreamEnded | undefined {
    const { topic } = context
    if (!this.isOn || !isMeasuredTopic(topic)) return undefined
    const startedMs = this.nowMs()
    return (failure) =>
      failure === undefined
        ? this.addHandled(topic, '', startedMs)
        : this.addThrown(topic, '', startedMs, failure.error, context)
  }

  addHandled(type: string, unit: string, startedMs: number): void {
    this.#add('in', type, unit, startedMs, SUCCESS)
  }

  /** A call that the handler declines is not counted, because its sender may repeat it. */
  addThrown(type: string, unit: string, startedMs: number, error: unknown, context: MessageContext): void {
    if (!(error instanceof RequestDeclined))
      this.#add('in', type, unit, startedMs, outcomeOfHandler(error, context))
  }

  /** `startedMs` is undefined if the call is only traced. */
  #end(call: OutgoingCall, startedMs: number | undefined, outcome: Outcome): void {
    if (call.isOver) return
    call.isOver = true
    if (CALL_TRACERS.size > 0) for (const tracer of CALL_TRACERS) tracer.ended(call, outcome)
    if (startedMs !== undefined) this.#add('out', call.type, call.unit, startedMs, outcome, call.peer)
  }

  #add(
    direction: CallName['direction'],
    type: string,
    unit: string,
    startedMs: number,
    outcome: Outcome,
    peer?: Sender,
  ): void {
    const nowMs = this.nowMs()
    // Topics can be generated, and can name customers. So subscribers have no metrics by topic.
    const isExported = unit !== SUBSCRIBERS
    if (this.#users.size > 0 && isExported) {
      const known = unit === '' ? this.#series[direction].get(type) : undefined
      const series = known ?? this.#seriesOf(direction, type, unit)
      series.add(nowMs - startedMs, outcome.code)
    }
    const failing = this.#failing
    if (failing !== undefined && (failing.isWatching || outcome.code !== undefined))
      failing.add({ direction, type, unit }, outcome, nowMs)
    if (!this.hasObservers || !isExported) return
    for (const observer of this.#observers)
      observer({ direction, type, unit }, outcome, nowMs - startedMs, peer)
  }

  #seriesOf(direction: CallName['direction'], type: string, unit: string): Series {
    const all = this.#series[direction]
    const key = unit === '' ? type : `${unit}\0${type}`
    const known = all.get(key)
    if (known !== undefined) return known
    if (all.size >= TYPES_MAX && key !== OTHER) return this.#seriesOf(direction, OTHER, '')
    const series = new Series(direction, type, unit)
    all.set(key, series)
    return series
  }

  #switch(): void {
    this.isWatching = this.#failing?.isWatching === true
    if (this.isOn === (this.#users.size > 0 || this.isWatching)) return
    this.isOn = !this.isOn
    this.changed()
  }
}

/** Starts a call that a tracer or an observer follows. */
function observed<T>(call: OutgoingCall, start: () => T): T {
  for (const tracer of CALL_TRACERS) tracer.started(call)
  return CURRENT_CALL.run(call, start)
}

function topicOf(given: unknown): unknown {
  return typeof given === 'string' ? given : (given as Typed)?.topic
}

function isMeasuredTopic(topic: unknown): topic is string {
  return typeof topic === 'string' && !topic.startsWith(RESERVED_TOPICS)
}
