/**
 * Reports failed saves and damaged snapshots of a user-supplied store. For the members' disks, which report
 * their own faults, it only counts failed saves. Units keep running after a failed save, so the fault would
 * otherwise go unnoticed until a node is lost. With any store, it keeps a unit from starting from the snapshot
 * before a damaged one.
 */

import { isSkeinError } from '../../base/errors.js'
import type { Explained, SnapshotFacts } from '../../cluster/diagnostics/explanation.js'
import { type OnFault, reasonOf } from '../storage/faults.js'
import { damagedError } from './fenced-store.js'
import type { SnapshotClaim, SnapshotStore } from './snapshot-store.js'
import { UnitClaim, type UnitStore } from './unit-claim.js'

/** Faults name the option instead of a file. */
const PATH = 'snapshots'

/** Finds out whether only this member lacks the store. */
export interface StoreObserver {
  readonly fault: string | undefined
  /** Watches a claim, which may fail or be slow. */
  observe(claim: Promise<unknown>): void
  failed(error: unknown): void
}

export class StoreMonitor {
  /** The wrapped store, for use by units. */
  readonly watched: UnitStore
  readonly #onFault: OnFault
  #failed = 0
  /** Units whose last write has failed, and why. */
  readonly #failing = new Map<string, string>()

  constructor(
    store: SnapshotStore,
    onFault: OnFault,
    private readonly observer?: StoreObserver,
    /** The option `acceptOlderSnapshots`. */
    private readonly acceptOlder = false,
  ) {
    this.#onFault = onFault
    this.watched = {
      claim: async (unit, owner, fence) => {
        const claim = Promise.resolve(store.claim(unit, owner, fence))
        observer?.observe(claim)
        const held = await claim
        if (held.damaged !== undefined) await this.#giveUpDamaged(unit, held)
        return new UnitClaim(held).addGuard((write) => this.#monitor(unit, write()))
      },
      holders: (unit) => store.holders?.(unit),
    }
  }

  /** Clears the failure of a unit that has stopped on this node. */
  forget(unit: string): void {
    this.#failing.delete(unit)
  }

  counters(): Readonly<Record<string, number>> {
    return { snapshotsFailed: this.#failed }
  }

  facts(): Explained<SnapshotFacts> {
    const [fault] = this.#failing.values()
    const why =
      fault === undefined
        ? 'the store of this node accepts snapshots'
        : `the store of this node cannot save snapshots: ${fault}; units keep running, but lose their unsaved changes if this node fails`
    const own = this.observer?.fault
    return { fault: fault ?? own, elsewhere: 0, uncopied: 0, why: own ?? why }
  }

  async #giveUpDamaged(unit: string, claim: SnapshotClaim): Promise<void> {
    const { snapshot, damaged } = claim
    if (!this.acceptOlder) throw damagedError(unit, 'in the snapshot store', snapshot)
    const from = snapshot === undefined ? 'starts without state' : `resumes from snapshot ${snapshot.version}`
    this.#report(`snapshot ${damaged} of unit ${unit} is damaged; the unit ${from}`)
    // The accepted state becomes the latest, so that the next start needs no override.
    if (snapshot !== undefined) await claim.save(snapshot.bytes)
  }

  /** Reports the first failure, and no other until all failing units have saved again. */
  #monitor(unit: string, save: Promise<number>): Promise<number> {
    const onSaved = (version: number) => {
      this.#failing.delete(unit)
      return version
    }
    return Promise.resolve(save).then(onSaved, (error) => {
      if (isSkeinError(error) && error.code === 'ERR_SKEIN_FENCED') throw error
      const isFirst = this.#failing.size === 0
      const reason = reasonOf(error)
      this.observer?.failed(error)
      this.#failed += 1
      this.#failing.set(unit, reason)
      if (isFirst)
        this.#report(`the state of ${unit} cannot be written, and the previous snapshot remains: ${reason}`)
      throw error
    })
  }

  #report(fault: string): void {
    this.#onFault({ path: PATH, fault, setAside: undefined })
  }
}
