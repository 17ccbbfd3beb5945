/**
 * The deterministic state machine of a lease, shared by the memory lease, the file lease and the simulator.
 */

export interface Grant {
  readonly holder: string
  readonly token: number
  readonly untilMs: number
}

/** Exceeds the maximum cluster size, so only long-gone incarnations are dropped from `removed`. */
export const NOTED_MAX = 16_384

export class LeaseState {
  /** The latest grant, which may have expired. */
  grant: Grant | undefined
  /** The highest token granted so far, initially 0. */
  token = 0

  holderAt(nowMs: number): string | undefined {
    return this.grant !== undefined && nowMs < this.grant.untilMs ? this.grant.holder : undefined
  }

  /** The incarnations that holders have removed, oldest first. */
  removed: readonly string[] = []

  /** Records removals and returns the full list. Returns undefined if `token` does not hold the lease. */
  note(token: number, removed: readonly string[], nowMs: number): readonly string[] | undefined {
    if (this.grant?.token !== token || nowMs >= this.grant.untilMs) return undefined
    this.removed = [...new Set([...this.removed, ...removed])].slice(-NOTED_MAX)
    return this.removed
  }

  /** Returns a new grant, also to the current holder. Returns undefined if another node holds the lease. */
  acquire(holder: string, nowMs: number, ttlMs: number): Grant | undefined {
    const current = this.holderAt(nowMs)
    if (current !== undefined && current !== holder) return undefined
    this.token++
    this.grant = { holder, token: this.token, untilMs: nowMs + ttlMs }
    return this.grant
  }

  /** Returns false if `token` no longer holds the lease. */
  renew(token: number, nowMs: number, ttlMs: number): boolean {
    if (this.grant?.token !== token || nowMs >= this.grant.untilMs) return false
    this.grant = { ...this.grant, untilMs: nowMs + ttlMs }
    return true
  }

  /** Loads a checkpoint. */
  restore(token: number, grant: Grant | undefined, removed: readonly string[] = []): void {
    this.token = token
    this.removed = removed
    this.grant = grant
  }

  release(token: number): void {
    if (this.grant?.token === token) this.grant = undefined
  }
}
