/** What a node keeps on disk, in its `dataDir`. One process has it open at a time. */

export interface Storage {
  readonly dataDir: string
  /** Why the last write has failed; undefined where it has not. */
  readonly fault?: string | undefined
  /** A part with keys of its own. The same object for the same name. */
  part(name: string): StoragePart
  /** A value in a preallocated file of this name. */
  register?(name: string): Register
  /** What is being written is written first. Never rejects. */
  close(): Promise<void>
}

export interface Change {
  readonly key: string
  /** Undefined: the key is removed. */
  readonly value: Uint8Array | undefined
}

export interface StoragePart {
  get(key: string): Promise<Uint8Array | undefined>
  /** In the order of the keys' bytes, from `from` on. */
  entries(from?: string): AsyncIterable<readonly [key: string, value: Uint8Array]>
  /** All or none of it; resolves when it is on disk. Rejects with `ERR_SKEIN_STORAGE`. */
  write(changes: readonly Change[]): Promise<void>
}

/** One durable value. `read` is called first, and calls do not overlap. */
export interface Register {
  read(): Promise<Uint8Array | undefined>
  /** Resolves when the value is on disk. */
  write(value: Uint8Array): Promise<void>
}

/** A storage in memory has no files, and keeps the value in the part of that name. */
export function registerIn(storage: Storage, name: string): Register {
  const key = 'register'
  return (
    storage.register?.(name) ?? {
      read: () => storage.part(name).get(key),
      write: (value) => storage.part(name).write([{ key, value }]),
    }
  )
}
