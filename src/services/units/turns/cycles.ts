/**
 * Ends cycles of units that wait for each other (E9). A turn that keeps the requests of other turns waiting sends a
 * *probe* along its own requests. If the probe returns, the youngest waiting request of that cycle is refused.
 *
 * skein cannot see whether a handler awaits its request. So each request gets a moment before it is refused.
 */
import { inCleanContext } from '../../../base/platform/async-context.js'
import type { ShellClock } from '../../../base/time/clock.js'
import { DeliveryFailure } from '../../../cluster/events/handler-failure.js'
import * as json from '../../../wire/json.js'
import { UNIT_LIMITS } from '../limits.js'
import { type Addressee, pathOf, topicOf } from '../unit-names.js'
import { nameIn } from './call-chain.js'

/** A request in the mailbox of `unit` and `entity`. `caller` is the link of the turn that waits for it. */
interface Wait extends Addressee {
  readonly caller: string
  /** When it arrived, in Unix milliseconds. All probes of a cycle must choose the same request. */
  readonly atMs: number
}

export interface Probe {
  readonly entity?: string | undefined
  /** The links of the turns that it has passed. */
  readonly path: readonly string[]
  /** Counts the probes of the first turn's unit. */
  readonly round: number
  readonly youngest?: Wait | undefined
  /** The probe has returned, and now goes to the mailbox of `youngest`. */
  readonly isClosed?: boolean | undefined
}

const ENTITY = json.optional(json.text)
export const PROBE = json.object<Probe>({
  entity: ENTITY,
  path: json.list(json.text, UNIT_LIMITS.cycleLengthMax),
  round: json.count,
  youngest: json.optional(
    json.object<Wait>({ unit: json.text, entity: ENTITY, caller: json.text, atMs: json.finite }),
  ),
  isClosed: json.optional(json.flag),
})

/** A running turn with unanswered requests to units. */
export interface AwaitingTurn {
  readonly link: string
  /** The link of the turn whose request it handles. */
  readonly caller: string | undefined
  readonly requests: ReadonlySet<{ readonly addressee?: Addressee | undefined }>
  /** The last round of each probe that has passed it, by the probe's first link. */
  rounds?: Map<string, number>
}

interface Waiting extends Wait {
  readonly sinceMs: number
  refuse(error: Error): void
}

interface Queue {
  readonly waiting: Set<Waiting>
  timer: { cancel(): void } | undefined
  /** It doubles while no request arrives, because only a new request can close a cycle. */
  delayMs: number
}

export interface CyclePorts {
  readonly clock: ShellClock
  dateMs(): number
  send(unit: string, probe: Probe): void
}

export class Cycles {
  /** By entity. */
  readonly awaiting = new Map<string | undefined, AwaitingTurn>()
  readonly #queues = new Map<string | undefined, Queue>()
  #round = 0

  constructor(
    private readonly unit: string,
    private readonly ports: CyclePorts,
  ) {}

  /** Tracks a request that waits in a mailbox, until the returned function is called. */
  add(entity: string | undefined, caller: string, refuse: Waiting['refuse']): () => void {
    const { clock, dateMs } = this.ports
    const { cycleGraceMs } = UNIT_LIMITS
    const waiting = { unit: this.unit, entity, caller, atMs: dateMs(), sinceMs: clock.nowMs(), refuse }
    const queue = this.#queues.get(entity) ?? { waiting: new Set(), timer: undefined, delayMs: Infinity }
    this.#queues.set(entity, queue)
    queue.waiting.add(waiting)
    if (queue.delayMs > cycleGraceMs) this.#probeAfter(entity, queue, cycleGraceMs)
    return () => {
      if (!queue.waiting.delete(waiting) || queue.waiting.size > 0) return
      queue.timer?.cancel()
      this.#queues.delete(entity)
    }
  }

  receive(probe: Probe): void {
    const { entity, path, round } = probe
    const turn = this.awaiting.get(entity)
    const caller = probe.isClosed ? probe.youngest?.caller : path.at(-1)
    const waiting = [...(this.#queues.get(entity)?.waiting ?? [])].findLast((one) => one.caller === caller)
    if (turn === undefined || (waiting === undefined && turn.caller !== caller)) return
    if (probe.isClosed) return waiting && this.#refuse(waiting, turn.link, path)
    const youngest = waiting !== undefined && isYounger(waiting, probe.youngest) ? waiting : probe.youngest
    if (path[0] === turn.link)
      return (
        youngest &&
        this.ports.send(youngest.unit, { ...probe, entity: youngest.entity, youngest, isClosed: true })
      )
    turn.rounds ??= new Map()
    if (turn.rounds.get(path[0]!) === round || path.length >= UNIT_LIMITS.cycleLengthMax) return
    turn.rounds.set(path[0]!, round)
    this.#forward(turn, { path, round, youngest })
  }

  #probeAfter(entity: string | undefined, queue: Queue, delayMs: number): void {
    const { clock } = this.ports
    const { cycleGraceMs, cycleProbeMaxMs } = UNIT_LIMITS
    const onTimer = () => {
      const turn = this.awaiting.get(entity)
      if (turn !== undefined) this.#forward(turn, { path: [], round: ++this.#round })
      const isRecent = [...queue.waiting].at(-1)!.sinceMs > clock.nowMs() - 2 * cycleGraceMs
      this.#probeAfter(entity, queue, isRecent ? cycleGraceMs : Math.min(2 * delayMs, cycleProbeMaxMs))
    }
    queue.timer?.cancel()
    queue.delayMs = delayMs
    queue.timer = inCleanContext(() => clock.schedule(delayMs, onTimer))
  }

  #forward({ link, requests }: AwaitingTurn, probe: Probe): void {
    const recipients = new Map<string, Addressee>()
    for (const { addressee } of requests)
      if (addressee !== undefined) recipients.set(pathOf(addressee), addressee)
    const path = [...probe.path, link]
    for (const { unit, entity } of recipients.values()) this.ports.send(unit, { ...probe, entity, path })
  }

  /** `link` is the turn ahead of the request. */
  #refuse(waiting: Waiting, link: string, path: readonly string[]): void {
    const at = path.indexOf(link)
    if (at < 0 || this.ports.clock.nowMs() < waiting.sinceMs + UNIT_LIMITS.cycleGraceMs) return
    const names = [...path.slice(at), ...path.slice(0, at), link].map(nameIn)
    const why = `the request would wait for ever, in the cycle ${names.join(' -> ')}. It was not handled. Pass the data with the first request, or use send() for one of the calls`
    waiting.refuse(new DeliveryFailure(topicOf(waiting), new Error(why), 'start'))
  }
}

function isYounger(a: Wait, b: Wait | undefined): boolean {
  return b === undefined || a.atMs > b.atMs || (a.atMs === b.atMs && a.caller > b.caller)
}
