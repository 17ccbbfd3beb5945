/** A store that takes no state, or has damaged some, is told of. Units go on meanwhile, so nobody would notice before their node is lost. */
import type { Explained, SnapshotFacts } from '../../cluster/explanation.js'
import { isSkeinError } from '../../errors.js'
import { type OnFault, reasonOf } from '../storage/faults.js'
import type { SnapshotClaim, SnapshotStore } from './snapshot-store.js'

/** In place of a path: the option by which the store was given. */
const PATH = 'snapshots'

export class StoreWatch {
  /** What units are to use. */
  readonly watched: SnapshotStore
  readonly #onFault: OnFault
  #failed = 0
  /** Of the last write, where it has failed. */
  #fault: string | undefined

  constructor(store: SnapshotStore, onFault: OnFault) {
    this.#onFault = onFault
    this.watched = {
      claim: async (unit, owner, fence) => this.#watch(unit, await store.claim(unit, owner, fence)),
      history: (unit) => store.history(unit),
      holders: (unit) => store.holders?.(unit),
      close: () => store.close(),
    }
  }

  counters(): Readonly<Record<string, number>> {
    return { snapshotsFailed: this.#failed }
  }

  facts(): Explained<SnapshotFacts> {
    const fault = this.#fault
    const why =
      fault === undefined
        ? 'the store of this node takes snapshots'
        : `the store of this node takes none: ${fault}; units go on, and lose what they do if this node is lost before it does again`
    return { fault, elsewhere: 0, uncopied: 0, why }
  }

  #watch(unit: string, claim: SnapshotClaim): SnapshotClaim {
    const { fence, snapshot, damaged } = claim
    if (damaged !== undefined) {
      const from = snapshot === undefined ? 'begins anew' : `goes on from snapshot ${snapshot.version}`
      this.#tell(`snapshot ${damaged} of unit ${unit} is damaged; the unit ${from}`)
    }
    return {
      fence,
      snapshot,
      save: (bytes) => this.#write(unit, claim.save(bytes)),
      discard: () => claim.discard(),
    }
  }

  /** Told once, and again only after the store has taken a write. */
  async #write(unit: string, write: Promise<number>): Promise<number> {
    try {
      const version = await write
      this.#fault = undefined
      return version
    } catch (error) {
      if (isSkeinError(error) && error.code === 'ERR_SKEIN_FENCED') throw error
      const isNews = this.#fault === undefined
      this.#failed += 1
      this.#fault = reasonOf(error)
      if (isNews) this.#tell(`the state of ${unit} cannot be written, and the last one stays: ${this.#fault}`)
      throw error
    }
  }

  #tell(fault: string): void {
    this.#onFault({ path: PATH, fault, setAside: undefined })
  }
}
