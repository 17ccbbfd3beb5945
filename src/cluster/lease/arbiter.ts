/** The interface to an external store that decides between nodes which cannot reach each other. */

/** One object in a store with compare-and-swap, such as a Kubernetes Lease or an etcd key. */
export interface Arbiter {
  /** Names the store and object in messages; equal on all nodes. */
  readonly description: string
  /** Linearizable. Undefined: the object does not exist. */
  read(signal?: AbortSignal): Promise<{ readonly value: string; readonly revision: string } | undefined>
  /**
   * Writes if the revision is unchanged (undefined: only if absent). Resolves with the new revision, or
   * undefined on conflict. A rejection leaves the outcome unknown.
   *
   * Every write produces a new revision, even if the value is the same. Compare revisions only for equality.
   */
  compareAndSwap(
    revision: string | undefined,
    value: string,
    signal?: AbortSignal,
  ): Promise<string | undefined>
}
