/**
 * E10: work that is repeated after a failover may be what has killed the last owner. So the owner stores an attempt
 * before it runs an overdue alarm or a resent message, and deletes it afterwards. Work whose attempts do not end
 * backs off. The entity's other messages still run.
 */
import { inCleanContext } from '../../../base/platform/async-context.js'
import type { NowOrLater } from '../../../base/platform/now-or-later.js'
import { Deferred } from '../../../base/time/deferred.js'
import { backoffMs } from '../../../base/time/delays.js'
import { RequestDeclined } from '../../../messaging/failures.js'
import * as json from '../../../wire/json.js'
import type { Entry } from '../../snapshots/format/entity-table.js'
import { declined } from '../delivery/stamp.js'
import { ATTEMPTS, entryId, namesIn } from './entries.js'
import { ONCE_LIMITS } from './limits.js'
import type { MessageTable } from './message-table.js'

type Attempts = { readonly count: number; readonly atMs: number }

export class CrashGuard {
  /** The attempts that earlier owners have not ended, by the id of their entry. */
  readonly #unended = new Map<string, Attempts>()
  readonly #timer: { cancel(): void } | undefined

  constructor(
    private readonly table: MessageTable,
    stored: readonly Entry[],
  ) {
    const { clock, date } = table.exchange
    for (const { id, state } of stored)
      if (namesIn(id, 'attempts')) this.#unended.set(id, json.decode(ATTEMPTS, state!)!)
    if (this.#unended.size === 0) return
    // Some of that work never comes again.
    const lastMs = [...this.#unended.values()].reduce((last, { atMs }) => Math.max(last, atMs), 0)
    const ageMs = Math.max(0, date.nowMs() - lastMs)
    const leftMs = Math.max(0, Math.ceil(ONCE_LIMITS.crashMemoryMs - ageMs))
    this.#timer = inCleanContext(() => clock.schedule(leftMs, () => this.forget()))
  }

  /** `work` names what `task` does. Rejects with `RequestDeclined` while that backs off. */
  async run<T>(entity: string, work: string, task: () => NowOrLater<T>): Promise<T> {
    const { table } = this
    const id = entryId('attempts', entity, work)
    const earlier = this.#unended.get(id)
    if (earlier !== undefined) this.#refuseEarly(entity, earlier)
    const ended = new Deferred<void>()
    let hasRun = true
    try {
      // One suspect runs at a time, so that another crash does not count against the others.
      if (earlier !== undefined) await table.exchange.afterSuspects(ended.promise)
      this.#store(id, { count: (earlier?.count ?? 0) + 1, atMs: table.exchange.date.nowMs() })
      await table.saved().catch(() => {
        throw declined('later', 'its owner cannot save')
      })
      return await task()
    } catch (error) {
      hasRun = !(error instanceof RequestDeclined)
      throw error
    } finally {
      if (hasRun) this.#delete(id)
      else this.#store(id, this.#unended.get(id))
      void Promise.allSettled([table.hasEnded || table.saved()]).then(() => ended.resolve())
    }
  }

  /** Ends the backoff of an entity that an operator has replaced, or of all. */
  forget(entity?: string): void {
    for (const id of this.#unended.keys())
      if (entity === undefined || namesIn(id, 'attempts')![0] === entity) this.#delete(id)
  }

  end(): void {
    this.#timer?.cancel()
  }

  #refuseEarly(entity: string, { count, atMs }: Attempts): void {
    const { exchange } = this.table
    const { crashesMax, crashPauseMs, crashPauseMaxMs } = ONCE_LIMITS
    const pauseMs = backoffMs(crashPauseMs, crashPauseMaxMs, count - crashesMax)
    if (count < crashesMax || exchange.date.nowMs() >= atMs + pauseMs) return
    const why = `its process has ended ${count} times while it ran an alarm or a resent message, which now waits for ${pauseMs / 1000} s`
    exchange.reportCrashes(...this.#placeOf(entity), why)
    throw declined('later', why)
  }

  #delete(id: string): void {
    if ((this.#unended.get(id)?.count ?? 0) >= ONCE_LIMITS.crashesMax)
      this.table.exchange.faults.recovered('crash', ...this.#placeOf(namesIn(id, 'attempts')![0]))
    this.#unended.delete(id)
    this.#store(id, undefined)
  }

  #store(id: string, attempts: Attempts | undefined): void {
    this.table.put(id, attempts && json.encode(ATTEMPTS, attempts))
  }

  #placeOf(entity: string): [unit: string, entity: string | undefined] {
    return [this.table.unit.name, this.table.isShard ? entity : undefined]
  }
}
