/**
 * The units whose latest changes this disk may have lost. A corrupt record does not name its unit, so a
 * recovery of the store makes all of them suspect. Each stays so, across restarts, until it has a later version.
 */
import * as json from '../../../wire/json.js'
import { RECOVERY, type Storage, type StoragePart } from '../../storage/storage.js'
import { POSITION } from '../format/metadata.js'
import type { SnapshotPosition, UnitRecord } from '../model/backend.js'
import { newestFirst } from '../model/order.js'

export class SuspectUnits {
  readonly #part: StoragePart
  /** The last version that the disk knew of at the time of the loss. */
  readonly #positions = new Map<string, SnapshotPosition>()
  #areAllSuspect = false

  constructor(storage: Storage) {
    this.#part = storage.part(RECOVERY.part)
  }

  /** Reads the units only after a recovery. */
  async load(
    units: () => Promise<Iterable<string>>,
    look: (unit: string) => Promise<UnitRecord>,
  ): Promise<void> {
    for await (const [key, value] of this.#part.entries()) {
      const position = json.decode(POSITION, value)
      if (position === undefined) this.#areAllSuspect = true
      else this.#positions.set(key, position)
    }
    if (!this.#areAllSuspect) return
    try {
      for (const unit of await units()) {
        const { snapshots, incomplete = snapshots[0] } = await look(unit)
        if (incomplete !== undefined) this.#positions.set(unit, incomplete)
      }
      const entries = [...this.#positions].map(([key, last]) => ({ key, value: json.encode(POSITION, last) }))
      await this.#part.write([...entries, { key: RECOVERY.key, value: undefined }])
      this.#areAllSuspect = false
    } catch {
      // Liveness: a failing disk must not prevent the start. All units stay suspect until the next one.
    }
  }

  /** Never rejects, because the store reports its own failures. */
  async add(unit: string, last: SnapshotPosition): Promise<void> {
    this.#positions.set(unit, last)
    await this.#part.write([{ key: unit, value: json.encode(POSITION, last) }]).catch(() => {})
  }

  has(unit: string, newest: SnapshotPosition | undefined): boolean {
    const last = this.#positions.get(unit)
    return this.#areAllSuspect || (last !== undefined && newestFirst(newest ?? last, last) >= 0)
  }
}
