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

/** The names that clients give to an error if the response has no S3 error code. */
const NO_ERROR_CODE = new Set<unknown>([undefined, 'Error', 'Unknown', 'UnknownError', 'Forbidden', '403'])

/**
 * Without s3:ListBucket, S3 answers `AccessDenied` for a missing object. A conditional create then shows
 * whether the object exists. Other 403 codes, such as `InvalidAccessKeyId`, never mean a missing object.
 */
export function refusalOf(error: unknown): { readonly refusal: unknown } {
  const { $metadata, name } = (error ?? {}) as { $metadata?: { httpStatusCode?: unknown }; name?: unknown }
  const isBare403 = $metadata?.httpStatusCode === 403 && NO_ERROR_CODE.has(name)
  if (name === 'AccessDenied' || isBare403) return { refusal: error }
  throw error
}
