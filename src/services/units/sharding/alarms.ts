/**
 * The sender of one shard's alarms. An alarm is a saved message, which is sent when it is due, and again until
 * its handler has removed it. The timers follow the records, so they outlive passivation.
 */

import { inCleanContext } from '../../../base/platform/async-context.js'
import type { ShellClock } from '../../../base/time/clock.js'
import { backoffMs } from '../../../base/time/delays.js'
import { HandlerFailure } from '../../../cluster/events/handler-failure.js'
import { RequestDeclined } from '../../../messaging/failures.js'
import type { ClusterDate } from '../../date/cluster-date.js'
import { UNIT_LIMITS } from '../limits.js'

export type UnitDate = Pick<ClusterDate, 'use' | 'nowMs' | 'joining' | 'listeners'>

/** What the node provides to the alarms of a shard. */
export interface AlarmHost {
  readonly date: UnitDate
  random(): number
  /** See `AlarmQueue`. */
  enqueue(fire: () => Promise<void>): void
  /** See `receiveAlarm`. */
  deliver(id: string, isOverdue: boolean): unknown
}

export interface AlarmPorts extends AlarmHost {
  readonly clock: ShellClock
  /** Aborts when the shard stops. Its next owner fires the remaining alarms. */
  readonly signal: AbortSignal
  /** See `SaveGate.whenSaved`. */
  whenSaved(id: string): Promise<unknown> | undefined
  failed(id: string, error: unknown): void
  /** An alarm that had failed has succeeded, or is no longer due on this node. */
  recovered(id: string): void
}

interface Alarm {
  readonly id: string
  atMs: number | undefined
  failures: number
  /** Undefined while the alarm is due or firing. */
  timer: { cancel(): void } | undefined
}

export class Alarms {
  readonly #alarms = new Map<string, Alarm>()
  /** Each function frees the place of a firing alarm in the queue. */
  readonly #releases = new Set<() => void>()
  /** An earlier owner may have begun the alarms that were due by then. */
  readonly #startedAtMs: number

  constructor(private readonly ports: AlarmPorts) {
    this.#startedAtMs = ports.date.nowMs()
    ports.signal.addEventListener('abort', () => this.#end(), { once: true })
    if (!ports.signal.aborted) ports.date.listeners.add(this.#onDateChanged)
  }

  readonly #onDateChanged = (): void => {
    for (const alarm of this.#alarms.values()) {
      alarm.timer?.cancel()
      if (alarm.timer !== undefined) this.#arm(alarm)
    }
  }

  /** `atMs` is in Unix milliseconds. Undefined removes the alarm. */
  set(id: string, atMs: number | undefined): void {
    const known = this.#alarms.get(id)
    if (known?.atMs === atMs) return
    if (known !== undefined && known.timer === undefined) known.atMs = atMs
    else {
      known?.timer?.cancel()
      if (known !== undefined) this.#clearFailures(known)
      this.#arm({ id, atMs, failures: 0, timer: undefined })
    }
  }

  isDue(id: string): boolean {
    return (this.#alarms.get(id)?.atMs ?? Number.POSITIVE_INFINITY) <= this.ports.date.nowMs()
  }

  #end(): void {
    this.ports.date.listeners.delete(this.#onDateChanged)
    for (const alarm of this.#alarms.values()) {
      alarm.timer?.cancel()
      this.#clearFailures(alarm)
    }
    this.#alarms.clear()
    // An abandoned handler may never return.
    for (const release of this.#releases) release()
  }

  #clearFailures(alarm: Alarm): void {
    if (alarm.failures > 0) this.ports.recovered(alarm.id)
    alarm.failures = 0
  }

  #arm(alarm: Alarm, pauseMs = 1): void {
    const { id, atMs } = alarm
    if (atMs === undefined || this.ports.signal.aborted) return void this.#alarms.delete(id)
    const { clock, date } = this.ports
    const delayMs = Math.max(pauseMs, Math.min(Math.ceil(atMs - date.nowMs()), UNIT_LIMITS.alarmCheckMs))
    this.#alarms.set(id, alarm)
    // An alarm must not inherit the async context of the message that has set it.
    alarm.timer = inCleanContext(() => clock.schedule(delayMs, () => this.#onTimer(alarm)))
  }

  /** The wait for a slow disk holds neither a slot of the queue nor the entity's mailbox. */
  #onTimer(alarm: Alarm): void {
    if (!this.isDue(alarm.id)) return this.#arm(alarm)
    alarm.timer = undefined
    const enqueue = () => this.ports.enqueue(() => this.#fireUntilStop(alarm))
    const saved = this.ports.whenSaved(alarm.id)
    if (saved === undefined) enqueue()
    else saved.then(enqueue, (error) => this.#retry(alarm, error))
  }

  #fireUntilStop(alarm: Alarm): Promise<void> {
    return new Promise((release) => {
      this.#releases.add(release)
      void this.#fire(alarm).then(() => {
        this.#releases.delete(release)
        release()
      })
    })
  }

  async #fire(alarm: Alarm): Promise<void> {
    try {
      if (this.isDue(alarm.id)) await this.ports.deliver(alarm.id, alarm.atMs! < this.#startedAtMs)
    } catch (error) {
      return this.#retry(alarm, error)
    }
    this.#clearFailures(alarm)
    this.#arm(alarm)
  }

  /** The jitter separates alarms that have failed together. A declined alarm has not run, so it has not failed. */
  #retry(alarm: Alarm, error: unknown): void {
    const { signal, failed, random } = this.ports
    if (signal.aborted) return
    const pauseMs = backoffMs(UNIT_LIMITS.retryMs, UNIT_LIMITS.retryMaxMs / 2, alarm.failures)
    if (!(error instanceof RequestDeclined)) {
      alarm.failures += 1
      failed(alarm.id, error instanceof HandlerFailure ? error.thrown : error)
    }
    // A message may have removed or postponed the alarm during this attempt.
    if (!this.isDue(alarm.id)) this.ports.recovered(alarm.id)
    this.#arm(alarm, Math.ceil(pauseMs * (1 + random())))
  }
}
