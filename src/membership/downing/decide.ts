/** Runs a strategy on an observation and resolves its decision to the list of members to down. */
import type { Uid } from '../../base/address.js'
import { isStrayPromise } from '../../base/boolean-result.js'
import type { DowningStrategy, Observation, ObservedMember, Verdict } from '../model/downing-strategy.js'
import { DOWNING_DECISIONS, type DowningDecision } from '../model/model.js'
import { countsDisks } from '../quorum/disk-votes.js'
import { counts, isDownable } from '../state/member-status.js'
import type { SideObservation } from './observation.js'
import { indirectlyConnected, isIndirect, withoutIndirect } from './strategies/indirectly-connected.js'

/** A verdict with the members that it downs, ordered by address. */
export interface Decided extends Verdict {
  readonly down: readonly ObservedMember[]
  /** Other unreachable members may remain undecided, so `stableAfterMs` keeps running. */
  readonly isPartial?: boolean
}

const REVERSED: Readonly<Record<DowningDecision, DowningDecision>> = {
  downNothing: 'downNothing',
  downUnreachable: 'downReachable',
  downReachable: 'downReachable',
  downAll: 'downAll',
  downIndirectlyConnected: 'reverseDownIndirectlyConnected',
  reverseDownIndirectlyConnected: 'reverseDownIndirectlyConnected',
}

export function decide(strategy: DowningStrategy, observation: SideObservation): Decided {
  const verdict = runStrategy(strategy, observation)
  const { down, evidence } = targetsOf(verdict, strategy, observation)
  return { ...verdict, down, evidence: { ...verdict.evidence, ...evidence } }
}

/** Returns the decision that applies if this side lacks the lease or a quorum: it downs itself. */
export function reverse(decided: Decided, observation: Observation): Decided {
  const decision = REVERSED[decided.decision]
  return { decision, evidence: decided.evidence, down: simpleTargets(decision, observation) }
}

/** Returns the decision for reachability that has been unstable for too long. */
export function decideDownAll(observation: Observation): Decided {
  const why = 'reachability has been unstable for too long to decide safely, so all members go down'
  return { decision: 'downAll', evidence: { why }, down: simpleTargets('downAll', observation) }
}

/** Returns the strategy's warning about these members, if any. */
export function cautionOf(
  strategy: DowningStrategy,
  members: () => readonly ObservedMember[],
): string | undefined {
  if (strategy.caution === undefined) return undefined
  try {
    const warning = strategy.caution(members())
    return isStrayPromise(warning) ? 'caution() returned a promise. Make it synchronous' : warning
  } catch (error) {
    return `the strategy failed in caution(): ${String(error)}`
  }
}

/** Q8: the strategy sees members without a disk as exiting, so that they count on neither side. */
function runStrategy(strategy: DowningStrategy, { disks, ...observation }: SideObservation): Verdict {
  const hasDisk = ({ uid }: ObservedMember) => disks?.has(uid) === true
  const counted =
    strategy.isEnough !== undefined && countsDisks(strategy) ? observation.members.filter(counts) : []
  if (!counted.some(hasDisk) || observation.members.every(hasDisk)) return callStrategy(strategy, observation)
  const members = observation.members.map(
    (m): ObservedMember => (hasDisk(m) || m.status === 'down' ? m : { ...m, status: 'exiting' }),
  )
  const verdict = callStrategy(strategy, { ...observation, members })
  const why = `${verdict.evidence['why']} (only members with a dataDir count)`
  return { ...verdict, evidence: { ...verdict.evidence, why } }
}

/** If a custom strategy throws or returns an invalid decision, no member is downed. */
function callStrategy(strategy: DowningStrategy, observation: Observation): Verdict {
  try {
    const verdict = strategy.decide(observation)
    if (isStrayPromise(verdict)) throw new TypeError('decide() returned a promise. Make it synchronous')
    const { decision, evidence, lease } = verdict
    if (DOWNING_DECISIONS.includes(decision)) {
      return { decision, evidence: evidence ?? {}, ...(lease === undefined ? {} : { lease }) }
    }
    return {
      decision: 'downNothing',
      evidence: { why: `the strategy returned "${decision}", which is not a decision` },
    }
  } catch (error) {
    return { decision: 'downNothing', evidence: { why: `the strategy failed: ${String(error)}` } }
  }
}

/** Resolves a verdict. After `downIndirectlyConnected`, the strategy runs again on the remaining members. */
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
  const indirectMembers = members.filter((m) => isIndirect(indirect, m.uid))
  if (members.every((m) => m.reachable || isIndirect(indirect, m.uid))) {
    return { down: indirectMembers.filter(isDownable), evidence: {} }
  }
  const downable = new Set(members.filter(isDownable).map((m) => m.uid))
  const rest = withoutIndirect(observation, indirect, downable)
  const secondVerdict = runStrategy(strategy, rest)
  if (secondVerdict.decision === 'downIndirectlyConnected') {
    const why = 'the sides are unclear even without the indirectly connected members, so all members go down'
    return { down: simpleTargets('downAll', observation), evidence: { effective: 'downAll', why } }
  }
  const targets = new Set<Uid>(
    [...indirectMembers, ...simpleTargets(secondVerdict.decision, rest)].map((m) => m.uid),
  )
  const down = members.filter((m) => isDownable(m) && targets.has(m.uid))
  return {
    down,
    evidence: { others: secondVerdict.decision, whyOthers: secondVerdict.evidence['why'] ?? '' },
  }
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
