/** The production machine, extended to show each step to a watcher. */
import { Machine } from '../../core/machine.js'
import type { Effect, Input } from '../../core/model/machine-io.js'
import type { ClusterState } from '../../core/model/model.js'

export type Watcher = (
  inputs: readonly Input[],
  /** Not applied yet. */
  effects: readonly Effect[],
  before: ClusterState,
) => void

export class WatchedMachine extends Machine {
  /** Called after each step. */
  watcher: Watcher | undefined

  override handle(inputs: readonly Input[], nowMs: number): readonly Effect[] {
    if (this.watcher === undefined) return super.handle(inputs, nowMs)
    const before = this.state()
    const effects = super.handle(inputs, nowMs)
    this.watcher(inputs, effects, before)
    return effects
  }
}
