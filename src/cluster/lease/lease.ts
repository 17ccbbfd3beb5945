/** The interface of the exclusive, expiring lease that `leaseMajority` uses to resolve partitions. */

export type LeaseReply =
  /** `token` is a fencing token: it increases with every grant, so a resource can reject stale holders. */
  | {
      readonly granted: true
      readonly token: number
      /** How long after the call of `acquire` the `ttlMs` of this grant began, at the earliest. Default: 0. */
      readonly waitedMs?: number | undefined
    }
  /** `holder` identifies the current holder, if known. */
  | { readonly granted: false; readonly holder?: string | undefined }

/** A call that rejects or takes longer than 5 s counts as "not granted". */
export interface Lease {
  /**
   * How long a grant lasts. The holder renews every third of this time. It must be less than `stableAfterMs`,
   * so that a crashed holder's grant expires before the next decision.
   */
  readonly ttlMs: number
  /**
   * Tries once. It may wait to find out whether the holder has crashed, but does not wait for a release.
   * An implementation may call `onLost` if it detects a loss between renewals.
   */
  acquire(holder: string, onLost: (detail: string) => void): Promise<LeaseReply>
  /** Resolves with false if the grant has ended. */
  renew(token: number): Promise<boolean>
  /** Has no effect if the grant has ended. */
  release(token: number): Promise<void>
  /**
   * Records these incarnations as removed, and resolves with all that any holder has recorded. Resolves with
   * undefined if the grant has ended. The record must outlive grants.
   *
   * Without this method, a node that was paused during a partition cannot learn that it was removed. It then
   * shuts down instead of acquiring the lease.
   */
  note?(token: number, removed: readonly string[]): Promise<readonly string[] | undefined>
}
