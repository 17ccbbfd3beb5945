/**
 * The interface that `objectSnapshots` needs. In S3 these are GetObject, PutObject with `If-Match` and
 * `If-None-Match`, and DeleteObject. Each method gets a signal that aborts when the request has timed out.
 */
export interface StoredObject {
  readonly bytes: Uint8Array
  /** Changes whenever the bytes do. */
  readonly etag: string
}

export interface ObjectStore {
  /** Resolves with undefined if the object does not exist. */
  get(key: string, signal?: AbortSignal): Promise<StoredObject | undefined>
  /**
   * Writes atomically. `ifMatch` requires an object with that etag, and `ifNoneMatch` requires that none
   * exists. Resolves with false if the condition fails.
   */
  put(key: string, bytes: Uint8Array, condition: PutCondition, signal?: AbortSignal): Promise<boolean>
  /** Also succeeds if the object does not exist. */
  delete(key: string, signal?: AbortSignal): Promise<void>
}

export interface PutCondition {
  readonly ifMatch?: string
  readonly ifNoneMatch?: '*'
}
