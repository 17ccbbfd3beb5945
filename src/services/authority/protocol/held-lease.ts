/**
 * The lease of one incarnation, as its holder sees it (A5, W3). It runs from when the holder sent its request, on
 * the holder's own clock, so a delayed grant cannot extend it. The echoes of witnesses can. Work is normally aborted
 * when it ends. After a process pause, work is first only suspended (`awaitRenewal`). Rule numbers refer to
 * docs/internals/rules.md.
 */
import type { Emit } from './machine-io.js'
import type { Grant } from './messages.js'
import type { Witnesses } from './record.js'
import { ECHO_MS, pingAfterMs, RENEWAL_TIMEOUT_MS } from './timing.js'

/** Speed: reading the echoes waits for the control thread, so it is done only when the last one is this old. */
const REREAD_MS = ECHO_MS / 5

export class HeldLease {
  /** The lease is valid before this time. */
  untilMs = Number.NEGATIVE_INFINITY
  /** The latest grant, also after it has expired. */
  grant: Grant | undefined
  /** When work is aborted. Between `untilMs` and then it is suspended. Undefined: no work can be running. */
  abortAtMs: number | undefined
  isReleased = false
  /** When the pings were sent whose echoes last extended a grant. */
  echoedAtMs = Number.NEGATIVE_INFINITY
  /** W5: the id of the witnesses of the grant that gave `untilMs`. Earlier lists cannot extend this lease. */
  restsOn: string | undefined
  /** The grant that echoes extend, and its list. That is `grant`, unless its list has not reached this holder yet. */
  #basis: { readonly grant: Grant; readonly witnesses: Witnesses | undefined } | undefined
  /** When the last pause of this process ended. */
  #resumedAtMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly emit: Emit,
    private readonly witnessedAtMs: (witnesses: Witnesses, runsBeforeMs: number) => number,
  ) {}

  receive(grant: Grant, witnesses: Witnesses | undefined, nowMs: number): void {
    const last = this.grant
    // Safety (W5): an overtaken grant must not bring back an older list of witnesses.
    const isOvertaken = last && (grant.term - last.term || grant.requestedAtMs - last.requestedAtMs) < 0
    if (this.isReleased || isOvertaken) return
    const untilMs = this.#endOf(grant, witnesses, nowMs)
    if (untilMs <= nowMs) return
    // Safety: this node was out of the record in between, so its units may have had other owners.
    const wasOut = last !== undefined && (grant.since !== last.since || grant.history !== last.history)
    if (wasOut) this.lose(grant.history === last.history && nowMs >= this.untilMs ? 'expired' : 'superseded')
    this.grant = grant
    // Safety (W5): the former list stays in the record, because this holder cannot report the new one.
    if (wasOut || grant.witnesses === witnesses?.id) this.#basis = { grant, witnesses }
    // A grant that was requested before a pause is not the renewal that suspended work waits for.
    if (grant.requestedAtMs >= this.#resumedAtMs) this.abortAtMs = undefined
    this.#extend(untilMs, witnesses)
  }

  /**
   * Work that has no valid lease stays suspended, instead of being aborted, until a renewal has failed. Safety: if only
   * the event loop was blocked, the witnesses decide while they can, so that a cut-off holder aborts before a takeover.
   */
  awaitRenewal(nowMs: number, hasFrozen: boolean): void {
    if (!hasFrozen) this.#readEchoes(nowMs)
    const limitAtMs = (this.#basis?.grant.requestedAtMs ?? 0) + (this.#basis?.witnesses?.limitMs ?? 0)
    const haveEchoesStopped = this.untilMs < Math.min(nowMs, limitAtMs - 1)
    const isDecided = this.#basis?.witnesses !== undefined && haveEchoesStopped
    if (!hasFrozen && (isDecided || nowMs + RENEWAL_TIMEOUT_MS < limitAtMs)) return
    this.#resumedAtMs = nowMs
    this.abortAtMs = Math.max(this.untilMs, nowMs + RENEWAL_TIMEOUT_MS)
  }

  /** Extends the lease by the latest echoes, or ends it. */
  advance(nowMs: number): void {
    this.#readEchoes(nowMs)
    if (this.abortAtMs !== undefined && nowMs >= this.abortAtMs) this.lose('expired')
  }

  #readEchoes(nowMs: number): void {
    const basis = this.#basis
    if (this.abortAtMs !== undefined && basis !== undefined && nowMs >= this.echoedAtMs + REREAD_MS)
      this.#extend(this.#endOf(basis.grant, basis.witnesses, nowMs), basis.witnesses)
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

  #endOf({ requestedAtMs, leaseMs }: Grant, witnesses: Witnesses | undefined, nowMs: number): number {
    const expiresAtMs = requestedAtMs + leaseMs
    if (witnesses === undefined || nowMs < requestedAtMs + pingAfterMs(leaseMs)) return expiresAtMs
    const lastUsefulMs = requestedAtMs + witnesses.limitMs - ECHO_MS
    this.echoedAtMs = Math.min(this.witnessedAtMs(witnesses, expiresAtMs), lastUsefulMs, nowMs)
    return Math.max(expiresAtMs, this.echoedAtMs + ECHO_MS)
  }

  #extend(untilMs: number, witnesses: Witnesses | undefined): void {
    if (untilMs >= this.untilMs) {
      this.untilMs = untilMs
      this.restsOn = witnesses?.id
    }
    this.abortAtMs = Math.max(this.untilMs, this.abortAtMs ?? this.untilMs)
  }

  #end(): void {
    this.untilMs = Number.NEGATIVE_INFINITY
    this.abortAtMs = undefined
  }
}
