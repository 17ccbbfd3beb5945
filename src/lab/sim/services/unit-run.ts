/**
 * One run of a simulated unit, from its start to its stop. It counts steps, saves them, and sometimes fails.
 */
import { isSkeinError } from '../../../base/errors.js'
import { atOnce } from '../../../services/snapshots/changes/slices.js'
import { readTable } from '../../../services/snapshots/format/entity-table.js'
import { EntityStates } from '../../../services/units/sharding/entity-states.js'
import type { RunningUnit, SaveState, UnitContext } from '../../../services/units/unit.js'
import type { SimNode } from '../sim-node.js'
import { isAwake } from '../truth.js'
import type { SimProcess } from './process.js'
import { useScratchState } from './scratch-state.js'

const STEP_MS = 8000
const STOP_MS = 500
/** The share of steps that throw. */
const FAILING_STEP_SHARE = 0.03
/** The share of runs that never change their state, and the longest wait before a failed save is repeated. */
const UNCHANGING_RUN_SHARE = 0.4
const RETRY_MS = 1000
/** The state has an entity for each of this many recent steps, so a missed change shows in later versions. */
const STEPS_KEPT = 8
/** The entity whose state is `<run number> <steps>`. The run number is an index into `SimProcesses.runs`. */
const HEAD = 'head'

export class UnitRun {
  readonly unit: string
  readonly fence: number
  readonly node: SimNode
  /** The earlier runs in its restored state, with the number of steps of each. */
  readonly restored: ReadonlyMap<UnitRun, number>
  /** How many of its own steps were acknowledged as saved. */
  savedSteps = 0
  /** A `context.save()` has succeeded, even if only for the restored state. */
  hasSaved = false
  /** Since when it has tried to save without success. */
  unsavedSinceMs: number | undefined
  /** The lease history (see docs/reference/glossary.md) in which it started. */
  readonly history: string | undefined
  /** The lease under which it started has ended. A later lease does not cover it. */
  isRevoked = false
  private steps = 0
  private readonly states = new EntityStates()
  private readonly number: number

  constructor(
    readonly process: SimProcess,
    private readonly context: UnitContext,
    snapshot: Uint8Array | undefined,
    private readonly saveState: SaveState | undefined,
  ) {
    const { runs } = process.all
    this.unit = context.name
    this.fence = context.fence
    this.node = process.member.node
    this.restored = snapshot === undefined ? new Map() : stepsIn(snapshot, runs)
    this.history = process.authority.history
    this.number = runs.push(this) - 1
    this.states.record(HEAD, Buffer.from(`${this.number} 0`))
  }

  get owner(): string {
    return this.node.label
  }

  /** Also true on a paused node, until its lease runs out. */
  get hasLease(): boolean {
    return this.node.ended === undefined && !this.isRevoked && this.process.authority.hasLease
  }

  /** Whether the run can have effects now. */
  get isActive(): boolean {
    return isAwake(this.node) && this.hasLease
  }

  begin(): RunningUnit {
    const { process } = this
    process.all.running.add(this)
    const stop = async () => {
      await process.sleep(STOP_MS)
      process.all.running.delete(this)
    }
    return { work: this.work(), save: () => this.save(), stop }
  }

  private async work(): Promise<void> {
    const { context, process } = this
    await context.ready()
    process.all.notify((rule) => rule.started?.(this))
    // An earlier wait for a snapshot does not justify a later one.
    for (const { missingSnapshots } of process.all.membersOf(this.node)) missingSnapshots.delete(this.unit)
    const { all, services } = process
    if (all.has('discards') && this.unit === 'singleton' && services.snapshots !== undefined)
      useScratchState(this, context, services.snapshots).catch((error) => all.sim.runner.fail(error))
    const isUnchanging = all.has('discards') && all.random() < UNCHANGING_RUN_SHARE
    for (;;) {
      await process.sleep(this.unsavedSinceMs === undefined ? STEP_MS : RETRY_MS, context.signal)
      await context.ready()
      if (!isUnchanging) this.step()
      all.notify((rule) => rule.acted?.(this))
      if (all.chance(FAILING_STEP_SHARE)) throw new Error('a step has failed')
      if (this.saveState !== undefined) await this.saveNow()
    }
  }

  private step(): void {
    const { states, number } = this
    const steps = ++this.steps
    states.record(HEAD, Buffer.from(`${number} ${steps}`))
    states.passivate(`${steps}`, Buffer.from(`step ${steps} of run ${number}`.padEnd(64)))
    states.passivate(`${steps - STEPS_KEPT}`, undefined)
  }

  private async saveNow(): Promise<void> {
    if (this.saveState === undefined) return
    const { all } = this.process
    this.unsavedSinceMs ??= all.sim.nowMs
    try {
      await this.context.save()
    } catch (error) {
      if (isSkeinError(error, 'ERR_SKEIN_STORAGE')) return all.notify((rule) => rule.saveFailed?.(this))
      throw error
    }
    this.unsavedSinceMs = undefined
    if (this.hasSaved) return
    this.hasSaved = true
    all.notify((rule) => rule.saved?.(this))
  }

  private async save(): Promise<number | undefined> {
    const { saveState, steps, states } = this
    if (saveState === undefined) return undefined
    const version = await saveState({ revision: steps, checkpoint: () => states.checkpoint() })
    if (steps > this.savedSteps) {
      this.savedSteps = steps
      this.process.all.notify((rule) => rule.saved?.(this))
    }
    return version
  }
}

/**
 * Decodes a snapshot into the number of steps of each run. Throws unless the snapshot has exactly the
 * entities that `step()` leaves behind.
 */
export function stepsIn(snapshot: Uint8Array, runs: readonly UnitRun[]): ReadonlyMap<UnitRun, number> {
  const entries = atOnce(readTable(snapshot))
  const [number, steps] = Buffer.from(entries.get(HEAD)?.state ?? [])
    .toString()
    .split(' ')
    .map(Number) as [number, number]
  const recent = Array.from({ length: Math.min(steps, STEPS_KEPT) }, (_, i) => `${steps - i}`)
  // A TypeError in a unit fails the simulation.
  if (entries.size !== 1 + recent.length || !recent.every((id) => entries.get(id)?.isPassivated))
    throw new TypeError(
      `the state of run ${number} after ${steps} steps has the entities ${[...entries.keys()]}`,
    )
  const writer = runs[number] as UnitRun
  return new Map(writer.restored).set(writer, steps)
}
