/** The timers for the stored alarms of one shard. They follow the records, so they outlive passivation. */
import { inCleanContext } from '../../../platform/async-context.js'
import type { ShellClock } from '../../../time/clock.js'
import { backoffMs } from '../../../time/delays.js'
import { inSlices, visitAll } from '../../snapshots/changes/slices.js'
import { UNIT_LIMITS } from '../limits.js'

export interface AlarmPorts {
  readonly clock: ShellClock
  /** Aborts when the shard stops. Its next owner fires the remaining alarms. */
  readonly signal: AbortSignal
  dateMs(): number
  /** Runs the entity's handler, which removes or replaces the alarm. */
  fire(id: string): Promise<unknown>
  failed(id: string, error: unknown): void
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
  readonly #due: Alarm[] = []

  constructor(private readonly ports: AlarmPorts) {
    ports.signal.addEventListener('abort', () => this.#end(), { once: true })
  }

  /** `atMs` is in Unix milliseconds. Undefined removes the alarm. */
  set(id: string, atMs: number | undefined): void {
    const known = this.#alarms.get(id)
    if (known?.atMs === atMs) return
    if (known !== undefined && known.timer === undefined) known.atMs = atMs
    else {
      known?.timer?.cancel()
      this.#arm({ id, atMs, failures: 0, timer: undefined })
    }
  }

  isDue(id: string): boolean {
    return (this.#alarms.get(id)?.atMs ?? Number.POSITIVE_INFINITY) <= this.ports.dateMs()
  }

  #end(): void {
    for (const { timer } of this.#alarms.values()) timer?.cancel()
    this.#alarms.clear()
  }

  #arm(alarm: Alarm): void {
    const { id, atMs, failures } = alarm
    if (atMs === undefined || this.ports.signal.aborted) return void this.#alarms.delete(id)
    const { clock, dateMs } = this.ports
    const { retryMs, retryMaxMs, alarmCheckMs } = UNIT_LIMITS
    const pauseMs = failures === 0 ? 1 : backoffMs(retryMs, retryMaxMs, failures - 1)
    const delayMs = Math.max(pauseMs, Math.min(Math.ceil(atMs - dateMs()), alarmCheckMs))
    this.#alarms.set(id, alarm)
    // An alarm must not inherit the async context of the message that has set it.
    alarm.timer = inCleanContext(() => clock.schedule(delayMs, () => this.#onTimer(alarm)))
  }

  /** After an outage many alarms are due at once, so they start in slices. */
  #onTimer(alarm: Alarm): void {
    if (!this.isDue(alarm.id)) return this.#arm(alarm)
    alarm.timer = undefined
    if (this.#due.push(alarm) === 1) void inSlices(this.#fireDue(), this.ports.clock)
  }

  *#fireDue() {
    yield
    yield* visitAll(this.#due, UNIT_LIMITS.sliceEntities, (alarm) => void this.#fire(alarm))
    this.#due.length = 0
  }

  async #fire(alarm: Alarm): Promise<void> {
    try {
      if (this.isDue(alarm.id)) await this.ports.fire(alarm.id)
      alarm.failures = 0
    } catch (error) {
      alarm.failures += 1
      if (!this.ports.signal.aborted) this.ports.failed(alarm.id, error)
    }
    this.#arm(alarm)
  }
}
