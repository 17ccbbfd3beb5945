/**
 * Garbage collection in a shared store. A unit's record lists unreferenced objects until their deletion is
 * confirmed, because a reply can be lost, or a process can crash before it deletes them.
 */
import { evictOldest } from '../cache-limit.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { SnapshotPosition } from '../model/backend.js'

interface Known {
  /** The objects that may exist, by key. */
  readonly touched: ReadonlyMap<string, SnapshotPosition>
  /** Deleted keys that the record may still list. */
  readonly deleted: ReadonlySet<string>
}

const NOTHING: Known = { touched: new Map(), deleted: new Set() }

export class UnusedObjects {
  readonly #keyOf: (unit: string, place: SnapshotPosition) => string
  readonly #units = new Map<string, Known>()

  constructor(keyOf: (unit: string, place: SnapshotPosition) => string) {
    this.#keyOf = keyOf
  }

  /** Records that these objects may exist. */
  touch(unit: string, places: readonly SnapshotPosition[]): void {
    const { touched, deleted } = this.#units.get(unit) ?? NOTHING
    const added = places.map((place) => [this.#keyOf(unit, place), place] as const)
    const all = new Map([...touched, ...added].filter(([key]) => !deleted.has(key)))
    this.#units.set(unit, { touched: new Map([...all].slice(-SNAPSHOT_LIMITS.unusedMax)), deleted })
    evictOldest(this.#units)
  }

  /** The objects to delete if only `named` remain referenced. */
  of(unit: string, named: readonly SnapshotPosition[]): readonly SnapshotPosition[] {
    const stays = new Set(named.map((place) => this.#keyOf(unit, place)))
    const { touched } = this.#units.get(unit) ?? NOTHING
    return [...touched].filter(([key]) => !stays.has(key)).map(([, place]) => place)
  }

  /** Deletes objects. The current record must not reference them. */
  async clear(
    unit: string,
    places: readonly SnapshotPosition[],
    remove: (key: string) => Promise<void>,
  ): Promise<void> {
    const keys = places.map((place) => this.#keyOf(unit, place))
    const removed = await Promise.allSettled(keys.map(remove))
    const isGone = (_: unknown, i: number) => removed[i]?.status === 'fulfilled'
    const left = keys.flatMap((key, i) =>
      isGone(key, i) ? [] : [[key, places[i] as SnapshotPosition] as const],
    )
    this.#units.set(unit, { touched: new Map(left), deleted: new Set(keys.filter(isGone)) })
  }
}
