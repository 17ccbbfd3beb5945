/**
 * Redials missing seeds that could not find this cluster by themselves. Such a seed may found a cluster one
 * second after it starts (F2), whereas the transport backs off for up to ten.
 */

import type { Context } from '../context/context.js'
import { LISTEN_MS } from '../founding/contacts.js'
import { type Address, sameAddress } from '../model/address.js'

const DIAL_INTERVAL_MS = LISTEN_MS / 2

/** Covers the restart delay of common process managers. */
const DIALS_FOR_MS = 300_000

/** If no dial has failed for this long, the seed has answered in between. */
const ANSWERED_AFTER_MS = 60_000

/** Discovery may return hundreds of addresses. */
const DIALLED_MAX = 5

export class SeedRedial {
  private seeds: readonly Address[] = []
  private untilMs: number | undefined
  private readonly unanswered = new Set<Address>()
  private missedMs = Number.NEGATIVE_INFINITY
  private dialAtMs: number | undefined
  /** Seeds that this node has seen as members. Tombstones do not show that, as they come with the welcome. */
  private met: readonly Address[] = []

  constructor(private readonly context: Context) {}

  /** Call this when the members change. `isWanted`: this node leads a cluster without a reachable seed. */
  choose(isWanted: boolean): void {
    const { nowMs } = this.context
    const first = this.sought().slice(0, DIALLED_MAX)
    this.met = first.filter((seed) => this.met.includes(seed) || this.isMember(seed))
    this.seeds = isWanted ? first.filter((seed) => this.isOnly(seed) || !this.knowsThisNode(seed)) : []
    // Starts at once, because the transport may have backed off already.
    const isNew = isWanted && this.untilMs === undefined
    this.untilMs = isWanted ? (this.untilMs ?? nowMs + DIALS_FOR_MS) : undefined
    if (isNew) for (const seed of this.seeds) this.missed(seed)
  }

  /**
   * A dial was refused or timed out. A seed that answers is not redialled: it may be a member under an alias.
   */
  missed(address: Address): void {
    const seed = this.seeds.find((one) => sameAddress(one, address))
    if (seed === undefined) return
    const { nowMs } = this.context
    if (this.isOnly(seed)) {
      // For a seed under an alias, only dial results show that it was back.
      if (nowMs >= this.missedMs + ANSWERED_AFTER_MS) this.untilMs = nowMs + DIALS_FOR_MS
      this.missedMs = nowMs
    }
    if (nowMs >= (this.untilMs ?? 0)) return
    this.unanswered.add(seed)
    this.dialAtMs ??= this.context.nowMs + DIAL_INTERVAL_MS
  }

  callIfDue(): void {
    if (this.dialAtMs === undefined || this.context.nowMs < this.dialAtMs) return
    this.dialAtMs = undefined
    for (const seed of this.unanswered) this.context.dialTargets.redial(seed)
    this.unanswered.clear()
  }

  nextDeadline(): number | undefined {
    return this.dialAtMs
  }

  /** A sole configured seed is sought even if a `clusterAt` address is a member. */
  sought(): readonly Address[] {
    const { seeds } = this.context
    const last = seeds.at(-1)
    return last !== undefined && this.isOnly(last) ? [last] : seeds
  }

  /** A sole seed that restarts without its disk has no node to ask. It follows `clusterAt` in the list. */
  private isOnly(seed: Address): boolean {
    const { seeds, settings } = this.context
    return seeds.length === settings.clusterAt.length + 1 && sameAddress(seed, seeds.at(-1) as Address)
  }

  private isMember(seed: Address): boolean {
    return this.context.living().some(({ address }) => sameAddress(address, seed))
  }

  /** Whether the seed has been a member together with this node at its current address. */
  private knowsThisNode(seed: Address): boolean {
    const { settings } = this.context
    const isRemembered = (at: Address) => settings.lastMembers.some(({ address }) => sameAddress(address, at))
    return this.met.includes(seed) || (isRemembered(seed) && isRemembered(settings.self.address))
  }
}
