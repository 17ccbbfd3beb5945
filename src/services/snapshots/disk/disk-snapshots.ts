// The public snapshot store for a local folder.
import { resolve } from 'node:path'
import { optionsCheck } from '../../../base/options/argument.js'
import type { OnFault } from '../../storage/faults.js'
import { STORAGE_LIMITS } from '../../storage/limits.js'
import { FencedStore, type OnConflict } from '../fenced-store.js'
import type { SnapshotStore } from '../snapshot-store.js'
import { DiskBackend } from './disk-backend.js'

export interface SnapshotStoreOptions {
  /** Called if two owners have saved concurrently, with the winning snapshot and the retained loser. */
  readonly onConflict?: OnConflict | undefined
}

export interface DiskSnapshotsOptions extends SnapshotStoreOptions {
  /**
   * Called for each damaged file, and once for each series of failed writes.
   */
  readonly onFault?: OnFault | undefined
}

const checkOptionNames = optionsCheck<DiskSnapshotsOptions>({ onFault: true, onConflict: true })

/**
 * Stores each snapshot in a local file. A save resolves once the file is synced. The folder is created if
 * needed, and only one process can use it at a time. The first call waits up to 30 s for another to release it.
 */
export function diskSnapshots(folder: string, options: DiskSnapshotsOptions = {}): SnapshotStore {
  options = checkOptionNames(options)
  const { onFault = () => {}, onConflict = () => {} } = options
  return new FencedStore(new DiskBackend(resolve(folder), onFault, STORAGE_LIMITS.lockWaitMs), onConflict)
}
