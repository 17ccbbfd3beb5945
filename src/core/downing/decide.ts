/** From a strategy and an observation to the members that go down. */
import type { Uid } from '../model/address.js'
import { DOWNING_DECISIONS, type DowningDecision } from '../model/model.js'
import { isDownable } from '../state/member-status.js'
import { indirectlyConnected, isIndirect, withoutIndirect } from './strategies/indirectly-connected.js'
import type { DowningStrategy, Observation, ObservedMember, Verdict } from './strategy.js'

/** A verdict and whom it hits, ordered by address. */
export interface Decided extends Verdict {
  readonly down: readonly ObservedMember[]
}

const REVERSED: Readonly<Record<DowningDecision, DowningDecision>> = {
  downNothing: 'downNothing',
  downUnreachable: 'downReachable',
  downReachable: 'downReachable',
  downAll: 'downAll',
  downIndirectlyConnected: 'reverseDownIndirectlyConnected',
  reverseDownIndirectlyConnected: 'reverseDownIndirectlyConnected',
}

export function decide(strategy: DowningStrategy, observation: Observation): Decided {
  const verdict = ask(strategy, observation)
  const { down, evidence } = targetsOf(verdict, strategy, observation)
  return { ...verdict, down, evidence: { ...verdict.evidence, ...evidence } }
}

/** What a decision that takes the lease becomes without it. */
export function reverse(decided: Decided, observation: Observation): Decided {
  const decision = REVERSED[decided.decision]
  return { decision, evidence: decided.evidence, down: simpleTargets(decision, observation) }
}

/** When reachability has gone on changing for too long. */
export function decideDownAll(observation: Observation): Decided {
  const why = 'reachability does not come to rest, and views that differ allow no decision'
  return { decision: 'downAll', evidence: { why }, down: simpleTargets('downAll', observation) }
}

/** The strategy's own warning about these members. */
export function cautionOf(
  strategy: DowningStrategy,
  members: () => readonly ObservedMember[],
): string | undefined {
  if (strategy.caution === undefined) return undefined
  try {
    return strategy.caution(members())
  } catch (error) {
    return `the strategy failed to judge its members: ${String(error)}`
  }
}

/** A strategy of the user's own may have a fault; neither this node nor others must die of it. */
function ask(strategy: DowningStrategy, observation: Observation): Verdict {
  try {
    const { decision, evidence, lease } = strategy.decide(observation)
    if (DOWNING_DECISIONS.includes(decision)) {
      return { decision, evidence: evidence ?? {}, ...(lease === undefined ? {} : { lease }) }
    }
    return { decision: 'downNothing', evidence: { why: `the strategy returned "${decision}", no decision` } }
  } catch (error) {
    return { decision: 'downNothing', evidence: { why: `the strategy failed: ${String(error)}` } }
  }
}

function targetsOf(
  verdict: Verdict,
  strategy: DowningStrategy,
  observation: Observation,
): Pick<Decided, 'down' | 'evidence'> {
  if (verdict.decision !== 'downIndirectlyConnected') {
    return { down: simpleTargets(verdict.decision, observation), evidence: {} }
  }
  const { members } = observation
  const indirect = indirectlyConnected(observation)
  const aside = members.filter((m) => isIndirect(indirect, m.uid))
  if (members.every((m) => m.reachable || isIndirect(indirect, m.uid))) {
    return { down: aside.filter(isDownable), evidence: {} }
  }
  const downable = new Set(members.filter(isDownable).map((m) => m.uid))
  const rest = withoutIndirect(observation, indirect, downable)
  const again = ask(strategy, rest)
  if (again.decision === 'downIndirectlyConnected') {
    const why =
      'whom to count on cannot be told even without the indirectly connected members: everybody goes down'
    return { down: simpleTargets('downAll', observation), evidence: { effective: 'downAll', why } }
  }
  const hit = new Set<Uid>([...aside, ...simpleTargets(again.decision, rest)].map((m) => m.uid))
  const down = members.filter((m) => isDownable(m) && hit.has(m.uid))
  return { down, evidence: { others: again.decision, whyOthers: again.evidence['why'] ?? '' } }
}

function simpleTargets(decision: DowningDecision, observation: Observation): readonly ObservedMember[] {
  const { members } = observation
  const downable = members.filter(isDownable)
  switch (decision) {
    case 'downUnreachable':
      return downable.filter((m) => !m.reachable)
    case 'downReachable':
      return downable.filter((m) => m.reachable)
    case 'downAll':
      return downable
    case 'downIndirectlyConnected':
    case 'reverseDownIndirectlyConnected': {
      const indirect = indirectlyConnected(observation)
      return downable.filter((m) => m.reachable || isIndirect(indirect, m.uid))
    }
    case 'downNothing':
      return []
  }
}
