/**
 * What one process carries from one incarnation to the next: the members that it remembers, and whether, when
 * and where it rejoins. It does no I/O. The live node (`supervisor.ts`) and the simulator both run it.
 */

import type { Address } from '../../base/address.js'
import type { ShellClock } from '../../base/time/clock.js'
import type { ClusterEvent, ClusterState } from '../../membership/model/model.js'
import type { LastMember, MachineSettings } from '../../membership/model/settings.js'
import { type LastMembersStore, lastMembersOf, othersOf, withFormer } from '../founding/last-members.js'
import { MembersMemory } from '../founding/members-memory.js'
import type { ResolvedOptions } from '../options/member-options.js'
import type { Ending } from './incarnation.js'
import { type Rejoin, RejoinPolicy } from './rejoin-policy.js'

/** Changes are batched for a time that grows with the cluster, as the cost of listing its members does. */
const BATCH_PER_MEMBER_MS = 2
const BATCH_MAX_MS = 1000

export type LifecycleOptions = Pick<ResolvedOptions, 'seeds' | 'minMembers' | 'rejoin'>

export interface LifecyclePorts {
  readonly clock: ShellClock
  readonly random: () => number
  readonly store: Pick<LastMembersStore, 'write'> | undefined
  /** The view of the current incarnation. Undefined before it has one. */
  state(): ClusterState | undefined
}

export class NodeLifecycle {
  readonly memory: MembersMemory
  /** Some incarnation of this process has been up or weakly up. */
  hasJoined = false
  readonly #options: LifecycleOptions
  readonly #ports: LifecyclePorts
  readonly #policy: RejoinPolicy
  #memberSinceMs: number | undefined
  #firstSeeds: readonly Address[] = []
  #timer: { cancel(): void } | undefined
  /** The latest view of an up member, if `memory` does not have it yet. */
  #unlisted: ClusterState | undefined
  /** The members that have exited or been removed since `memory` got its last view. The latest comes first. */
  #lost: readonly LastMember[] = []

  constructor(options: LifecycleOptions, ports: LifecyclePorts) {
    this.#options = options
    this.#ports = ports
    this.memory = new MembersMemory(options.seeds ?? [], ports.store)
    this.#policy = new RejoinPolicy(options.rejoin, ports.random)
  }

  get isMember(): boolean {
    return this.#memberSinceMs !== undefined
  }

  /** The settings that the next machine inherits. `clusterAt` goes before its configured seeds. */
  get inherited(): Required<Pick<MachineSettings, 'lastMembers' | 'hasNewSeeds' | 'clusterAt'>> {
    const { members, hasNewSeeds, sentTo } = this.memory
    return {
      lastMembers: members,
      hasNewSeeds,
      clusterAt: this.#firstSeeds.length > 0 ? this.#firstSeeds : sentTo,
    }
  }

  /** The current incarnation is up or weakly up. */
  entered(): void {
    this.#memberSinceMs ??= this.#ports.clock.nowMs()
    this.hasJoined = true
  }

  /** Call this for each event that `changesLastMembers`. */
  membersChanged(event?: ClusterEvent): void {
    const isStored = this.#ports.store !== undefined
    if (!isStored && !this.#options.rejoin) return
    if (!isStored && (event?.type === 'memberExited' || event?.type === 'memberRemoved'))
      this.#lost = withFormer([event.member], this.#lost)
    this.#timer ??= this.#ports.clock.schedule(
      Math.min(BATCH_MAX_MS, (this.#unlisted ?? this.memory).members.length * BATCH_PER_MEMBER_MS),
      () => this.#endBatch(),
    )
  }

  /** Records the end of an incarnation. Returns how to start the next one, or undefined if the node closes. */
  ended(ending: Ending, mayRejoin = true): Rejoin | undefined {
    this.#remember(ending)
    const sinceMs = this.#memberSinceMs
    this.#memberSinceMs = undefined
    if (!mayRejoin) return undefined
    const memberForMs = sinceMs === undefined ? undefined : this.#ports.clock.nowMs() - sinceMs
    const next = this.#policy.after(ending, { memberForMs, hasJoined: this.hasJoined })
    this.#firstSeeds = next?.firstSeeds ?? []
    return next
  }

  /** Speed: without a store, only the next incarnation reads the list. The last view and `#lost` suffice for that. */
  #endBatch(): void {
    const state = this.#ports.state()
    if (this.#ports.store !== undefined || state?.self.status !== 'up') return this.#remember()
    this.#timer = undefined
    this.#unlisted = state
  }

  #remember(ending?: Ending): void {
    this.#timer?.cancel()
    this.#timer = undefined
    if (this.#unlisted !== undefined) this.#list(this.#unlisted)
    this.#unlisted = undefined
    // The members of a cluster that has yielded must not found it again.
    if (ending?.reason === 'yielded') return this.memory.update([], ending.next?.seeds)
    const state = this.#ports.state()
    if (state !== undefined) this.#list(state, ending)
  }

  #list(state: ClusterState, ending?: Ending): void {
    const members =
      ending?.reason === 'left' ? othersOf(state) : lastMembersOf(state, this.#options.minMembers)
    const marked = members?.map((one) => (one.uid === state.self.uid ? { ...one, isSelf: true } : one))
    this.memory.update(marked, [], this.#lost)
    this.#lost = []
  }
}
