/**
 * F6: redials absent seeds for as long as this cluster runs. A seed that restarts may know no other running
 * node. It waits only briefly to hear from a cluster (`founding/first-history.ts`), whereas the transport backs
 * off for up to ten seconds.
 *
 * `cluster-search.ts` enables this on the leader and one other member.
 * Rule numbers such as F6 refer to `docs/internals/rules.md`.
 */

import { type Address, sameAddress } from '../../base/address.js'
import type { Context } from '../context/context.js'
import { isReached } from '../downing/quorum-observation.js'
import { configuredSeeds, SEED_REDIAL_MS } from '../founding/contacts.js'

export class SeedRedial {
  /** Empty with discovery, which has its own search (`bootstrap/periodic-discovery.ts`). */
  readonly seeds: readonly Address[]
  private absent: readonly Address[] = []
  private readonly unanswered = new Set<Address>()
  private dialAtMs: number | undefined

  constructor(private readonly context: Context) {
    this.seeds = configuredSeeds(context.settings)
  }

  /**
   * Call this when the members or their verdicts change. `dialsSeeds`: this node is one of those that dial.
   */
  updateAbsent(dialsSeeds: boolean): void {
    const before = this.absent
    this.absent = dialsSeeds ? this.seeds.filter((seed) => !this.isPresent(seed)) : []
    // Starts at once, because the transport may have backed off already.
    for (const seed of this.absent) if (!before.includes(seed)) this.scheduleRedial(seed)
  }

  /**
   * A dial was refused, timed out, or reached a removed incarnation. A seed that gives any other answer is not
   * redialled: it may be a member under an alias.
   */
  scheduleRedial(address: Address): void {
    const seed = this.absent.find((one) => sameAddress(one, address))
    if (seed === undefined) return
    this.unanswered.add(seed)
    this.dialAtMs ??= this.context.nowMs + SEED_REDIAL_MS
  }

  redialIfDue(): void {
    if (this.dialAtMs === undefined || this.context.nowMs < this.dialAtMs) return
    this.dialAtMs = undefined
    for (const seed of this.absent) if (this.unanswered.has(seed)) this.context.dialTargets.redial(seed)
    this.unanswered.clear()
  }

  nextDeadline(): number | undefined {
    return this.dialAtMs
  }

  private isPresent(seed: Address): boolean {
    const { context } = this
    return (
      context.dials.isOwn(seed) ||
      context.currentMembers().some((m) => sameAddress(m.address, seed) && isReached(context, m))
    )
  }
}
