/** Locks, checks and opens the LevelDB in a node's `dataDir`. */
import { join, resolve } from 'node:path'
import { Database, type Level, withDirectBatches } from './database.js'
import { makeFolder } from './durable-file.js'
import { type OnFault, storageError } from './faults.js'
import { loadLevel, lockFolder } from './folder-lock.js'
import { LevelStorage } from './level-storage.js'
import { STORAGE_LIMITS } from './limits.js'
import type { Storage } from './storage.js'

/** Creates the folder if needed. Rejects with `ERR_SKEIN_STORAGE` if it is locked or the disk fails. */
export async function openStorage(dataDir: string, onFault: OnFault): Promise<Storage> {
  const folder = resolve(dataDir)
  await makeFolder(folder).catch((error: unknown) => {
    throw storageError(`${folder} cannot be created; nothing was started`, error)
  })
  const lock = await lockFolder(folder)
  try {
    const [{ ClassicLevel }, { recover }] = await Promise.all([loadLevel(), import('./recovery.js')])
    const openLevel = async (path: string): Promise<Level> => {
      const level = new ClassicLevel<string, Uint8Array>(path, {
        keyEncoding: 'utf8',
        valueEncoding: 'view',
        // The integrity check cannot decompress tables.
        compression: false,
        writeBufferSize: STORAGE_LIMITS.logBytes,
        blockSize: STORAGE_LIMITS.blockBytes,
      })
      await level.open()
      return withDirectBatches(level)
    }
    const path = join(folder, 'store')
    await recover(path, openLevel, onFault)
    // LevelDB syncs the content of its folder, but not the folder's own entry.
    await makeFolder(path)
    const database = new Database(path, await openLevel(path), () => openLevel(path))
    return new LevelStorage(folder, database, onFault, () => lock.release())
  } catch (error) {
    await lock.release()
    throw storageError(`${folder} cannot be opened; nothing was changed`, error)
  }
}
