/**
 * Reconstructs unit ownership from node events and process signals, independently of any node's directory.
 */
import type { Uid } from '../../../base/address.js'
import type { UnitFigures } from '../result.js'
import type { NodeEvent } from './journal.js'

/** Records a process being stopped, killed or resumed. A process that is not running owns no units. */
export interface ProcessSignal {
  /** `stood`: the process was stopped or killed. `wentOn`: it was resumed. */
  readonly type: 'stood' | 'wentOn'
  readonly atMs: number
  readonly uid: Uid
}

interface UnitState {
  /** The incarnations that consider themselves the owner. */
  readonly holders: Set<Uid>
  /** The number of holders whose process is running. Unchanged since `sinceMs`. */
  owners: number
  sinceMs: number
  /** The highest fencing token so far. */
  fence: number
  /** The incarnation that started it last. */
  last: { readonly uid: Uid; readonly nodeId: string }
}

/** A unit has started on the node `to` at `atMs`. The node `from` ran it until `sinceMs`. */
type OnMove = (from: string, to: string, sinceMs: number, atMs: number) => void

/**
 * Computes ownership statistics from `fromMs` to `toMs`, given the test's whole `history` in any order.
 * Returns undefined if no unit ran. Time before a unit's first start does not count as ownerless.
 */
export function unitFigures(
  history: readonly (NodeEvent | ProcessSignal)[],
  fromMs: number,
  toMs: number,
  onMove: OnMove = () => {},
): UnitFigures | undefined {
  const count = new OwnerCount(fromMs, onMove)
  for (const step of history.filter(({ atMs }) => atMs <= toMs).sort((a, b) => a.atMs - b.atMs))
    count.take(step)
  return count.figures(toMs)
}

class OwnerCount {
  private readonly units = new Map<string, UnitState>()
  private readonly unitsOf = new Map<Uid, Set<UnitState>>()
  private readonly notRunning = new Set<Uid>()
  /** The incarnations that have given up one of the program's units since `fromMs`, as a leaving node does. */
  private readonly formerOwners = new Set<Uid>()
  private readonly stoppedOwners = new Set<Uid>()
  private readonly sums = {
    starts: 0,
    ownersMax: 0,
    twoOwnersMs: 0,
    doubleStarts: 0,
    ownerlessMs: 0,
    fencesFallen: 0,
  }

  constructor(
    private readonly fromMs: number,
    private readonly onMove: OnMove,
  ) {}

  take(step: NodeEvent | ProcessSignal): void {
    const { uid, atMs } = step
    const held = this.unitsOf.get(uid) ?? new Set()
    if (step.type === 'unitStarted') return this.start(step, held)
    if (step.type === 'stood') this.notRunning.add(uid)
    else if (step.type === 'wentOn') this.notRunning.delete(uid)
    else if (step.type !== 'unitStopped' && step.type !== 'ended') return
    if (atMs >= this.fromMs) this.noteStop(step, held)
    const affectedUnits = step.type === 'unitStopped' ? [this.units.get(step.unit) ?? []].flat() : [...held]
    for (const unit of affectedUnits) {
      if (step.type === 'unitStopped' || step.type === 'ended') {
        unit.holders.delete(uid)
        held.delete(unit)
      }
      this.recount(unit, atMs)
    }
  }

  figures(toMs: number): UnitFigures | undefined {
    const units = [...this.units.values()]
    if (units.length === 0) return undefined
    for (const unit of units) this.closeSpan(unit, toMs)
    const { twoOwnersMs, ownerlessMs } = this.sums
    return {
      units: units.length,
      ...this.sums,
      twoOwnersMs: Math.ceil(twoOwnersMs),
      ownerlessMs: Math.round(ownerlessMs),
      withoutOwner: units.filter(({ owners }) => owners === 0).length,
      ownersStopped: this.stoppedOwners.size,
    }
  }

  private noteStop(step: NodeEvent | ProcessSignal, held: ReadonlySet<UnitState>): void {
    if (step.type === 'unitStopped') this.formerOwners.add(step.uid)
    if (step.type !== 'stood' && step.type !== 'ended') return
    if (this.formerOwners.has(step.uid) || held.size > 0) this.stoppedOwners.add(step.uid)
  }

  private start(
    { unit: name, uid, nodeId, atMs, fence }: NodeEvent & { type: 'unitStarted' },
    held: Set<UnitState>,
  ): void {
    const unit = this.units.get(name) ?? {
      holders: new Set(),
      owners: 0,
      sinceMs: atMs,
      fence: -1,
      last: { uid, nodeId },
    }
    this.units.set(name, unit)
    this.unitsOf.set(uid, held.add(unit))
    if (atMs >= this.fromMs) {
      this.sums.starts += 1
      if (unit.owners > Number(unit.holders.has(uid))) this.sums.doubleStarts += 1
      if (fence <= unit.fence) this.sums.fencesFallen += 1
      if (uid !== unit.last.uid)
        this.onMove(
          unit.last.nodeId,
          nodeId,
          unit.owners === 0 ? Math.max(unit.sinceMs, this.fromMs) : atMs,
          atMs,
        )
    }
    unit.last = { uid, nodeId }
    unit.fence = Math.max(unit.fence, fence)
    unit.holders.add(uid)
    this.recount(unit, atMs)
  }

  private recount(unit: UnitState, atMs: number): void {
    const owners = [...unit.holders].filter((uid) => !this.notRunning.has(uid)).length
    if (owners === unit.owners) return
    this.closeSpan(unit, atMs)
    unit.owners = owners
    unit.sinceMs = atMs
  }

  private closeSpan({ owners, sinceMs }: UnitState, atMs: number): void {
    const { sums } = this
    if (atMs < this.fromMs) return
    const spanMs = atMs - Math.max(sinceMs, this.fromMs)
    sums.ownersMax = Math.max(sums.ownersMax, owners)
    if (owners > 1) sums.twoOwnersMs += spanMs
    if (owners === 0) sums.ownerlessMs = Math.max(sums.ownerlessMs, spanMs)
  }
}
