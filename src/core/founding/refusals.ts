/** Addresses where connections are refused: there is no process, while in a cut there is silence. */

import { type Env, earliest } from '../context/context.js'
import { type Address, formatAddress } from '../model/address.js'
import { VOTERS_MAX } from './voters.js'

/** Between two calls at an address that has refused for long enough, to hear whether it still does. */
const CONFIRM_MS = 1000

/** Between two calls after dials that were lost. One can also fail at once, for lack of a route. */
const REDIAL_MS = 500

/** The transport may leave so long between two dials: what else happens between two refusals is not seen then either. */
const DIALS_APART_MS = 10_000

/** A cluster that has lost its seeds calls them twice a second (`unaware-seeds.ts`), and is heard within this time. */
const FRESH_MS = 2000

interface Refusal {
  sinceMs: number
  lastMs: number
  /** When it was last called for a dial that was lost. */
  redialedMs?: number
}

export class Refusals {
  /** By address. */
  private readonly refusals = new Map<string, Refusal>()
  /** Addresses that refused, and are silent now. Where packets are lost the next dial is refused again. */
  private readonly interrupted = new Map<string, Refusal>()
  /** When the last word on an address was asked for. */
  private readonly confirmedMs = new Map<string, number>()

  /** `goneAfterMs`: how long an address must refuse until nobody is expected there any more. */
  constructor(
    private readonly env: Env,
    private readonly goneAfterMs: () => number,
  ) {}

  /** Time that was not ours is not time in which others have ended. */
  excuse(gapMs: number): void {
    const later = (atMs: number): number => Math.min(this.env.nowMs, atMs + gapMs)
    for (const refusal of this.refusals.values()) {
      refusal.sinceMs = later(refusal.sinceMs)
      refusal.lastMs = later(refusal.lastMs)
    }
    this.interrupted.clear()
  }

  linkUp(address: Address): void {
    this.refusals.delete(formatAddress(address))
    this.interrupted.delete(formatAddress(address))
  }

  /** It is called no more. */
  forget(address: Address): void {
    this.linkUp(address)
    this.confirmedMs.delete(formatAddress(address))
  }

  dialFailed(address: Address, isRefused: boolean): void {
    const name = formatAddress(address)
    const known = this.refusals.get(name)
    if (isRefused)
      this.refusals.set(name, {
        ...this.interrupted.get(name),
        sinceMs: this.refusesSinceMs(name),
        lastMs: this.env.nowMs,
      })
    else if (known !== undefined) {
      this.refusals.delete(name)
      this.interrupted.set(name, known)
    }
    // At the pace of the back-off a few lost dials would be enough to start the wait anew.
    if (!isRefused && this.mayGoOn(name)) this.redial(address, this.interrupted.get(name) as Refusal)
  }

  private redial(address: Address, refusal: Refusal): void {
    if (this.env.nowMs < (refusal.redialedMs ?? Number.NEGATIVE_INFINITY) + REDIAL_MS) return
    refusal.redialedMs = this.env.nowMs
    this.env.calls.again(address)
  }

  /** Some of those that refuse, and to which a dial was lost before: one cut does that to all members of a large cluster. */
  lossyAmong(addresses: readonly Address[]): readonly Address[] {
    return addresses
      .filter((at) => this.has(at) && this.interrupted.has(formatAddress(at)))
      .slice(0, VOTERS_MAX)
  }

  /** A refusal now would count with those before the silence. */
  private mayGoOn(name: string): boolean {
    const before = this.interrupted.get(name)
    return before !== undefined && this.env.nowMs <= before.lastMs + DIALS_APART_MS
  }

  private refusesSinceMs(name: string): number {
    const { nowMs } = this.env
    const before = this.interrupted.get(name)
    const goesOn = before !== undefined && this.mayGoOn(name)
    return this.refusals.get(name)?.sinceMs ?? (goesOn ? before.sinceMs : nowMs)
  }

  has(address: Address): boolean {
    return this.refusals.has(formatAddress(address))
  }

  /**
   * It has only just begun to, after `atMs`. A process that was there may have left a cluster behind, whose members have yet to call here. It may also be
   * back before they do: that time ends with another refusal.
   */
  isFresh(address: Address, atMs = Number.NEGATIVE_INFINITY): boolean {
    const refusal = this.refusals.get(formatAddress(address))
    if (refusal === undefined || refusal.sinceMs <= atMs) return false
    if (refusal.lastMs >= refusal.sinceMs + FRESH_MS) return false
    if (this.env.nowMs >= refusal.sinceMs + FRESH_MS) this.confirm(address)
    return true
  }

  /** When nobody will be expected there, if it goes on refusing. */
  goneAtMs(address: Address): number | undefined {
    const refusal = this.refusals.get(formatAddress(address))
    return refusal && refusal.sinceMs + this.goneAfterMs()
  }

  /** Where a cut has begun meanwhile the last refusal may be long ago: it takes one that came at the end. */
  isGone(address: Address): boolean {
    const refusal = this.refusals.get(formatAddress(address))
    if (refusal === undefined || this.env.nowMs < refusal.sinceMs + this.goneAfterMs()) return false
    if (refusal.lastMs >= refusal.sinceMs + this.goneAfterMs()) return true
    this.confirm(address)
    return false
  }

  /** Whether those of these that refuse have done so since then; the others are called again. A process may be back, and the next dial seconds away. */
  holdSince(addresses: readonly Address[], sinceMs: number): boolean {
    const stale = addresses.filter(
      (one) => (this.refusals.get(formatAddress(one))?.lastMs ?? sinceMs) < sinceMs,
    )
    for (const address of stale) this.confirm(address)
    return stale.length === 0
  }

  /** Calls often while a process is still expected there, whatever the back-off. */
  expect(address: Address): void {
    if (this.has(address) && !this.isGone(address)) this.confirm(address)
  }

  private confirm(address: Address): void {
    const name = formatAddress(address)
    if (this.env.nowMs < (this.confirmedMs.get(name) ?? Number.NEGATIVE_INFINITY) + CONFIRM_MS) return
    this.confirmedMs.set(name, this.env.nowMs)
    this.env.calls.again(address)
  }

  nextDeadline(): number | undefined {
    const ends = [...this.refusals.values()].map(({ sinceMs }) => sinceMs + this.goneAfterMs())
    for (const askedMs of this.confirmedMs.values()) ends.push(askedMs + CONFIRM_MS)
    return earliest(...ends.filter((at) => at > this.env.nowMs))
  }
}
