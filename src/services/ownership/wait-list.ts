/**
 * Lists the units and locks that wait, from this node's own knowledge. It sends nothing. `Waits` combines the
 * result with the reports of other members, for diagnostics.
 */

import type { Uid } from '../../base/address.js'
import type { WorkWaitReason } from '../../cluster/diagnostics/work-waits.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { memberByUid } from '../../membership/model/member-index.js'
import type { Member } from '../../membership/model/model.js'
import type { Coordination } from '../coordination/coordination.js'
import type { Directory } from '../directory/directory.js'
import type { Locks } from '../locks/locks.js'
import { TABLE_UNIT } from '../locks/protocol.js'
import { SHARD_SIGN, unitsOf } from '../units/allocation/offer.js'
import { ownerOf, UNIT_PREFIX, type UnitOwner } from '../units/delivery/locate.js'
import type { UnitService } from '../units/unit-service.js'
import { OWNERSHIP_LIMITS as LIMITS } from './limits.js'
import type { Wait } from './shared-waits.js'

export interface WaitSources {
  readonly runtime: ServiceRuntime
  readonly directory: Directory
  readonly coordination: Coordination
  readonly units: UnitService
  readonly locks: Locks
}

interface Cause {
  readonly reason: WorkWaitReason
  readonly nodes: readonly string[]
}

export class WaitList {
  readonly #sources: WaitSources
  /** When the latest members became unreachable, stalled or were removed. */
  readonly #away = new Map<Uid, { readonly nodeId: string; readonly sinceMs: number }>()
  /** When a unit last stopped on this node, or its lease expired. */
  #stoppedMs = Number.NEGATIVE_INFINITY

  constructor(sources: WaitSources) {
    const { cluster, clock } = sources.runtime
    this.#sources = sources
    for (const type of ['unreachable', 'stalled'] as const)
      cluster.on(type, ({ members }) => this.#markAway(members))
    for (const type of ['memberDowned', 'memberRemoved'] as const)
      cluster.on(type, ({ member }) => this.#markAway([member]))
    for (const type of ['reachable', 'recovered'] as const)
      cluster.on(type, ({ members }) => {
        for (const { uid } of members) this.#away.delete(uid)
      })
    // A new incarnation gets no event for the members that only its predecessor could not reach.
    cluster.on('rejoined', () => {
      for (const { uid, status, reachability } of cluster.state.members)
        if (reachability === 'reachable' && status !== 'down') this.#away.delete(uid)
    })
    for (const type of ['unitStopped', 'leaseExpired'] as const)
      cluster.on(type, () => {
        this.#stoppedMs = clock.nowMs()
      })
  }

  /**
   * The waits that other members cannot infer: of its callers, its units, and the lock table if it runs here.
   */
  ofThisNode(): Wait[] {
    return [...this.#assignedWaits(), ...this.#lockWaits(), ...this.#locksOfAwayHolders()]
  }

  #markAway(members: readonly Member[]): void {
    const sinceMs = this.#sources.runtime.clock.nowMs()
    for (const { uid, nodeId } of members) if (!this.#away.has(uid)) this.#away.set(uid, { nodeId, sinceMs })
    for (const oldest of this.#away.keys()) {
      if (this.#away.size <= LIMITS.awayMax) break
      this.#away.delete(oldest)
    }
  }

  #assignedWaits(): Wait[] {
    const { runtime, units, coordination } = this.#sources
    if (!coordination.mayClaim) return []
    const nodes = [runtime.cluster.self.nodeId]
    return units.inspect().units.flatMap(({ name, why, wait }) => {
      if (wait === undefined || name === TABLE_UNIT) return []
      const detail = wait.reason === 'stop' ? undefined : why.slice(0, LIMITS.whyCharactersMax)
      return { ...unitRow(name), ...wait, nodes, detail }
    })
  }

  /** Covers the units without an owner that this node declares, and all units whose owner is away. */
  ofOtherUnits(): Wait[] {
    const { directory, units } = this.#sources
    const declared = new Map<string, number>()
    for (const { offer, sinceMs } of units.declared)
      for (const unit of unitsOf(offer)) declared.set(unit, sinceMs)
    const owners = new Map<string, UnitOwner | undefined>(
      [...declared.keys()].map((unit) => [unit, undefined]),
    )
    for (const record of directory.list(UNIT_PREFIX))
      owners.set(record.key.slice(UNIT_PREFIX.length), ownerOf(record))
    owners.delete(TABLE_UNIT)
    const blocker = this.#blocker(units.awaited)
    return [...owners].flatMap(([unit, owner]) => {
      const wait = this.#waitOf(unit, owner, declared.get(unit), blocker)
      return wait === undefined ? [] : { ...unitRow(unit), ...wait }
    })
  }

  #waitOf(unit: string, owner: UnitOwner | undefined, declaredMs: number | undefined, blocker: Cause) {
    const { runtime, units } = this.#sources
    const { members, self } = runtime.cluster.state
    const awayMs = owner && this.#away.get(owner.uid)?.sinceMs
    const isMember = owner !== undefined && memberByUid(members, owner.uid) !== undefined
    const hasLease = blocker.reason !== 'lease'
    if (hasLease && units.supervisor(unit) !== undefined) return undefined
    if (hasLease && owner !== undefined && awayMs !== undefined && this.#mayWork(owner.uid, isMember))
      return { reason: 'owner', nodes: [owner.nodeId], sinceMs: awayMs } as const
    const runsElsewhere = hasLease && isMember && awayMs === undefined && owner.uid !== self.uid
    if (declaredMs === undefined || runsElsewhere) return undefined
    return { ...blocker, sinceMs: Math.max(declaredMs, awayMs ?? this.#stoppedMs) }
  }

  #mayWork(uid: Uid, isMember: boolean): boolean {
    const { coordination } = this.#sources
    return coordination.authority.leaseTerm === undefined ? isMember : coordination.mayHold(uid)
  }

  #lockWaits(): Wait[] {
    const { locks, units } = this.#sources
    // A coordinator starts its lock table only when it knows all units.
    const blocker = this.#blocker(locks.isCoordinator ? locks.awaited : units.awaited)
    return locks.waiting().map(({ name, holder, sinceMs }) => {
      const isHeld = holder !== undefined && blocker.reason !== 'lease'
      const cause: Cause = isHeld ? { reason: 'holder', nodes: [holder] } : blocker
      return { kind: 'lock', name, count: 1, ...cause, sinceMs }
    })
  }

  /** The locks whose holder is away. Only the lock table has the claims of other nodes. */
  #locksOfAwayHolders(): Wait[] {
    if (this.#away.size === 0 || !this.#sources.coordination.mayClaim) return []
    const claims = this.#sources.locks.inspect()
    const callers = new Map<string, number>()
    for (const { name, uid, fence } of claims)
      if (fence === 0 && !this.#away.has(uid)) callers.set(name, (callers.get(name) ?? 0) + 1)
    return claims.flatMap(({ name, uid, fence }) => {
      const away = fence === 0 ? undefined : this.#away.get(uid)
      if (away === undefined) return []
      const { nodeId, sinceMs } = away
      return { kind: 'lock', name, count: callers.get(name) ?? 0, reason: 'owner', nodes: [nodeId], sinceMs }
    })
  }

  /** Why free work is not granted. `awaited`: the members whose reports this node waits for. */
  #blocker(awaited: readonly Uid[]): Cause {
    const { runtime, coordination } = this.#sources
    const { coordinator } = coordination.authority
    if (!coordination.mayClaim) return { reason: 'lease', nodes: [runtime.cluster.self.nodeId] }
    if (awaited.length > 0) return { reason: 'reports', nodes: this.#nodeIdsOf(awaited) }
    if (coordination.table.standby.table?.isStored === false) return { reason: 'standby', nodes: [] }
    return {
      reason: 'coordinator',
      nodes: this.#nodeIdsOf(coordinator ? [coordinator] : []),
    }
  }

  #nodeIdsOf(uids: readonly Uid[]): readonly string[] {
    const { members } = this.#sources.runtime.cluster.state
    const nodeIdOf = (uid: Uid) => (memberByUid(members, uid) ?? this.#away.get(uid))?.nodeId ?? uid
    return uids.slice(0, LIMITS.waitersMax).map(nodeIdOf)
  }
}

function unitRow(unit: string): Pick<Wait, 'kind' | 'name' | 'count'> {
  return { kind: 'unit', name: unit.split(SHARD_SIGN)[0] as string, count: 1 }
}
