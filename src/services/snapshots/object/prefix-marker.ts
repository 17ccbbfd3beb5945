/**
 * Tells a shared store that has lost its data from a new one. A cluster's first claim writes a marker under the
 * prefix, and the cluster then remembers that prefix. If the marker is gone later, so is the data.
 */
import { SkeinError } from '../../../base/errors.js'
import { storageError } from '../../storage/faults.js'
import { folderOf } from '../format/file-names.js'
import type { Claimant } from '../model/claimant.js'
import { type ObjectStore, refusalOf } from './object-store.js'

export class PrefixMarker {
  /** The claims of a first start share one write. */
  #writing: Promise<boolean> | undefined

  constructor(
    private readonly store: ObjectStore,
    private readonly prefix: string,
    /** The prefix that the client itself adds to each key. */
    private readonly keyPrefix = '',
  ) {}

  /** Throws if the unit may lack its record because the store has lost it. */
  async check(claimant: Claimant, hasRecord: boolean, isToClaim: boolean): Promise<void> {
    const { directory } = claimant
    const place = this.keyPrefix + this.prefix
    const [memory, key] = [`stores/${folderOf(place)}`, `${this.prefix}in-use`]
    if (directory.get(memory) !== undefined) {
      if (hasRecord || (await this.#exists(key))) return
      const lost = `the snapshot store has lost the data that this cluster had under ${place}`
      if (!claimant.acceptsOlder)
        throw new SkeinError(
          'ERR_SKEIN_STORAGE',
          `${lost}, so the unit waits. Check the store's address and permissions, restore its data, or set acceptOlderSnapshots to start without state`,
          { retryable: true },
        )
      claimant.warn('lostData', `${lost}; its units start without state`)
    }
    if (!isToClaim) return
    try {
      this.#writing ??= this.store.put(key, Buffer.from('skein'), {}).finally(() => {
        this.#writing = undefined
      })
      if (await this.#writing) directory.put(memory, place)
    } catch {
      // The next claim tries again. A store that admits only the keys of units must still work.
    }
  }

  async #exists(key: string): Promise<boolean> {
    try {
      const found = await this.store.get(key).catch(refusalOf)
      return found !== undefined && !('refusal' in found)
    } catch (error) {
      throw storageError(`a request to the snapshot store for ${key} failed; nothing was changed`, error)
    }
  }
}
