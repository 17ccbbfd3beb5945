/**
 * Combines the waits that this node knows of with those that other members report. A wait is a unit that does
 * not run, or a lock that is not granted, with its cause. The same reports also name failing disks and the
 * faults of units and calls. They serve only diagnostics.
 */
import { type FailingCalls, failingCallsOf } from '../../cluster/diagnostics/failing-calls.js'
import type { UnitFault } from '../../cluster/diagnostics/unit-faults.js'
import type { BadDisk, WorkWaits } from '../../cluster/diagnostics/work-waits.js'
import { internal } from '../../cluster/events/hub.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { unitFaultText } from '../../cluster/text/unit-faults.js'
import { workWaitText } from '../../cluster/text/waits.js'
import type { Directory } from '../directory/directory.js'
import { unitLabel } from '../units/delivery/call-labels.js'
import { locate, UNIT_PREFIX } from '../units/delivery/locate.js'
import { OWNERSHIP_LIMITS as LIMITS } from './limits.js'
import { SharedWaits, type Wait, type WaitReport } from './shared-waits.js'
import { WaitList, type WaitSources } from './wait-list.js'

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

  #ofThisNode(): Wait[] {
    return [...this.#own.ofThisNode(), ...this.#ownerless.list()]
  }

  #report(): WaitReport {
    const waits = merged(this.#ofThisNode().filter(({ reason }) => reason !== 'holder'))
    const { units, runtime } = this.#sources
    const calls = runtime.meter?.failingTypes() ?? []
    return { waits, omitted: 0, faults: units.faults.list(), calls, disk: this.#refreshDiskFault() }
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
