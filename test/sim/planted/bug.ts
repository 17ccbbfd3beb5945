/** Plants bugs at the membership machine's boundary, so that they do not depend on its source text. */
import { vi } from 'vitest'
import type { Fault, FaultKind, PlanSettings } from '../../../src/lab/sim/plan/plan.js'
import { Simulation } from '../../../src/lab/sim/simulation.js'
import { Machine } from '../../../src/membership/machine.js'
import type { DowningStrategy } from '../../../src/membership/model/downing-strategy.js'
import type { Effect, Input } from '../../../src/membership/model/machine-io.js'
import type { ClusterEvent } from '../../../src/membership/model/model.js'

export interface Bug {
  /** The rule that must catch it. */
  readonly rule: string
  readonly title: string
  /** Installs the bug with `vi.spyOn`; the test restores the originals. */
  readonly plant: () => unknown
  /** Overrides for the default plan: three nodes, no faults, 40 s. */
  readonly plan?: {
    readonly seed?: number
    readonly nodes?: number
    readonly settings?: Partial<PlanSettings>
    readonly faults?: readonly Fault[]
    readonly faultsMs?: number
  }
}

export function fault(kind: FaultKind, nodes: readonly number[], forMs = 0, atMs = 10_000): Fault {
  return { kind, atMs, forMs, nodes, others: [] }
}

const { handle } = Machine.prototype

export function mapInputs(map: (input: Input, machine: Machine, nowMs: number) => readonly Input[]): void {
  vi.spyOn(Machine.prototype, 'handle').mockImplementation(function (this: Machine, inputs, nowMs) {
    return handle.call(
      this,
      inputs.flatMap((input) => map(input, this, nowMs)),
      nowMs,
    )
  })
}

export function dropInputs(matches: (input: Input, machine: Machine, nowMs: number) => boolean): void {
  mapInputs((input, machine, nowMs) => (matches(input, machine, nowMs) ? [] : [input]))
}

export function mapEffects(map: (effect: Effect, machine: Machine) => readonly Effect[]): void {
  vi.spyOn(Machine.prototype, 'handle').mockImplementation(function (this: Machine, inputs, nowMs) {
    return handle.call(this, inputs, nowMs).flatMap((effect) => map(effect, this))
  })
}

export function mapEvents(map: (event: ClusterEvent) => readonly ClusterEvent[]): void {
  mapEffects((effect) =>
    effect.type === 'publish' ? map(effect.event).map((event) => ({ ...effect, event })) : [effect],
  )
}

/** The nodes run this strategy, while the rules expect the plan's. */
export function swapStrategy(downing: DowningStrategy): void {
  const { start } = Simulation.prototype
  vi.spyOn(Simulation.prototype, 'start').mockImplementation(function (this: Simulation, options) {
    return start.call(this, { ...options, settings: { ...options?.settings, downing } })
  })
}
