/**
 * The lease of one incarnation, as its holder sees it (A5). It runs from when the holder sent its request, on
 * the holder's own clock, so a delayed grant cannot extend it. Work is normally aborted when it ends. After a
 * process pause, work is first only suspended (`awaitRenewal`). Rule numbers refer to
 * docs/internals/rules.md.
 */
import type { Emit } from './machine-io.js'
import type { Grant } from './messages.js'
import { RENEWAL_TIMEOUT_MS } from './timing.js'

export class HeldLease {
  /** The lease is valid before this time. */
  untilMs = Number.NEGATIVE_INFINITY
  /** The latest grant, also after it has expired. */
  grant: Grant | undefined
  /** When work is aborted. Between `untilMs` and then it is suspended. Undefined: no work can be running. */
  abortAtMs: number | undefined
  isReleased = false
  /** When the last pause of this process ended. */
  #resumedAtMs = Number.NEGATIVE_INFINITY

  constructor(private readonly emit: Emit) {}

  receive(grant: Grant, nowMs: number): void {
    const last = this.grant
    const untilMs = grant.requestedAtMs + grant.leaseMs
    if (this.isReleased || untilMs <= nowMs || grant.term < (last?.term ?? 0)) return
    // Safety: this node was out of the record in between, so its units may have had other owners.
    if (last !== undefined && (grant.since !== last.since || grant.history !== last.history))
      this.lose(grant.history === last.history && nowMs >= this.untilMs ? 'expired' : 'superseded')
    this.grant = grant
    this.untilMs = Math.max(this.untilMs, untilMs)
    // A grant that was requested before a pause is not the renewal that suspended work waits for.
    const waitsUntilMs = grant.requestedAtMs < this.#resumedAtMs ? this.abortAtMs : undefined
    this.abortAtMs = Math.max(this.untilMs, waitsUntilMs ?? this.untilMs)
  }

  /** Work that has no valid lease stays suspended, instead of being aborted, until a renewal has failed. */
  awaitRenewal(nowMs: number): void {
    this.#resumedAtMs = nowMs
    this.abortAtMs = Math.max(this.untilMs, nowMs + RENEWAL_TIMEOUT_MS)
  }

  expire(nowMs: number): void {
    if (this.abortAtMs !== undefined && nowMs >= this.abortAtMs) this.lose('expired')
  }

  lose(cause: 'expired' | 'superseded'): void {
    if (this.abortAtMs !== undefined) this.emit({ type: 'leaseLost', cause })
    this.#end()
  }

  /** A6: from now on the holder ignores grants that are still in flight. */
  release(): void {
    this.isReleased = true
    this.#end()
  }

  #end(): void {
    this.untilMs = Number.NEGATIVE_INFINITY
    this.abortAtMs = undefined
  }
}
