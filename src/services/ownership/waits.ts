/**
 * Combines the waits that this node knows of with those that other members report. A wait is a unit that does
 * not run, or a lock that is not granted, with its cause. The same reports also name failing disks, wrong
 * clocks, and the faults of units and calls. They serve only diagnostics.
 */

import type { Uid } from '../../base/address.js'
import { type FailingCalls, failingCallsOf } from '../../cluster/diagnostics/failing-calls.js'
import type { UnitFault } from '../../cluster/diagnostics/unit-faults.js'
import type { BadDisk, WorkWaitReason, WorkWaits } from '../../cluster/diagnostics/work-waits.js'
import { internal } from '../../cluster/events/hub.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { unitFaultText } from '../../cluster/text/unit-faults.js'
import { workWaitText } from '../../cluster/text/waits.js'
import { memberByUid } from '../../membership/model/member-index.js'
import type { Member } from '../../membership/model/model.js'
import type { Coordination } from '../coordination/coordination.js'
import type { ClusterDate } from '../date/cluster-date.js'
import type { Directory } from '../directory/directory.js'
import type { Locks } from '../locks/locks.js'
import { TABLE_UNIT } from '../locks/protocol.js'
import { SHARD_SIGN, unitsOf } from '../units/allocation/offer.js'
import { unitLabel } from '../units/delivery/call-labels.js'
import { locate, ownerOf, UNIT_PREFIX, type UnitOwner } from '../units/delivery/locate.js'
import type { UnitService } from '../units/unit-service.js'
import { OWNERSHIP_LIMITS as LIMITS } from './limits.js'
import { SharedWaits, type Wait, type WaitReport } from './shared-waits.js'

/** Events after which a unit or lock may start to wait. */
const WAIT_EVENTS = [
  'unreachable',
  'stalled',
  'memberUp',
  'memberLeft',
  'memberDowned',
  'memberRemoved',
  'unitFailed',
  'snapshotMissing',
  'leaseExpired',
] as const

export class Waits {
  readonly #sources: WaitSources
  readonly #diskFault: () => string | undefined
  readonly #own: WaitList
  readonly #ownerless: OwnerlessUnits
  readonly #shared: SharedWaits
  #diskSinceMs: number | undefined

  constructor(sources: WaitSources, diskFault: () => string | undefined) {
    const { runtime, directory, coordination, units, locks } = sources
    this.#sources = sources
    this.#diskFault = diskFault
    this.#own = new WaitList(sources)
    this.#ownerless = new OwnerlessUnits(runtime, directory)
    this.#shared = new SharedWaits(runtime, directory, () => this.#report())
    const isInUse = () => locks.isCoordinator || coordination.usesLocks || [...units.declared].length > 0
    for (const type of WAIT_EVENTS)
      runtime.cluster.on(
        type,
        internal(() => void (!this.#shared.isWatching && isInUse() && this.watch())),
      )
    sources.date.listeners.add(() => this.watch())
    units.faults.onFault = () => this.watch()
    runtime.meter?.watchFailures(runtime.clock, () => this.watch())
    runtime.cluster.on('storageFault', () => {
      this.#refreshDiskFault()
      this.watch()
    })
  }

  /** Call it when a caller asks for a lock. */
  watch(): void {
    this.#shared.watch()
  }

  /** Call it when a message has waited for its unit until the deadline. */
  callExpired(unit: string): void {
    this.#ownerless.callExpired(unit)
    this.watch()
  }

  /** Its cost follows the number of units and of lock claims. */
  list(): WorkWaits {
    const nowMs = this.#sources.runtime.clock.nowMs()
    const reports = this.#shared.others()
    const known = [...this.#ofThisNode(), ...reports.flatMap(({ waits }) => waits)]
    const all = merged(withoutGuesses([...known, ...this.#own.ofOtherUnits()])).filter(
      ({ reason, sinceMs }) => reason === 'owner' || nowMs - sinceMs >= LIMITS.briefWaitMs,
    )
    const listed = all.slice(0, LIMITS.waitsMax).map(({ sinceMs, detail, ...rest }) => {
      const wait = { ...rest, forMs: Math.max(0, Math.round(nowMs - sinceMs)) }
      return { ...wait, why: workWaitText({ ...wait, detail }) }
    })
    return { listed, omitted: reports.reduce((sum, one) => sum + one.omitted, all.length - listed.length) }
  }

  faults(): UnitFault[] {
    const { runtime, units } = this.#sources
    const own = { nodeId: runtime.cluster.self.nodeId, faults: units.faults.list() }
    return [own, ...this.#shared.others()]
      .flatMap(({ nodeId, faults }) => faults.map((fault) => ({ ...fault, nodeId })))
      .slice(0, LIMITS.waitsMax)
      .map(({ sinceMs, detail, ...rest }) => {
        const fault = { ...rest, forMs: Math.max(0, Math.round(runtime.clock.nowMs() - sinceMs)) }
        return { ...fault, why: unitFaultText(fault, detail) }
      })
  }

  failingCalls(): FailingCalls[] {
    const { cluster, clock, meter } = this.#sources.runtime
    const own = { nodeId: cluster.self.nodeId, calls: meter?.failingTypes() ?? [] }
    return failingCallsOf([own, ...this.#shared.others()], clock.nowMs())
  }

  badDisks(): BadDisk[] {
    const { cluster, clock } = this.#sources.runtime
    const reports = [
      { nodeId: cluster.self.nodeId, disk: this.#refreshDiskFault() },
      ...this.#shared.others(),
    ]
    return reports
      .flatMap(({ nodeId, disk }) => {
        if (disk === undefined) return []
        const why = `the disk of ${nodeId} fails: ${disk.fault}. Saves use other disks where they can. Repair it, or replace the node`
        return { nodeId, forMs: Math.max(0, Math.round(clock.nowMs() - disk.sinceMs)), why }
      })
      .slice(0, LIMITS.waitersMax)
  }

  wrongClocks(): { nodeId: string; why: string }[] {
    const { runtime, date } = this.#sources
    return [{ nodeId: runtime.cluster.self.nodeId, clock: date.fault }, ...this.#shared.others()]
      .flatMap(({ nodeId, clock }) => (clock === undefined ? [] : { nodeId, why: clock }))
      .slice(0, LIMITS.waitersMax)
  }

  #ofThisNode(): Wait[] {
    return [...this.#own.ofThisNode(), ...this.#ownerless.list()]
  }

  #report(): WaitReport {
    const waits = merged(this.#ofThisNode().filter(({ reason }) => reason !== 'holder'))
    const { units, runtime, date } = this.#sources
    const calls = runtime.meter?.failingTypes() ?? []
    const disk = this.#refreshDiskFault()
    return { waits, omitted: 0, faults: units.faults.list(), calls, disk, clock: date.fault }
  }

  #refreshDiskFault(): WaitReport['disk'] {
    const fault = this.#diskFault()?.slice(0, LIMITS.whyCharactersMax)
    const sinceMs = this.#diskSinceMs ?? this.#sources.runtime.clock.nowMs()
    this.#diskSinceMs = fault === undefined ? undefined : sinceMs
    return fault === undefined ? undefined : { fault, sinceMs }
  }
}

/** Drops what a node has inferred, where the lock table or the unit's owner has given the real cause. */
function withoutGuesses(waits: readonly Wait[]): Wait[] {
  const lostLocks = new Set<string>()
  const explained = new Set<string>()
  const assigned = new Map<string, number>()
  for (const { kind, name, reason, count } of waits) {
    if (kind === 'lock' && reason === 'owner') lostLocks.add(name)
    if (kind === 'unit' && reason !== 'host') explained.add(name)
    if (reason === 'state' || reason === 'start') assigned.set(name, (assigned.get(name) ?? 0) + count)
  }
  return waits.filter(({ kind, name, reason }) => {
    if (kind === 'lock') return reason !== 'holder' || !lostLocks.has(name)
    if (reason === 'host') return !explained.has(name)
    const left = assigned.get(name) ?? 0
    if (reason !== 'coordinator' || left === 0) return true
    assigned.set(name, left - 1)
    return false
  })
}

/** Sums the waits of one name and cause. The longest come first, and ordinary contention comes last. */
function merged(waits: readonly Wait[]): Wait[] {
  const rows = new Map<string, Wait>()
  for (const wait of waits) {
    const key = JSON.stringify([wait.kind, wait.name, wait.reason, wait.nodes])
    const row = rows.get(key)
    const earlier = row?.count ?? 0
    // Several callers report the same shards without a host.
    const count = wait.reason === 'host' ? Math.max(earlier, wait.count) : earlier + wait.count
    const sum = row && { count, sinceMs: Math.min(row.sinceMs, wait.sinceMs) }
    rows.set(key, { ...(row ?? wait), ...sum })
  }
  const rank = ({ reason, count }: Wait) => (reason === 'holder' ? 2 : Number(count === 0))
  return [...rows.values()].sort((a, b) => rank(a) - rank(b) || a.sinceMs - b.sinceMs)
}

/**
 * Remembers the units whose calls from this node have timed out for lack of an owner. If no member declares a
 * unit, only those calls show that the application still needs it.
 */
class OwnerlessUnits {
  readonly #units = new Map<string, { readonly sinceMs: number; readonly untilMs: number }>()

  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly directory: Directory,
  ) {}

  callExpired(unit: string): void {
    const [known, nowMs] = [this.#units.get(unit), this.runtime.clock.nowMs()]
    if ((known === undefined && this.#units.size >= LIMITS.ownerlessMax) || this.#hasOwner(unit)) return
    this.#units.set(unit, { sinceMs: known?.sinceMs ?? nowMs, untilMs: nowMs + LIMITS.ownerlessMs })
  }

  /** One wait for each name. */
  list(): Wait[] {
    const nowMs = this.runtime.clock.nowMs()
    const rows = new Map<string, Wait>()
    for (const [unit, { sinceMs, untilMs }] of this.#units) {
      const name = unitLabel(unit)
      const row: Wait = rows.get(name) ?? { kind: 'unit', name, count: 0, reason: 'host', nodes: [], sinceMs }
      if (nowMs >= untilMs || this.#hasOwner(unit)) this.#units.delete(unit)
      else rows.set(name, { ...row, count: row.count + 1 })
    }
    return [...rows.values()]
  }

  #hasOwner(unit: string): boolean {
    const place = locate(this.directory.get(UNIT_PREFIX + unit), this.runtime.cluster.state)
    return place.isAvailable || (place.obstacle !== 'start' && place.obstacle !== 'successor')
  }
}

interface WaitSources {
  readonly runtime: ServiceRuntime
  readonly directory: Directory
  readonly coordination: Coordination
  readonly units: UnitService
  readonly locks: Locks
  readonly date: ClusterDate
}

interface Cause {
  readonly reason: WorkWaitReason
  readonly nodes: readonly string[]
}

/**
 * Lists the units and locks that wait, from this node's own knowledge. It sends nothing. `Waits` combines the
 * result with the reports of other members, for diagnostics.
 */
class WaitList {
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
