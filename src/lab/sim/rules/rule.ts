/** A rule watches a simulation and throws a `Violation` at the first thing that must never be. */
import type { Effect, Input } from '../../../core/model/machine-io.js'
import type { ClusterEvent, ClusterState } from '../../../core/model/model.js'
import type { SimNode } from '../sim-node.js'

/** What one call of a node's machine did. */
export interface Step {
  readonly node: SimNode
  readonly inputs: readonly Input[]
  /** Not applied yet. */
  readonly effects: readonly Effect[]
  /** The events among the effects, in their order. */
  readonly events: readonly ClusterEvent[]
  /** What users saw before, and see now; the same object when nothing changed. */
  readonly before: ClusterState
  readonly after: ClusterState
}

export interface Rule {
  /** Names the rule in reports: what must always be true, as one word. */
  readonly name: string
  step?(step: Step): void
  /** Once in each virtual second. */
  tick?(): void
  /** Who can hear whom has just changed. */
  truthChanged?(): void
}

export class Violation extends Error {
  override readonly name = 'Violation'

  constructor(
    readonly rule: string,
    readonly detail: string,
    /** Safety: something that must never be. Liveness: something that must come in time, and has not. */
    readonly kind: 'safety' | 'liveness' = 'safety',
  ) {
    super(`${rule}: ${detail}`)
  }
}

/** Whatever the production code throws is a finding about a plan, not the end of a search through many. */
export function violationOf(error: unknown): Violation {
  return error instanceof Violation ? error : new Violation('neverThrows', (error as Error).stack ?? '')
}
