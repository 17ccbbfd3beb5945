/**
 * E10: work that is repeated after a failover may be what has killed the last owner. So the owner stores an attempt
 * before it runs an overdue alarm or a resent message, and deletes it afterwards. An entity whose attempts do not end
 * backs off. Its other messages still run.
 */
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

/** The repeated work of one entity that overlaps in time. It counts as one attempt. */
interface Batch {
  running: number
  hasRun: boolean
  readonly stored: Promise<unknown>
  readonly ended: Deferred<void>
}

export class CrashGuard {
  /** The attempts that earlier owners have not ended, by entity. */
  readonly #unended = new Map<string, Attempts>()
  readonly #batches = new Map<string, Batch>()

  constructor(
    private readonly table: MessageTable,
    stored: readonly Entry[],
  ) {
    for (const { id, state } of stored) {
      const [entity] = namesIn(id, 'attempts') ?? []
      if (entity === undefined) continue
      const attempts = json.decode(ATTEMPTS, state!)!
      if (table.exchange.date.nowMs() > attempts.atMs + ONCE_LIMITS.crashMemoryMs) table.put(id, undefined)
      else this.#unended.set(entity, attempts)
    }
  }

  /** Rejects with `RequestDeclined` while the entity backs off. */
  async run<T>(entity: string, work: () => NowOrLater<T>): Promise<T> {
    const batch = this.#batches.get(entity) ?? this.#begin(entity)
    batch.running += 1
    try {
      await batch.stored
      const result = await work()
      batch.hasRun = true
      return result
    } catch (error) {
      batch.hasRun ||= !(error instanceof RequestDeclined)
      throw error
    } finally {
      if (--batch.running === 0) this.#end(entity, batch)
    }
  }

  /** Ends the backoff, because the work has ended, or an operator has replaced the entity. */
  forget(entity: string): void {
    if (this.#unended.delete(entity)) this.table.exchange.faults.recovered('crash', ...this.#placeOf(entity))
    this.#store(entity, undefined)
  }

  #begin(entity: string): Batch {
    const { exchange } = this.table
    const { crashesMax, crashPauseMs, crashPauseMaxMs } = ONCE_LIMITS
    const { count, atMs } = this.#unended.get(entity) ?? { count: 0, atMs: 0 }
    const pauseMs = backoffMs(crashPauseMs, crashPauseMaxMs, count - crashesMax)
    if (count >= crashesMax && exchange.date.nowMs() < atMs + pauseMs) {
      const why = `its process has ended ${count} times while it ran an alarm or a resent message, which now wait for ${pauseMs / 1000} s`
      exchange.reportCrashes(...this.#placeOf(entity), why)
      throw declined('later', why)
    }
    const ended = new Deferred<void>()
    const store = () => {
      this.#store(entity, { count: count + 1, atMs: exchange.date.nowMs() })
      return this.table.saved().catch(() => {
        throw declined('later', 'its owner cannot save')
      })
    }
    // One suspect runs at a time, so that another crash does not count against the others.
    const stored = count === 0 ? store() : exchange.afterSuspects(ended.promise).then(store)
    const batch = { running: 0, hasRun: false, stored, ended }
    this.#batches.set(entity, batch)
    return batch
  }

  #end(entity: string, { hasRun, ended }: Batch): void {
    this.#batches.delete(entity)
    if (hasRun) this.forget(entity)
    else this.#store(entity, this.#unended.get(entity))
    if (this.table.hasEnded) return ended.resolve()
    this.table.saved().then(
      () => ended.resolve(),
      () => ended.resolve(),
    )
  }

  #store(entity: string, attempts: Attempts | undefined): void {
    this.table.put(entryId('attempts', entity), attempts && json.encode(ATTEMPTS, attempts))
  }

  #placeOf(entity: string): [unit: string, entity: string | undefined] {
    return [this.table.unit.name, this.table.isShard ? entity : undefined]
  }
}
