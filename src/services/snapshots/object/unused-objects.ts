/**
 * Garbage collection in a shared store. A unit's record lists unreferenced objects until their deletion is
 * confirmed, because a reply can be lost, or a process can crash before it deletes them.
 */
import { evictOldest } from '../cache-limit.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { SnapshotPosition } from '../model/backend.js'

interface UnitObjects {
  /** The objects that may exist, by key. */
  readonly mayExist: ReadonlyMap<string, SnapshotPosition>
  /** Deleted keys that the record may still list. */
  readonly deleted: ReadonlySet<string>
  /** The value of `mayExist` at the last call of `of`. `clear` keeps the objects that were added later. */
  readonly examined?: ReadonlyMap<string, SnapshotPosition> | undefined
}

const NOTHING: UnitObjects = { mayExist: new Map(), deleted: new Set() }

export class UnusedObjects {
  readonly #keyOf: (unit: string, position: SnapshotPosition) => string
  readonly #units = new Map<string, UnitObjects>()

  constructor(keyOf: (unit: string, position: SnapshotPosition) => string) {
    this.#keyOf = keyOf
  }

  /** Records that these objects may exist. */
  touch(unit: string, positions: readonly SnapshotPosition[]): void {
    const { mayExist, deleted, examined } = this.#units.get(unit) ?? NOTHING
    const added = positions.map((position) => [this.#keyOf(unit, position), position] as const)
    const all = new Map([...mayExist, ...added].filter(([key]) => !deleted.has(key)))
    this.#units.set(unit, {
      mayExist: new Map([...all].slice(-SNAPSHOT_LIMITS.unusedMax)),
      deleted,
      examined,
    })
    evictOldest(this.#units)
  }

  /** The objects to delete if only `referenced` remain referenced. */
  of(unit: string, referenced: readonly SnapshotPosition[]): readonly SnapshotPosition[] {
    const stays = new Set(referenced.map((position) => this.#keyOf(unit, position)))
    const { mayExist, deleted } = this.#units.get(unit) ?? NOTHING
    if (this.#units.has(unit)) this.#units.set(unit, { mayExist, deleted, examined: mayExist })
    return [...mayExist].filter(([key]) => !stays.has(key)).map(([, position]) => position)
  }

  /** Deletes objects. The current record must not reference them. */
  async clear(
    unit: string,
    positions: readonly SnapshotPosition[],
    remove: (key: string) => Promise<void>,
  ): Promise<void> {
    const keys = positions.map((position) => this.#keyOf(unit, position))
    const removed = await Promise.allSettled(keys.map(remove))
    const isGone = (_: unknown, i: number) => removed[i]?.status === 'fulfilled'
    const left = keys.flatMap((key, i) =>
      isGone(key, i) ? [] : [[key, positions[i] as SnapshotPosition] as const],
    )
    const { mayExist, examined } = this.#units.get(unit) ?? NOTHING
    const added = [...mayExist].filter(([key]) => !examined?.has(key) && !keys.includes(key))
    this.#units.set(unit, {
      mayExist: new Map([...left, ...added].slice(-SNAPSHOT_LIMITS.unusedMax)),
      deleted: new Set(keys.filter(isGone)),
    })
  }
}
