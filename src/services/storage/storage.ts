/** The key-value store in a node's `dataDir`. Only one process can open it at a time. */

/** A recovery adds this empty entry, to record that saved changes may be lost. */
export const RECOVERY = { part: 'recovery', key: '' }

export interface Storage {
  readonly dataDir: string
  /** Why the last write failed, if it did. */
  readonly fault?: string | undefined
  /** How often the store has lost entries to damage since it was opened. Storage in memory omits it. */
  readonly losses?: number | undefined
  /** Returns a separate key space. The same name returns the same object. */
  part(name: string): StoragePart
  /** A value in a preallocated file of this name. */
  register?(name: string): Register
  /** Waits for pending writes. Never rejects. */
  close(): Promise<void>
}

export interface Change {
  readonly key: string
  /** Undefined deletes the key. */
  readonly value: Uint8Array | undefined
}

export interface StoragePart {
  get(key: string): Promise<Uint8Array | undefined>
  /** Faster than a `get` for each key. Optional, so call it through `getAll`. */
  getMany?(keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]>
  /** Iterates in the byte order of the keys, starting at `from`. */
  entries(from?: string): AsyncIterable<readonly [key: string, value: Uint8Array]>
  /** Writes atomically, and resolves once the data is synced. Rejects with `ERR_SKEIN_STORAGE`. */
  write(changes: readonly Change[]): Promise<void>
}

export function getAll(
  part: StoragePart,
  keys: readonly string[],
): Promise<readonly (Uint8Array | undefined)[]> {
  return part.getMany?.(keys) ?? Promise.all(keys.map((key) => part.get(key)))
}

/** One durable value. `read` is called first, and calls do not overlap. */
export interface Register {
  read(): Promise<Uint8Array | undefined>
  /** Resolves when the value is on disk. */
  write(value: Uint8Array): Promise<void>
}

/** Returns the named register. A storage without `register` keeps the value in the part of that name. */
export function registerIn(storage: Storage, name: string): Register {
  const key = 'register'
  return (
    storage.register?.(name) ?? {
      read: () => storage.part(name).get(key),
      write: (value) => storage.part(name).write([{ key, value }]),
    }
  )
}
