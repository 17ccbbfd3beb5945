/** Tracks a node's entities that cannot load and its handlers that hang. A synchronous handler costs nothing. */
import type { UnitFault } from '../../../cluster/diagnostics/unit-faults.js'
import { textOf } from '../../../messaging/failures.js'
import { inCleanContext } from '../../../platform/async-context.js'
import { LinkedList } from '../../../platform/linked-list.js'
import type { ShellClock } from '../../../time/clock.js'
import { SHARD_SIGN } from '../allocation/offer.js'
import { dispatchedTypeOf, unitLabel } from '../delivery/call-labels.js'
import { isCode } from '../lifecycle/errors.js'
import { pathOf } from '../unit-names.js'
import { OPERATOR_LIMITS as LIMITS } from './limits.js'

export type LocalFault = Pick<UnitFault, 'reason' | 'name' | 'messageType' | 'count' | 'ids'> & {
  readonly sinceMs: number
  readonly detail?: string | undefined
}

/** A message, or the hook that runs instead of a handler. */
export type Activity = Uint8Array | '(start)' | '(alarm)'

/** A class, so that V8 does not pretenure it: see "Allocation" in docs/internals/data-lanes.md. */
class Tracked {
  previous: Tracked | undefined
  next: Tracked | undefined
  detail: string | undefined
  untilMs = Number.POSITIVE_INFINITY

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

export class FaultTracker {
  /** Called when there is a fault to list. Handlers are tracked only while it is set. */
  onFault: (() => void) | undefined
  /** Both are ordered by age. */
  readonly #running = new LinkedList<Tracked>()
  readonly #failedStarts = new Map<string, Tracked>()
  #timer: { cancel(): void } | undefined

  constructor(private readonly clock: ShellClock) {}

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

  startFailed(unit: string, entity: string, error: unknown): void {
    const [path, nowMs] = [pathOf({ unit, entity }), this.clock.nowMs()]
    const known = this.#failedStarts.get(path)
    if (known === undefined && this.#failedStarts.size >= LIMITS.failedStartsMax) return
    const tracked = known ?? new Tracked(unit, entity, nowMs)
    tracked.detail = textOf(error).slice(0, LIMITS.errorCharactersMax)
    // An invalid state stays invalid, even if no further message proves it.
    if (!isCode(error, 'ERR_SKEIN_INVALID_STATE')) tracked.untilMs = nowMs + LIMITS.failedStartMs
    this.#failedStarts.set(path, tracked)
    this.onFault?.()
  }

  /** The entity has started, or its state was replaced. */
  recovered(unit: string, entity: string): void {
    if (this.#failedStarts.size > 0) this.#failedStarts.delete(pathOf({ unit, entity }))
  }

  /** The unit has left this node. */
  forget(unit: string): void {
    for (const one of this.#running.toArray()) if (one.unit === unit) this.#running.delete(one)
    for (const [path, one] of this.#failedStarts) if (one.unit === unit) this.#failedStarts.delete(path)
  }

  close(): void {
    this.onFault = undefined
    this.#timer?.cancel()
  }

  list(): LocalFault[] {
    const nowMs = this.clock.nowMs()
    const rows = new Map<string, LocalFault & { count: number; ids: string[] }>()
    const add = (reason: LocalFault['reason'], { unit, entity, messageType, sinceMs, detail }: Tracked) => {
      const name = unitLabel(unit)
      const key = name + SHARD_SIGN + (messageType ?? '')
      const row = rows.get(key) ?? { reason, name, messageType, count: 0, ids: [], sinceMs, detail }
      rows.set(key, row)
      row.count += 1
      if (entity !== undefined && row.ids.length < LIMITS.idsListed) row.ids.push(entity)
    }
    for (const [path, one] of this.#failedStarts)
      if (nowMs < one.untilMs) add('load', one)
      else this.#failedStarts.delete(path)
    for (const one of this.#running.toArray()) if (nowMs - one.sinceMs >= LIMITS.hangMs) add('hang', one)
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
