/** Turns the change log of a stopped node into full snapshots, as its graceful stop would have done. */
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { systemClock } from '../../../time/clock.js'
import { type OnFault, storageError } from '../../storage/faults.js'
import { openStorage } from '../../storage/open-storage.js'
import { diskBackendIn } from '../disk/disk-backend.js'
import { LoggedBackend } from './logged-backend.js'

/** Rejects with `ERR_SKEIN_STORAGE`. An interrupted call loses nothing, and can be repeated. */
export async function compactDataDir(dataDir: string, onFault: OnFault): Promise<void> {
  await stat(join(dataDir, 'store')).catch((error: unknown) => {
    throw storageError(`${dataDir} is not the dataDir of a node; nothing was changed`, error)
  })
  const storage = await openStorage(dataDir, onFault)
  const files = diskBackendIn(storage.dataDir, onFault)
  const disk = new LoggedBackend({ files, storage, clock: systemClock, onFault })
  try {
    await disk.load()
    await disk.compactAll()
  } finally {
    await disk.close()
    await storage.close()
  }
}
