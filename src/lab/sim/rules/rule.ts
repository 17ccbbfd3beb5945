/** A rule observes a simulation, and throws a `Violation` when its property fails. */
import type { Effect, Input } from '../../../membership/model/machine-io.js'
import type { ClusterEvent, ClusterState } from '../../../membership/model/model.js'
import type { SimNode } from '../sim-node.js'

/** What one call of a node's machine did. */
export interface Step {
  readonly node: SimNode
  readonly inputs: readonly Input[]
  /** Not applied yet. */
  readonly effects: readonly Effect[]
  /** The events among the effects, in their order. */
  readonly events: readonly ClusterEvent[]
  /** The published state before and after the step; the same object if nothing changed. */
  readonly before: ClusterState
  readonly after: ClusterState
}

export interface Rule {
  /** The name in reports. It is part of the JSON output. */
  readonly name: string
  step?(step: Step): void
  /** Called once per virtual second. */
  tick?(): void
  /** Called after a node or a link has changed. */
  truthChanged?(): void
}

export class Violation extends Error {
  override readonly name = 'Violation'

  constructor(
    readonly rule: string,
    readonly detail: string,
    /** Safety: something forbidden happened. Liveness: something required did not happen in time. */
    readonly kind: 'safety' | 'liveness' = 'safety',
  ) {
    super(`${rule}: ${detail}`)
  }
}

/** Turns any exception into a violation, so that a search continues with the next plan. */
export function violationOf(error: unknown): Violation {
  return error instanceof Violation ? error : new Violation('neverThrows', (error as Error).stack ?? '')
}
