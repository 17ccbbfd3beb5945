/**
 * A7a: delays the first history (the sequence of records that grants leases) until a running cluster would
 * have been heard. Seeds that restart without their disks cannot tell a first start from a restart. But their
 * old cluster dials them (F6).
 * Rule numbers such as A7 refer to `docs/internals/rules.md`.
 */

import type { UniqueAddress } from '../../base/address.js'
import { type Context, nextAfter } from '../context/context.js'
import { configuredSeeds, SEED_REDIAL_MS } from './contacts.js'

/** On one host, a dial fails at once. This covers the pause before the next dial, and the handshakes. */
const SAME_HOST_MS = 2 * SEED_REDIAL_MS

/** Between hosts, the previous dial may still have to time out. This also covers a round of discovery. */
const OTHER_HOSTS_MS = SAME_HOST_MS + 1000

/** After its event loop was blocked, this node gets this time to read what has arrived. */
const CATCH_UP_MS = 250

export class FirstHistoryWait {
  private startedMs: number | undefined
  private untilMs: number | undefined
  private wasExtended = false
  private isInContact = false
  private isFounder = false

  /** `otherCluster` returns a member of another cluster of this deployment, if one is in contact. */
  constructor(
    private readonly context: Context,
    readonly otherCluster: () => UniqueAddress | undefined,
  ) {}

  /** This node has begun to listen. */
  start(): void {
    this.startedMs ??= this.context.nowMs
  }

  founded(): void {
    this.isFounder = true
  }

  /** The rest of the wait, if this node has formed its cluster. Otherwise 0. */
  founderWaitMs(nowMs: number): number {
    return this.isFounder ? this.remainingMs(nowMs) : 0
  }

  /** Call this once a seed has been a member. */
  evaluate(): void {
    const { nowMs } = this.context
    this.untilMs ??= this.firstUntilMs()
    // The members of a cluster that yields close their links before they join this one.
    const isInContact = this.otherCluster() !== undefined
    if (this.isInContact && !isInContact) this.untilMs = Math.max(this.untilMs, nowMs + OTHER_HOSTS_MS)
    this.isInContact = isInContact
  }

  /** Returns 0 once the wait is over. */
  remainingMs(nowMs: number): number {
    const { untilMs } = this
    if (untilMs === undefined) return OTHER_HOSTS_MS
    // The founder's wait ends in a step of the machine, which first notices a blocked event loop.
    const isOver = (this.isFounder ? this.context.nowMs : nowMs) >= untilMs
    return isOver ? 0 : Math.max(1, untilMs - nowMs)
  }

  /** Extends the wait, at most once, if it ends during or just after a local pause. */
  discountPause(gapMs: number): void {
    const { untilMs } = this
    const { nowMs } = this.context
    if (untilMs === undefined || this.wasExtended || gapMs < CATCH_UP_MS) return
    if (nowMs - gapMs > untilMs || nowMs + CATCH_UP_MS < untilMs) return
    this.wasExtended = true
    this.untilMs = nowMs + CATCH_UP_MS
  }

  nextDeadline(): number | undefined {
    return this.isFounder ? nextAfter(this.context.nowMs, this.untilMs) : undefined
  }

  /** A seed counts from its own start. Any other node knows only that a seed is listening now. */
  private firstUntilMs(): number {
    const { settings, dials, nowMs } = this.context
    if (!configuredSeeds(settings).some((seed) => dials.isOwn(seed))) return nowMs + OTHER_HOSTS_MS
    if (settings.hasEphemeralPort === true) return Number.NEGATIVE_INFINITY
    return (this.startedMs ?? nowMs) + (settings.mayBeSought ? OTHER_HOSTS_MS : SAME_HOST_MS)
  }
}
