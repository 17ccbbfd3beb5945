/** The types of the directory, an eventually consistent map that is replicated to every member. */

export type JsonValue =
  | null
  | boolean
  | number
  | string
  | readonly JsonValue[]
  | { readonly [key: string]: JsonValue }

export interface DirectoryRecord {
  readonly key: string
  /** Undefined if the record was removed. */
  readonly value: JsonValue | undefined
  /** Rises with every change of this key. */
  readonly version: number
  /** The nodeId of the writer. */
  readonly author: string
}

/**
 * An eventually consistent map. Every member holds a full replica. Of two concurrent writes, the higher
 * version wins, and then the greater nodeId.
 */
export interface Directory {
  /** Returns undefined if the key is absent or removed. */
  get(key: string): DirectoryRecord | undefined
  /** Returns the records whose keys begin with `prefix`, sorted by key. */
  list(prefix: string): readonly DirectoryRecord[]
  /** Throws `ERR_SKEIN_INVALID_OPTION` if a size limit is exceeded, or `ERR_SKEIN_CLOSED`. */
  put(key: string, value: JsonValue): void
  remove(key: string): void
  /** Calls `listener` for each local or remote change. Returns a function that unsubscribes. */
  onChange(listener: (record: DirectoryRecord) => void): () => void
}

/** Lets writers supply their own order. A rank is the minimum version of the new record. */
export interface RankedDirectory extends Directory {
  put(key: string, value: JsonValue, rank?: number): void
}

/** Lets a writer replicate and persist a record explicitly before it continues. */
export interface SyncedDirectory extends RankedDirectory {
  /** True once the initial sync has finished, or has timed out. */
  readonly isWhole: boolean
  /** True if another member has confirmed the initial sync. */
  readonly isCompared: boolean
  /** Encodes a record for `takeIn` on another node. */
  handOut(key: string): unknown
  /** Merges a record. Returns false if it is malformed or has another key, or if `from` is not a member. */
  takeIn(from: string, key: string, record: unknown): boolean
  /** Resolves with true once all current records are on disk, or if there is no disk. False on failure. */
  stored(): Promise<boolean>
}
