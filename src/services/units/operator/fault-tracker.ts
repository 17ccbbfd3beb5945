/**
 * Tracks a node's hung handlers, blocked sessions, and failing units, entities, alarms, saves and stored messages. A
 * synchronous handler that succeeds costs nothing.
 */

import { inCleanContext } from '../../../base/platform/async-context.js'
import { LinkedList } from '../../../base/platform/linked-list.js'
import type { ShellClock } from '../../../base/time/clock.js'
import type { UnitFault } from '../../../cluster/diagnostics/unit-faults.js'
import { textOf } from '../../../messaging/failures.js'
import { BRIEF_FAILURE_MS, FailingTypes } from '../../../messaging/metering/failing-types.js'
import type { Outcome } from '../../../messaging/metering/outcomes.js'
import { dispatchedTypeOf, unitLabel } from '../delivery/call-labels.js'
import type { MessageTable } from '../exactly-once/message-table.js'
import { isCode } from '../lifecycle/errors.js'
import { pathOf, textOfAddressee } from '../unit-names.js'
import { OPERATOR_LIMITS as LIMITS } from './limits.js'
import { typeOfMessage } from './stored-messages.js'

export type LocalFault = Pick<UnitFault, 'reason' | 'name' | 'messageType' | 'count' | 'ids' | 'messages'> & {
  readonly sinceMs: number
  readonly detail?: string | undefined
}

type Row = { -readonly [Key in keyof LocalFault]: LocalFault[Key] } & { ids: string[] }

/** A message, the hook that runs instead of a handler, or a periodic write. */
export type Activity = Uint8Array | '(start)' | '(stop)' | '(alarm)' | '(save)'

const STEPS = ['save', 'load', 'run', 'alarm', 'crash', 'session'] as const
type Step = (typeof STEPS)[number]

/** These steps are retried, and are listed only if they fail again after this time. */
const LISTED_AFTER_MS: Partial<Record<Step, number>> = {
  run: BRIEF_FAILURE_MS,
  alarm: LIMITS.retriesFailingMs,
  session: LIMITS.retriesFailingMs,
}

const UNFINISHED_WRITE =
  'a write has not finished. Check the snapshot store, or the disks of the members with a dataDir'

interface Failure {
  readonly unit: string
  readonly entity: string | undefined
  readonly sinceMs: number
  readonly detail: string
  readonly untilMs: number
  readonly isListed: boolean
}

/** The failures of one entity since its shard came to this node. */
interface EntityErrors {
  readonly count: number
  readonly detail: string
  readonly atMs: number
}

/** A class, so that V8 does not pretenure it: see "Allocation" in docs/internals/data-lanes.md. */
class Tracked {
  previous: Tracked | undefined
  next: Tracked | undefined

  constructor(
    readonly unit: string,
    readonly entity: string | undefined,
    readonly sinceMs: number,
    readonly messageType?: string,
  ) {}
}

function messageTypeOf(activity: Activity): string {
  return typeof activity === 'string' ? activity : (dispatchedTypeOf(activity) ?? '(bytes)')
}

const detailOf = (error: unknown) => textOf(error).slice(0, LIMITS.errorCharactersMax)

export class FaultTracker {
  /** Called when there is a fault to list. Handlers are tracked only while it is set. */
  onFault: (() => void) | undefined
  /** Judges each entity as if it were a message type of its shard. */
  readonly entities = new FailingTypes(() => {}, LIMITS.failuresMax)
  /** By shard and id. The entity that has failed last comes last. */
  readonly errors = new Map<string, Map<string, EntityErrors>>()
  /** All are ordered by age. */
  readonly #running = new LinkedList<Tracked>()
  readonly #failures: Record<Step, Map<string, Failure>> = {
    save: new Map(),
    load: new Map(),
    run: new Map(),
    alarm: new Map(),
    crash: new Map(),
    session: new Map(),
  }
  #timer: { cancel(): void } | undefined

  constructor(
    private readonly clock: ShellClock,
    private readonly tables: () => readonly MessageTable[] = () => [],
  ) {
    this.entities.onFailing = () => this.onFault?.()
  }

  /** The handlers and hooks that have not settled, the oldest first. */
  get running(): readonly Tracked[] {
    return this.#running.toArray()
  }

  /** Takes each failure of an entity's handler, and each success while `entities` is watching. */
  handled(unit: string, entity: string, outcome: Outcome): void {
    this.entities.add({ direction: 'in', type: entity, unit }, outcome, this.clock.nowMs())
    if (outcome.code !== undefined) this.#noteError(unit, entity, outcome.error)
  }

  #noteError(unit: string, entity: string, error: unknown): void {
    const errors = this.errors.get(unit) ?? new Map<string, EntityErrors>()
    const count = 1 + (errors.get(entity)?.count ?? 0)
    errors.delete(entity)
    this.errors.set(unit, errors.set(entity, { count, detail: detailOf(error), atMs: this.clock.nowMs() }))
    if (errors.size > LIMITS.failuresMax / this.errors.size) errors.delete(errors.keys().next().value!)
  }

  /** Returns `result`, and tracks it until it settles. Call it while the message is still readable. */
  watch<T>(unit: string, entity: string | undefined, activity: Activity, result: T): T {
    if (!(result instanceof Promise) || this.onFault === undefined) return result
    const tracked = new Tracked(unit, entity, this.clock.nowMs(), messageTypeOf(activity))
    const end = () => this.#running.delete(tracked)
    this.#running.add(tracked)
    result.then(end, end)
    if (this.#timer === undefined) this.#checkOldest()
    return result
  }

  /** Without `entity`, the step of the whole unit has failed. A session passes a topic and a message. */
  failed(step: Step, unit: string, entity: string | undefined, error: unknown): void {
    const [failures, path, nowMs] = [this.#failures[step], pathOf({ unit, entity }), this.clock.nowMs()]
    if (entity !== undefined && step !== 'session') this.#noteError(unit, entity, error)
    if (!failures.has(path) && failures.size >= LIMITS.failuresMax) return
    const earlier = nowMs < (failures.get(path)?.untilMs ?? 0) ? failures.get(path) : undefined
    const sinceMs = earlier?.sinceMs ?? nowMs
    // Only a message retries a start. An invalid state stays invalid, even if no further message proves it.
    const expires = step === 'load' && !isCode(error, 'ERR_SKEIN_INVALID_STATE')
    // The work that has crashed may be deleted, and then never succeeds. Nothing marks the success of a `run`.
    const isCrash = step === 'crash' || step === 'run'
    const keepMs = isCrash ? LIMITS.crashMs : expires ? LIMITS.failedStartMs : Infinity
    const isListed = nowMs - sinceMs >= (LISTED_AFTER_MS[step] ?? 0)
    failures.set(path, { unit, entity, sinceMs, detail: detailOf(error), untilMs: nowMs + keepMs, isListed })
    if (isListed) this.onFault?.()
  }

  has(step: Step, unit: string, entity: string | undefined): boolean {
    return this.#failures[step].has(pathOf({ unit, entity }))
  }

  /** The step has succeeded, or is no longer needed. */
  recovered(step: Step, unit: string, entity?: string): void {
    const failures = this.#failures[step]
    if (failures.size > 0) failures.delete(pathOf({ unit, entity }))
  }

  /** The unit has left this node. */
  forget(unit: string): void {
    this.errors.delete(unit)
    for (const one of this.running) if (one.unit === unit) this.#running.delete(one)
    for (const failures of Object.values(this.#failures))
      for (const [path, one] of failures) if (one.unit === unit) failures.delete(path)
  }

  close(): void {
    this.onFault = undefined
    this.#timer?.cancel()
  }

  list(): LocalFault[] {
    const nowMs = this.clock.nowMs()
    const rows = new Map<string, Row>()
    const add = (
      reason: LocalFault['reason'],
      { unit, entity, sinceMs }: Pick<Failure, 'unit' | 'entity' | 'sinceMs'>,
      { messageType, detail }: Pick<LocalFault, 'messageType' | 'detail'>,
    ) => {
      const name = unitLabel(unit)
      // A row counts either entities or whole units.
      const key = `${reason} ${entity === undefined} ${name}\0${messageType}`
      const row: Row = rows.get(key) ?? { reason, name, messageType, count: 0, ids: [], sinceMs, detail }
      rows.set(key, row)
      row.count += 1
      if (entity !== undefined && row.ids.length < LIMITS.idsListed) row.ids.push(entity)
      return row
    }
    for (const step of STEPS)
      for (const [path, one] of this.#failures[step])
        if (nowMs >= one.untilMs) this.#failures[step].delete(path)
        else if (one.isListed) add(step, one, one)
    for (const one of this.entities.list(nowMs))
      if (this.errors.has(one.unit) && nowMs - one.sinceMs >= BRIEF_FAILURE_MS)
        add('handler', { ...one, entity: one.type }, one)
    for (const one of this.running) {
      if (nowMs - one.sinceMs < LIMITS.hangMs) break
      if (one.messageType !== '(save)') add('hang', one, one)
      else if (!this.#failures.save.has(one.unit)) add('save', one, { detail: UNFINISHED_WRITE })
    }
    const counted = new Map<string, Row>()
    for (const table of this.tables())
      for (const one of stuckMessagesIn(table, nowMs)) {
        const key = `${one.reason} ${pathOf(one)}\0${one.messageType}`
        const row = counted.get(key) ?? add(one.reason, one, one)
        counted.set(key, row)
        row.messages = (row.messages ?? 0) + 1
        row.sinceMs = Math.min(row.sinceMs, one.sinceMs)
      }
    return [...rows.values()]
  }

  #checkOldest(): void {
    const oldest = this.#running.first
    this.#timer = undefined
    if (oldest === undefined) return
    const leftMs = Math.ceil(oldest.sinceMs + LIMITS.hangMs - this.clock.nowMs())
    if (leftMs <= 0) this.onFault?.()
    this.#timer = inCleanContext(() =>
      this.clock.schedule(leftMs > 0 ? leftMs : LIMITS.hangMs, () => this.#checkOldest()),
    )
  }
}

/** Yields one fault for each message. */
function* stuckMessagesIn({ unit: { name: unit }, outbox, exchange, isShard }: MessageTable, nowMs: number) {
  for (const message of outbox.stuck) {
    const { head, to, error } = message
    const entity = isShard ? head.sender : undefined
    const isOwn = to.unit === unit && to.entity === entity
    const detail = isOwn ? error : `the last attempt at ${textOfAddressee(to)} failed: ${error}`
    const sinceMs = nowMs - (exchange.date.nowMs() - head.atMs)
    const reason = message.isParked ? 'parked' : 'pending'
    yield { reason, unit, entity, sinceMs, detail, messageType: typeOfMessage(message) ?? '(bytes)' } as const
  }
}
