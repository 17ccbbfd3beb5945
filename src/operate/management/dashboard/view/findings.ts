/** Derives the list of problems from an explanation, most severe first. */

import type { Uid } from '../../../../base/address.js'
import type { ClusterExplanation } from '../../../../cluster/diagnostics/explanation.js'
import { nodeText } from '../../../../cluster/text/events.js'
import { FAULT_KINDS, faultLines, waitsBesideFaults } from '../../../../cluster/text/unit-faults.js'
import { timedPendingText, waitLines } from '../../../../cluster/text/waits.js'
import type { ClusterView } from './cluster-view.js'
import { convergenceText, downingText, memberText } from './durations.js'
import { type Finding, hasFailed, LISTED_MAX, memberFindings, separateFailures } from './failures.js'
import type { Severity } from './headline.js'

const ORDER: readonly Severity[] = ['alarm', 'warning', 'change', 'calm']

export function findings(view: ClusterView, nowMs = view.explainedAtMs): readonly Finding[] {
  if (view.explanation === undefined) return []
  const { failures, rest: explanation } = separateFailures(view, caughtUp(view, view.explanation), nowMs)
  return [
    ...ofZones(explanation),
    ...failures,
    ...ofDataCenters(explanation),
    ...failingCallFindings(explanation),
    ...ofWork(explanation),
    ...ofCluster(explanation, downingText(view, nowMs), convergenceText(view, nowMs)),
    ...ofNode(explanation),
    ...ofMembers(view, nowMs),
    ...ofLinks(explanation),
    ...ofAdmissions(explanation),
  ]
    .map((finding, place) => ({ finding, place }))
    .sort(
      (a, b) => ORDER.indexOf(a.finding.severity) - ORDER.indexOf(b.finding.severity) || a.place - b.place,
    )
    .map(({ finding }) => finding)
}

/** Events arrive before the next explanation. This applies them, so that the problems agree with the headline. */
function caughtUp(view: ClusterView, explanation: ClusterExplanation): ClusterExplanation {
  const { downing, convergence } = explanation
  const isFailed = (uid: Uid) => {
    const member = view.member(uid)
    return member !== undefined && hasFailed(member)
  }
  const blockers = convergence.blockers.filter(({ uid, reason }) => reason !== 'unreachable' || isFailed(uid))
  const isUnblocked = blockers.length === 0 && convergence.blockers.length > 0
  return {
    ...explanation,
    downing: { ...downing, undecided: downing.undecided.filter(isFailed) },
    convergence: { ...convergence, blockers, converged: convergence.converged || isUnblocked },
  }
}

export function failingCallFindings({
  failingCalls = [],
}: Pick<ClusterExplanation, 'failingCalls'>): Finding[] {
  return failingCalls.map(({ why, isPartial }) => ({
    severity: isPartial ? 'warning' : 'alarm',
    about: 'Failing calls',
    why,
  }))
}

/** Waiting for the holder of a lock is normal, and is not listed. */
function ofWork(explanation: ClusterExplanation): Finding[] {
  const { authority, waits, faults = [], badDisks = [], wrongClocks = [] } = explanation
  const whyOf = (nodes: readonly { why: string }[]) => nodes.slice(0, LISTED_MAX).map(({ why }) => why)
  const listed = waitsBesideFaults(explanation).listed.filter(({ reason }) => reason !== 'holder')
  const lines = listed.length === 0 ? [] : waitLines({ listed, omitted: waits?.omitted ?? 0 }, LISTED_MAX)
  const pending = (authority?.pending ?? []).slice(0, LISTED_MAX).map(timedPendingText)
  const entries = (severity: Severity, about: string, texts: readonly string[]) =>
    texts.map((why): Finding => ({ severity, about, why }))
  return [
    ...entries('alarm', 'Authority', authority?.wait === undefined ? [] : [authority.why]),
    ...entries('alarm', 'Waiting', lines),
    ...Object.entries(FAULT_KINDS).flatMap(([reason, [severity, heading]]) => {
      const those = faults.filter((one) => one.reason === reason)
      return entries(severity, heading, faultLines(those, LISTED_MAX))
    }),
    ...entries(lines.length > 0 ? 'alarm' : 'warning', 'Authority', pending),
    ...entries('warning', 'Disk', whyOf(badDisks)),
    ...entries('warning', 'Clock', whyOf(wrongClocks)),
  ]
}

function ofCluster(explanation: ClusterExplanation, decision: string, wait: string): Finding[] {
  const { phase, convergence, downing, leadership, otherClusters } = explanation
  const found: Finding[] = otherClusters.map((other) => ({
    severity: 'alarm',
    about: `Another cluster, met through ${nodeText(other)}`,
    why: other.why,
  }))
  if (downing.undecided.length > 0) found.push({ severity: 'alarm', about: 'Downing', why: decision })
  if (phase.why !== 'formed')
    found.push({ severity: phase.fenced ? 'alarm' : 'change', about: 'Cluster', why: phase.why })
  if (!convergence.converged) {
    const severity = convergence.blockers.length === 0 ? 'change' : 'warning'
    found.push({ severity, about: 'Convergence', why: wait })
  }
  if (leadership.leader === undefined)
    found.push({ severity: 'warning', about: 'Leader', why: leadership.why })
  return found
}

function ofZones({ zones = [] }: ClusterExplanation): Finding[] {
  return zones
    .filter(({ reachability, apartFrom }) => reachability === 'unreachable' || apartFrom.length > 0)
    .map(({ name, reachability, why }) => ({
      severity: reachability === 'unreachable' ? 'alarm' : 'warning',
      about: `Zone ${name}`,
      why,
    }))
}

function ofDataCenters({ dataCenters = [] }: ClusterExplanation): Finding[] {
  return dataCenters
    .filter(({ reachability }) => reachability === 'unreachable')
    .map(({ name, why }) => ({ severity: 'warning', about: `Data centre ${name}`, why }))
}

/** Resource problems are known only for the serving node. */
function ofNode({ shortages = [], snapshots }: ClusterExplanation): Finding[] {
  const found = shortages.map(
    ({ resource, isExhausted, why }): Finding => ({
      severity: isExhausted ? 'alarm' : 'warning',
      about: resource === 'disk' ? 'Disk' : 'File descriptors',
      why,
    }),
  )
  if (snapshots?.fault !== undefined)
    found.push({ severity: 'alarm', about: 'Snapshots', why: snapshots.why })
  else if (snapshots?.avoided !== undefined)
    found.push({ severity: 'warning', about: 'Snapshots', why: snapshots.why })
  return found
}

/** Members that are joining or leaving. */
function ofMembers(view: ClusterView, nowMs: number): Finding[] {
  const changing = view.members.filter((member) => {
    const known = view.facts(member.uid)
    // The explanation may be older than the latest event.
    return (
      member.status !== 'up' && known?.status === member.status && !hasFailed(known) && !hasFailed(member)
    )
  })
  return memberFindings(changing, ({ uid }) => memberText(view, uid, nowMs)!)
}

function ofLinks({ badLinks }: ClusterExplanation): Finding[] {
  return badLinks.map(({ subject, why }) => ({ severity: 'warning', about: 'Bad link', why, uid: subject }))
}

/** Nodes waiting for admission. */
function ofAdmissions({ admissions }: ClusterExplanation): Finding[] {
  return admissions.map(({ nodeId, why }) => ({ severity: 'change', about: nodeId, why }))
}
