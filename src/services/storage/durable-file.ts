/** Writes files atomically and durably, so that a power loss leaves either the old or the new content. */
import { type FileHandle, mkdir, open, rename, unlink } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'

/** The suffix of temporary files. Leftovers can be deleted. */
export const UNFINISHED = '.unfinished'

/** Large files are written in chunks, so that other tasks can use the thread pool. */
const CHUNK_BYTES = 8 * 1024 * 1024

/** Smaller parts share a write, because a copy costs less than a wait for the thread pool. */
const JOINED_BYTES_MAX = 256 * 1024

/** Replaces the file, and resolves once it is synced. A failure never leaves partial content. */
export async function writeDurably(path: string, parts: readonly Uint8Array[]): Promise<void> {
  const draft = path + UNFINISHED
  const isSmall = parts.reduce((sum, { length }) => sum + length, 0) <= JOINED_BYTES_MAX
  const replace = async () => {
    const file = await open(draft, 'w')
    try {
      for (const part of isSmall ? [Buffer.concat(parts)] : parts) await writeAll(file, part)
      await file.datasync()
    } finally {
      await file.close()
    }
    await rename(draft, path)
  }
  const replaced = replace().catch(async (error) => {
    await unlink(draft).catch(() => {})
    throw error
  })
  await syncFolder(dirname(path), replaced)
}

/** Creates the folder and its missing parents, and syncs their directory entries. */
export async function makeFolder(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true })
  if (first === undefined) return
  // Resolve it before comparing lengths, because `first` is relative if `path` is.
  const top = resolve(first)
  for (let made = resolve(path); made.length >= top.length; made = dirname(made))
    await syncFolder(dirname(made)).catch((error: NodeJS.ErrnoException) => {
      // Node's permission model may hide the parent of `dataDir`. `lockFolder` checks that syncs work inside it.
      if (error.code !== 'ERR_ACCESS_DENIED') throw error
    })
}

/** Syncs the folder's entries, once `change` has succeeded. It opens the folder meanwhile. */
export async function syncFolder(path: string, change?: Promise<void>): Promise<void> {
  // Windows cannot open a folder, and persists entries without a sync.
  if (process.platform === 'win32') return change
  const opening = open(path, 'r')
  await Promise.allSettled([opening, change])
  try {
    await change
    await (await opening).sync()
  } finally {
    await (await opening.catch(() => undefined))?.close()
  }
}

async function writeAll(file: FileHandle, bytes: Uint8Array): Promise<void> {
  let at = 0
  while (at < bytes.length) {
    const length = Math.min(CHUNK_BYTES, bytes.length - at)
    const { bytesWritten } = await file.write(bytes, at, length)
    if (bytesWritten === 0) throw new Error('the disk accepted no data: is it full?')
    at += bytesWritten
  }
}
