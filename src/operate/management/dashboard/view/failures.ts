/**
 * Presents a failed member as one problem. The explanation describes the same failure once for each subsystem
 * that waits for the member, each time with its own clock and remedy. Those descriptions become the effects of
 * the member's finding, and `findings.ts` lists only the rest of the explanation.
 */

import type { Uid } from '../../../../base/address.js'
import type { PendingWait } from '../../../../cluster/diagnostics/authority-facts.js'
import type { ClusterExplanation } from '../../../../cluster/diagnostics/explanation.js'
import type { WorkWait } from '../../../../cluster/diagnostics/work-waits.js'
import type { MemberFacts } from '../../../../membership/view/explain.js'
import type { ClusterView } from './cluster-view.js'
import { downingText, memberText, seconds } from './durations.js'
import { names, type Severity } from './headline.js'

export interface Finding {
  readonly severity: Severity
  readonly about: string
  readonly why: string
  /** What follows from the failure of a member, and what happens next. */
  readonly effects?: readonly string[]
  /** The member that a click selects. */
  readonly uid?: Uid | undefined
}

/** Limits the entries of one kind. More members in the same state share one entry. */
export const LISTED_MAX = 4

/** The waits of work that follow from a missing coordinator or quorum, and name no failed member. */
const AUTHORITY_REASONS: readonly WorkWait['reason'][] = ['lease', 'coordinator', 'standby']

interface Failure extends Finding {
  severity: Severity
  readonly nodeIds: readonly string[]
  readonly effects: string[]
}

export function hasFailed({ status, reachability }: Pick<MemberFacts, 'status' | 'reachability'>): boolean {
  return reachability !== 'reachable' || status === 'down'
}

/** Returns a finding for each failure, and the explanation without the effects of those failures. */
export function separateFailures(
  view: ClusterView,
  explanation: ClusterExplanation,
  nowMs: number,
): { readonly failures: readonly Finding[]; readonly rest: ClusterExplanation } {
  const failures = [...failedMembers(view, nowMs), ...removedMembers(explanation)]
  if (failures.length === 0) return { failures, rest: explanation }
  const causeOf = (nodeIds: readonly (string | undefined)[]): Failure | undefined => {
    const causes = nodeIds.map((nodeId) => failures.find((one) => one.nodeIds.includes(nodeId ?? '')))
    return causes.includes(undefined) ? undefined : causes[0]
  }
  const causeOfUids = (uids: readonly Uid[]) => causeOf(uids.map((uid) => view.name(uid)))
  const { downing, convergence, members, zones = [] } = explanation
  const ofDowning = causeOfUids(downing.undecided)
  ofDowning?.effects.push(downingText(view, nowMs))
  const ofConvergence = causeOfUids(
    convergence.blockers.flatMap(({ uid, reason }) => (reason === 'unreachable' ? uid : [])),
  )
  ofConvergence?.effects.push('meanwhile, joins and leaves may be delayed')
  const otherZones = zones.filter(({ name, reachability, why }) => {
    const own = members.filter(({ zone }) => zone === name).map(({ nodeId }) => nodeId)
    // The loss of several members at once is a problem of their zone.
    const cause = reachability === 'unreachable' && own.length === 1 ? causeOf(own) : undefined
    cause?.effects.push(`zone ${name}: ${why}`)
    return cause === undefined
  })
  const work = separateWork(explanation, failures[0]!, causeOf, nowMs - view.explainedAtMs)
  return {
    failures,
    rest: {
      ...explanation,
      ...work,
      zones: otherZones,
      ...(ofDowning && { downing: { ...downing, undecided: [] } }),
      ...(ofConvergence && { convergence: { ...convergence, converged: true } }),
    },
  }
}

/** Moves the waits of the authority and of units and locks to their causes. An election follows from `first`. */
function separateWork(
  { authority, waits }: ClusterExplanation,
  first: Failure,
  causeOf: (nodeIds: readonly (string | undefined)[]) => Failure | undefined,
  passedMs: number,
): Pick<ClusterExplanation, 'authority' | 'waits'> {
  const causeOfMissing = ({ missing }: Pick<PendingWait, 'missing'>) =>
    causeOf(missing.map(({ nodeId }) => nodeId))
  const { wait, pending = [] } = authority ?? {}
  const ofWait = wait && causeOfMissing(wait)
  // A change of voters goes on without a failed member, so it needs no remedy of its own.
  if (ofWait !== undefined && wait!.reason !== 'voterChange') {
    ofWait.effects.push(authority!.why)
    ofWait.severity = 'alarm'
  }
  const ofAuthority = ofWait ?? (pending.some(({ reason }) => reason === 'election') ? first : undefined)
  const causeOfWork = ({ reason, nodes }: WorkWait) =>
    reason === 'holder'
      ? undefined
      : (causeOf(nodes) ?? (AUTHORITY_REASONS.includes(reason) ? ofAuthority : undefined))
  const listed = waits?.listed ?? []
  for (const cause of new Set(listed.flatMap((one) => causeOfWork(one) ?? []))) {
    const work = new Set(
      listed
        .filter((one) => causeOfWork(one) === cause)
        .map(({ kind, name }) => `${kind} ${JSON.stringify(name)}`),
    )
    cause.effects.push(`this work waits: ${names([...work])}`)
    cause.severity = 'alarm'
  }
  const otherPending = pending.filter((one) => {
    const cause = one.reason === 'election' ? first : causeOfMissing(one)
    const isShown = one.reason !== 'voterChange' && ofWait === undefined && cause?.nodeIds.length === 1
    if (isShown || one.reason === 'election') cause?.effects.push(pendingText(one, passedMs))
    return cause === undefined
  })
  return {
    ...(authority && { authority: { ...authority, wait: ofWait ? undefined : wait, pending: otherPending } }),
    ...(waits && { waits: { ...waits, listed: listed.filter((one) => causeOfWork(one) === undefined) } }),
  }
}

/** Only the last wait before the work moves gets a countdown. Before that, the downing decision has one. */
function pendingText({ reason, why, remainingMs }: PendingWait, passedMs: number): string {
  return reason === 'lease' && remainingMs !== undefined
    ? `${why}, within ${seconds(remainingMs - passedMs)}`
    : why
}

function failedMembers(view: ClusterView, nowMs: number): Failure[] {
  return memberFindings(view.members.filter(hasFailed), ({ uid, status, reachability }) => {
    const text = memberText(view, uid, nowMs)
    if (text === undefined) return status === 'down' ? status : reachability
    // "up for 3 h; unreachable for 2 s" would seem to contradict itself.
    return status === 'up' ? text.slice(Math.max(0, text.indexOf(`${reachability} for`))) : text
  }).map((finding) => ({ ...finding, effects: [] }))
}

/** Former members whose lease may still run. */
function removedMembers({ authority, members }: ClusterExplanation): Failure[] {
  const uids = new Set(members.map(({ uid }) => uid))
  const removed = (authority?.pending ?? [])
    .filter(({ reason, uid }) => reason === 'lease' && uid !== undefined && !uids.has(uid))
    .flatMap(({ missing }) => missing.map(({ address, nodeId = address }) => ({ nodeId })))
  const groups = removed.length <= LISTED_MAX ? removed.map((one) => [one]) : [removed]
  return groups.map((those) => ({
    severity: 'warning',
    about: names(those),
    why: 'removed from the cluster, but its lease has not ended',
    nodeIds: those.map(({ nodeId }) => nodeId),
    effects: [],
  }))
}

type Listed = Pick<MemberFacts, 'uid' | 'nodeId' | 'status' | 'reachability'>

/** Lists each member, or one entry for many members in the same state. The most severe come first. */
export function memberFindings(
  members: readonly Listed[],
  textOf: (member: Listed) => string,
): (Finding & Pick<Failure, 'nodeIds'>)[] {
  const groups = new Map<string, Listed[]>()
  for (const member of members) {
    const key = `${member.reachability} ${member.status}`
    const group = groups.get(key)
    if (group === undefined) groups.set(key, [member])
    else group.push(member)
  }
  const found = [...groups.values()].flatMap((those) => {
    const first = those[0]!
    const { uid, status, reachability } = first
    const severity: Severity =
      reachability === 'unreachable' ? 'alarm' : hasFailed(first) ? 'warning' : 'change'
    if (those.length <= LISTED_MAX)
      return those.map((m) => ({
        severity,
        about: m.nodeId,
        why: textOf(m),
        uid: m.uid,
        nodeIds: [m.nodeId],
      }))
    const about = `${those.length} ${reachability === 'reachable' ? status : reachability}`
    const nodeIds = those.map(({ nodeId }) => nodeId)
    return [{ severity, about, why: `${names(those)}. The first: ${textOf(first)}`, uid, nodeIds }]
  })
  return found.sort((a, b) => Number(b.severity === 'alarm') - Number(a.severity === 'alarm'))
}
