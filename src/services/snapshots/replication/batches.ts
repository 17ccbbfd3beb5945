/**
 * Combines concurrent calls into bounded rounds, which run one at a time. `IndexRelay` uses it to serve the
 * index requests of many units with one quorum round.
 */

import { sleep } from '../../../base/time/delays.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { SNAPSHOT_LIMITS } from '../limits.js'

interface Round<Item, Result> {
  /** By their JSON text, so that a retry adds no work. */
  readonly items: Map<string, Item>
  readonly result: Promise<Result>
}

export class Batches<Item, Result> {
  /** The rounds that have not started yet. Only the last one can have room. */
  readonly #waiting: Round<Item, Result>[] = []
  #lastRound: Promise<unknown> = Promise.resolve()
  #hasWarned = false

  /** `gatherMs`: how long a round waits for further items. */
  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly gatherMs: () => number,
    private readonly run: (items: readonly Item[]) => Promise<Result>,
  ) {}

  /** Safety: the result is that of a round that starts after this call. Undefined if the queue is full. */
  add(item: Item): Promise<Result> | undefined {
    const key = JSON.stringify(item)
    const round =
      this.#waiting.find(({ items }) => items.has(key) || items.size < SNAPSHOT_LIMITS.indexRoundUnits) ??
      (this.#waiting.length < SNAPSHOT_LIMITS.indexRoundsMax ? this.#enqueue() : this.#refuse())
    round?.items.set(key, item)
    return round?.result
  }

  #enqueue(): Round<Item, Result> {
    const items = new Map<string, Item>()
    const result = this.#lastRound.then(async () => {
      await sleep(this.runtime.clock, this.gatherMs())
      this.#waiting.shift()
      if (this.#waiting.length === 0) this.#hasWarned = false
      return this.run([...items.values()])
    })
    this.#lastRound = result.catch(() => {})
    this.#waiting.push({ items, result })
    return { items, result }
  }

  #refuse(): undefined {
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.runtime.logger.warn(
      { unitsMax: SNAPSHOT_LIMITS.indexRoundUnits * SNAPSHOT_LIMITS.indexRoundsMax },
      'the snapshot index queue is full, so owners must retry their claims and saves. Check for slow disks',
    )
  }
}
