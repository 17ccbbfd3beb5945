/**
 * Knows which records of a unit are not saved yet, so that a response waits only for its own. It outlives the
 * instances of an entity: the next one may start before the last write of its predecessor is saved.
 */
import type { SaveKind, UnitState } from '../lifecycle/state-writer.js'
import type { SaveState } from '../unit.js'

interface Change {
  /** The write in progress. After a failure, the next response starts another. */
  saving: Promise<unknown> | undefined
}

export class SaveGate {
  /** The failed saves for which a response has waited. Each may have undone changes. */
  failures = 0
  readonly #unsaved = new Map<string, Change>()
  /** Until this owner has written, a failed save of an earlier one can still replace any record (P1). */
  #hasWritten = false

  constructor(
    private readonly state: UnitState,
    private readonly saveState: SaveState,
  ) {}

  changed(id: string): void {
    this.#unsaved.set(id, { saving: undefined })
  }

  /** Saves the record if necessary. Returns undefined if it is saved already. */
  whenSaved(id: string): Promise<unknown> | undefined {
    const change = this.#unsaved.get(id)
    if (change === undefined && this.#hasWritten) return undefined
    return change?.saving ?? this.save(id, 'shared')
  }

  /** See `UnitContext.save`. */
  save(id: string, kind?: SaveKind): Promise<number | undefined> {
    const change = this.#unsaved.get(id)
    const saving = this.saveState(this.state, kind)
    if (change !== undefined) change.saving = saving
    saving.then(
      () => {
        this.#hasWritten = true
        this.#forget(id, change)
      },
      () => {
        this.failures += 1
        if (change?.saving === saving) change.saving = undefined
      },
    )
    return saving
  }

  async saveAll(kind: SaveKind): Promise<number | undefined> {
    const changes = [...this.#unsaved]
    const version = await this.saveState(this.state, kind)
    for (const [id, change] of changes) this.#forget(id, change)
    return version
  }

  #forget(id: string, change: Change | undefined): void {
    if (this.#unsaved.get(id) === change) this.#unsaved.delete(id)
  }
}
