/** Files that are there whole or not at all, whenever the power goes. */
import { type FileHandle, mkdir, open, rename, unlink } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'

/** What has this ending was not finished, and can go. */
export const UNFINISHED = '.unfinished'

/** Long writes leave the thread pool to others now and then. */
const CHUNK_BYTES = 8 * 1024 * 1024

/** Resolves once `path` has these bytes on disk, in place of what it had. A failure leaves what was there. */
export async function writeDurably(path: string, parts: readonly Uint8Array[]): Promise<void> {
  const draft = path + UNFINISHED
  try {
    const file = await open(draft, 'w')
    try {
      for (const part of parts) await writeAll(file, part)
      await file.datasync()
    } finally {
      await file.close()
    }
    await rename(draft, path)
  } catch (error) {
    await unlink(draft).catch(() => {})
    throw error
  }
  await syncFolder(dirname(path))
}

/** Makes it where it is missing, with those above it. The names of all that it has made are on disk afterwards. */
export async function makeFolder(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true })
  if (first === undefined) return
  // It is as relative as `path`, and might be shorter than the root of the file system.
  const top = resolve(first)
  for (let made = resolve(path); made.length >= top.length; made = dirname(made))
    await syncFolder(dirname(made))
}

/** Names that were made, changed or removed in it are on disk afterwards. */
export async function syncFolder(path: string): Promise<void> {
  // Windows opens no folders, and keeps names without being asked.
  if (process.platform === 'win32') return
  const folder = await open(path, 'r')
  try {
    await folder.sync()
  } finally {
    await folder.close()
  }
}

async function writeAll(file: FileHandle, bytes: Uint8Array): Promise<void> {
  let at = 0
  while (at < bytes.length) {
    const length = Math.min(CHUNK_BYTES, bytes.length - at)
    const { bytesWritten } = await file.write(bytes, at, length)
    if (bytesWritten === 0) throw new Error('the disk took nothing: is it full?')
    at += bytesWritten
  }
}
