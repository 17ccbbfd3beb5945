/** What the cluster knows beside its members: a map that every node has, and that outlives them. */

export type JsonValue =
  | null
  | boolean
  | number
  | string
  | readonly JsonValue[]
  | { readonly [key: string]: JsonValue }

export interface DirectoryRecord {
  readonly key: string
  /** Undefined: it was removed. */
  readonly value: JsonValue | undefined
  /** Rises with every change of this key. */
  readonly version: number
  /** The nodeId of whoever wrote it. */
  readonly author: string
}

/**
 * Every node has the whole of it, a moment late. Of two writes side by side the one of the higher version stands, then that of the greater nodeId: the
 * same one everywhere.
 */
export interface Directory {
  /** Undefined also for what was removed. */
  get(key: string): DirectoryRecord | undefined
  /** In the order of their keys. */
  list(prefix: string): readonly DirectoryRecord[]
  /** Throws `ERR_SKEIN_INVALID_OPTION` for what is too long, `ERR_SKEIN_CLOSED`. */
  put(key: string, value: JsonValue): void
  remove(key: string): void
  /** Called for each record that has changed, here or elsewhere. Returns what ends it. */
  onChange(listener: (record: DirectoryRecord) => void): () => void
}

/** For records whose writers have an order of their own: of two writes side by side the one of the higher rank stands. */
export interface RankedDirectory extends Directory {
  put(key: string, value: JsonValue, rank?: number): void
}

/** For records that others must have before their writer goes on. */
export interface HandedDirectory extends RankedDirectory {
  /** Nobody had known more when this node joined. */
  readonly isWhole: boolean
  /** That is so by the word of another member, and not only because nobody has spoken. */
  readonly isCompared: boolean
  /** The record as JSON, for `takeIn` of another node. */
  handOut(key: string): unknown
  /** Stands if it is the later one. False where it is no record of this key, or `from` no member. */
  takeIn(from: string, key: string, record: unknown): boolean
  /** Resolves when all that is known now is on disk, as far as there is one that takes it. */
  stored(): Promise<void>
}
