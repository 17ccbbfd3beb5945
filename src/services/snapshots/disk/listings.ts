/**
 * Lists the folders of units. Speed: a claim and its first save need a folder's names about six times, and each
 * listing waits for the thread pool. The process has locked the folder, so it keeps a listing up to date itself.
 * A listing expires, so that the files that an operator deletes or restores are noticed.
 */
import { readdir } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { evictOldest } from '../cache-limit.js'

/** Safety: the calls for one folder must not overlap. */
export class Listings {
  readonly #known = new Map<string, { readonly atMs: number; readonly names: Set<string> }>()

  constructor(private readonly reuseMs: number) {}

  async of(folder: string): Promise<readonly string[]> {
    const [known, atMs] = [this.#known.get(folder), performance.now()]
    if (known !== undefined && atMs - known.atMs < this.reuseMs) return [...known.names]
    const names = await namesIn(folder)
    evictOldest(this.#known.set(folder, { atMs, names: new Set(names) }))
    return names
  }

  /** Applies `change`, which creates or deletes the file. If it fails, the folder's content is unknown. */
  async update(path: string, exists: boolean, change: Promise<void>): Promise<void> {
    const folder = dirname(path)
    await change.catch((error) => {
      this.forget(folder)
      throw error
    })
    this.#known.get(folder)?.names[exists ? 'add' : 'delete'](basename(path))
  }

  forget(folder: string): void {
    this.#known.delete(folder)
  }
}

/** Returns an empty list if the folder does not exist. */
export async function namesIn(folder: string): Promise<readonly string[]> {
  return (await orMissing(readdir(folder))) ?? []
}

export async function orMissing<T>(reading: Promise<T>): Promise<T | undefined> {
  try {
    return await reading
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}
