/**
 * Seeds that could not find this cluster: it has no seed, and they do not know its leader. One that was the last member of an earlier cluster founds
 * the next a second after its start, while the transport may leave ten between two dials. So they are called more often, as long as a restart is likely.
 */

import type { Context } from '../context/context.js'
import { LISTEN_MS } from '../founding/contacts.js'
import { type Address, sameAddress } from '../model/address.js'

const CALL_INTERVAL_MS = LISTEN_MS / 2

/** Supervisors start again sooner. */
const CALLS_FOR_MS = 300_000

/** Where no dial has failed for so long, one has been answered. */
const ANSWERED_AFTER_MS = 60_000

/** Discovery may have named hundreds. */
const CALLED_MAX = 5

export class SeedRedial {
  private seeds: readonly Address[] = []
  private untilMs: number | undefined
  private readonly unanswered = new Set<Address>()
  private missedMs = Number.NEGATIVE_INFINITY
  private callMs: number | undefined
  /** Seeds that this node has seen as members. A tombstone does not tell that: it may have come with the welcome. */
  private met: readonly Address[] = []

  constructor(private readonly context: Context) {}

  /** To be called when members change. `isWanted`: this node leads a cluster without a seed. */
  choose(isWanted: boolean): void {
    const { nowMs } = this.context
    const first = this.sought().slice(0, CALLED_MAX)
    this.met = first.filter((seed) => this.met.includes(seed) || this.isMember(seed))
    this.seeds = isWanted ? first.filter((seed) => this.isOnly(seed) || !this.knowsThisNode(seed)) : []
    // The transport may have backed off already, and would tell of the first refusal seconds later.
    const isNew = isWanted && this.untilMs === undefined
    this.untilMs = isWanted ? (this.untilMs ?? nowMs + CALLS_FOR_MS) : undefined
    if (isNew) for (const seed of this.seeds) this.missed(seed)
  }

  /** No process is there, or a cut hides it. Whoever answers is left alone: it may be a member by another name. */
  missed(address: Address): void {
    const seed = this.seeds.find((one) => sameAddress(one, address))
    if (seed === undefined) return
    const { nowMs } = this.context
    if (this.isOnly(seed)) {
      // A seed that is listed by another name than it advertises is never seen to come and go.
      if (nowMs >= this.missedMs + ANSWERED_AFTER_MS) this.untilMs = nowMs + CALLS_FOR_MS
      this.missedMs = nowMs
    }
    if (nowMs >= (this.untilMs ?? 0)) return
    this.unanswered.add(seed)
    this.callMs ??= this.context.nowMs + CALL_INTERVAL_MS
  }

  callIfDue(): void {
    if (this.callMs === undefined || this.context.nowMs < this.callMs) return
    this.callMs = undefined
    for (const seed of this.unanswered) this.context.dialTargets.redial(seed)
    this.unanswered.clear()
  }

  nextDeadline(): number | undefined {
    return this.callMs
  }

  /** The only seed knows nothing of the addresses that this node was sent to. */
  sought(): readonly Address[] {
    const { seeds } = this.context
    const last = seeds.at(-1)
    return last !== undefined && this.isOnly(last) ? [last] : seeds
  }

  /** It may be back without its disk, and has nobody to ask. Addresses that this node was sent to stand before those that it was given. */
  private isOnly(seed: Address): boolean {
    const { seeds, settings } = this.context
    return seeds.length === settings.clusterAt.length + 1 && sameAddress(seed, seeds.at(-1) as Address)
  }

  private isMember(seed: Address): boolean {
    return this.context.living().some(({ address }) => sameAddress(address, seed))
  }

  /** It has been a member beside this node at its present address. */
  private knowsThisNode(seed: Address): boolean {
    const { settings } = this.context
    const isRemembered = (at: Address) => settings.lastMembers.some(({ address }) => sameAddress(address, at))
    return this.met.includes(seed) || (isRemembered(seed) && isRemembered(settings.self.address))
  }
}
