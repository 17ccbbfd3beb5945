/** Converts a downing decision to the output of `skein decide`. */
import { type Decided, reverse } from '../../membership/downing/decide.js'
import type { Observation, Verdict } from '../../membership/model/downing-strategy.js'
import type { DowningDecision, DowningEvidence } from '../../membership/model/model.js'

export interface Answer {
  /** Null if there is no decision. */
  readonly decision: string | null
  /** Member ids, ordered by address. */
  readonly down: readonly string[]
  readonly evidence: DowningEvidence
}

export function answerOf(decided: Decided, observation: Observation): Answer {
  const { evidence, lease } = decided
  const down = decided.down.map((m) => m.nodeId)
  const name = decisionName(decided)
  if (name === null || lease === undefined) return { decision: name, down, evidence }
  const ifLeaseDenied = reverse(decided, observation)
  return {
    decision: name,
    down,
    evidence: {
      ...evidence,
      acquireDelayMs: lease.acquireDelayMs,
      reverseDecision: nameOf(ifLeaseDenied.decision),
      reverseDown: ifLeaseDenied.down.map((m) => m.nodeId),
    },
  }
}

/** Returns null if there is no decision. */
export function decisionName({ decision, lease }: Verdict): string | null {
  if (decision === 'downNothing') return null
  return `${lease === undefined ? '' : 'AcquireLeaseAnd'}${nameOf(decision)}`
}

export function nothing(why: string): Answer {
  return { decision: null, down: [], evidence: { why } }
}

function nameOf(decision: DowningDecision): string {
  return `${decision.charAt(0).toUpperCase()}${decision.slice(1)}`
}
