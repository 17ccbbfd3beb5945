/** The production machine, extended to show each step to a watcher. */

import type { Uid } from '../../base/address.js'
import { Machine } from '../../membership/machine.js'
import type { Effect, Input } from '../../membership/model/machine-io.js'
import type { ClusterState, RowStatus } from '../../membership/model/model.js'
import type { MachineSettings } from '../../membership/model/settings.js'
import { type StepRules, stepRulesOf } from '../../membership/quorum/step-rules.js'

type Verdicts = ReadonlyMap<Uid, RowStatus>

export type Watcher = (
  inputs: readonly Input[],
  /** Not applied yet. */
  effects: readonly Effect[],
  before: ClusterState,
) => void

export class WatchedMachine extends Machine {
  /** Called after each step. */
  watcher: Watcher | undefined
  readonly stepRules: StepRules
  /** The verdicts at the start of the latest step, and after each change in it. Users see them later, in batches. */
  private readonly rounds: Verdicts[]

  constructor(settings: MachineSettings) {
    const rounds: Verdicts[] = [new Map()]
    super({ ...settings, onVerdicts: (verdicts) => verdicts === rounds.at(-1) || rounds.push(verdicts) })
    this.rounds = rounds
    this.stepRules = stepRulesOf(settings)
  }

  /** The current verdicts; the same map until one changes. */
  verdicts(): Verdicts {
    return this.rounds.at(-1) as Verdicts
  }

  /** Whether the member was unreachable at some point of the latest step. A removal can withdraw that verdict. */
  foundUnreachable(uid: Uid): boolean {
    return this.rounds.some((verdicts) => verdicts.get(uid) === 'unreachable')
  }

  override handle(inputs: readonly Input[], nowMs: number): readonly Effect[] {
    if (this.rounds.length > 1) this.rounds.splice(0, this.rounds.length - 1)
    if (this.watcher === undefined) return super.handle(inputs, nowMs)
    const before = this.state()
    const effects = super.handle(inputs, nowMs)
    this.watcher(inputs, effects, before)
    return effects
  }
}
