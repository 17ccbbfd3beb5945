/** Summarises the cluster in one line: the first problem of its members, and then each kind of failing work. */

import type { ClusterExplanation } from '../../../../cluster/diagnostics/explanation.js'
import { FAULT_KINDS, waitsBesideFaults } from '../../../../cluster/text/unit-faults.js'
import { zonesText } from '../../../../cluster/text/zones.js'
import type { Member } from '../../../../membership/model/model.js'
import { zonesOf } from '../../../../membership/model/zones.js'
import { SUBSCRIBERS } from '../../../../messaging/dispatch/topic-names.js'
import type { ClusterView } from './cluster-view.js'
import { seconds } from './durations.js'

/** In descending order. `change` means that members are joining or leaving, and `calm` means healthy. */
export type Severity = 'alarm' | 'warning' | 'change' | 'calm'

export interface Headline {
  readonly severity: Severity
  readonly text: string
  /** The text without its changing durations, for screen readers. */
  readonly spoken: string
}

/** Further names are only counted. */
const NAMES_MAX = 3

export function headline(view: ClusterView, nowMs: number): Headline {
  const { members, closed, fenced } = view
  if (closed !== undefined) {
    const why = closed.detail === '' ? closed.reason : `${closed.reason}, ${closed.detail}`
    return plain('alarm', `This node has stopped (${why}); this is its last view`)
  }
  if (members.length === 0) return plain('warning', absenceText(view.absence))
  if (fenced)
    return plain(
      'alarm',
      'This node was paused or has no quorum; its work is suspended until its membership is confirmed',
    )
  const unreachable = unreachableMembers(view, nowMs)
  const ofWork = [
    waitingWork(view, unreachable === undefined),
    failingCalls(view.explanation ?? {}),
    ...unitFaults(view),
  ]
  const ofMembers =
    splitBrain(view) ??
    unreachable ??
    authorityWait(view) ??
    resourceProblem(view) ??
    stalledOrDown(view, nowMs) ??
    failingDisks(view)
  return joined([ofMembers, ...ofWork]) ?? remoteOutage(view) ?? changing(view) ?? allUp(view)
}

/** Each problem is an alarm or a warning. */
export function joined(problems: readonly (Headline | undefined)[]): Headline | undefined {
  const found = problems.filter((problem) => problem !== undefined)
  if (found.length === 0) return undefined
  return {
    severity: found.some(({ severity }) => severity === 'alarm') ? 'alarm' : 'warning',
    text: found.map(({ text }) => text).join('. '),
    spoken: found.map(({ spoken }) => spoken).join('. '),
  }
}

/** Keeps the first sentence. The event list has the remedy. */
function absenceText(absence = 'this node knows no members yet'): string {
  const [first = ''] = absence.split('. ')
  return first.slice(0, 1).toUpperCase() + first.slice(1)
}

/** Reports another cluster of the same name. */
function splitBrain({ cluster, otherClusters }: ClusterView): Headline | undefined {
  const [first] = otherClusters
  if (first === undefined) return undefined
  return plain(
    'alarm',
    `There is another cluster named ${cluster}, met through ${first.nodeId}: ${first.why}`,
  )
}

/** Reports unreachable members that have not been downed. */
function unreachableMembers(view: ClusterView, nowMs: number): Headline | undefined {
  const unreachable = view.members.filter((m) => m.reachability === 'unreachable' && m.status !== 'down')
  if (unreachable.length === 0) return undefined
  const sinceMs = Math.min(...unreachable.map((m) => view.since(m.uid)?.reachabilityMs ?? nowMs))
  const what = `${unreachable.length} of ${numberText(view.members.length)} unreachable`
  const who = unreachableText(unreachable, view.members)
  return {
    severity: 'alarm',
    text: `${what} for ${seconds(nowMs - sinceMs)}: ${who}${decisionText(view, nowMs)}`,
    spoken: `${what}: ${who}`,
  }
}

/** Names a fully unreachable zone instead of its members. */
function unreachableText(unreachable: readonly Member[], members: readonly Member[]): string {
  const lost = zonesOf(members).flatMap(({ name, reachability }) =>
    reachability === 'unreachable' ? name : [],
  )
  if (lost.length === 0) return names(unreachable)
  const rest = unreachable.filter(({ zone }) => zone === undefined || !lost.includes(zone))
  return rest.length === 0 ? zonesText(lost) : `${zonesText(lost)}, ${names(rest)}`
}

function decisionText({ explanation, explainedAtMs }: ClusterView, nowMs: number): string {
  if (explanation === undefined || explanation.downing.undecided.length === 0) return ''
  const { strategy, stableAfterMs, decidesInMs, downsAllInMs, awaitsLease } = explanation.downing
  if (stableAfterMs === 0) return '; downing is manual, so an operator must decide'
  if (awaitsLease) return `; ${strategy} waits for its lease`
  if (decidesInMs === undefined) return `; ${strategy} has decided to keep them`
  const passedMs = nowMs - explainedAtMs
  const who = strategy === 'leaseMajority' ? 'every member without the lease' : 'every member'
  if (downsAllInMs !== undefined && downsAllInMs < decidesInMs)
    return `; reachability is unstable: ${who} goes down in ${seconds(downsAllInMs - passedMs)}`
  const leftMs = decidesInMs - passedMs
  return leftMs <= 0 ? `; ${strategy} decides now` : `; ${strategy} decides in ${seconds(leftMs)}`
}

/** Membership can look healthy while exclusive work waits. The list of problems has the remedy. */
function authorityWait({ explanation }: ClusterView): Headline | undefined {
  const wait = explanation?.authority?.wait
  if (wait === undefined) return undefined
  const missing = wait.missing.map(({ address, nodeId = address }) => nodeId)
  const subject =
    wait.reason === 'arbiter' ? 'the arbiter' : names(missing, wait.missingCount) || 'other nodes'
  if (wait.reason === 'voterChange') return plain('alarm', `A change of voters is waiting for ${subject}`)
  if (wait.cause === 'noDisk') return plain('alarm', 'Units, locks and elections need a dataDir on the seeds')
  return plain('alarm', `Units, locks and elections are waiting for ${subject}`)
}

/** Reports resource and storage problems of the serving node. */
function resourceProblem({ explanation }: ClusterView): Headline | undefined {
  const { shortages = [], snapshots } = explanation ?? {}
  const exhausted = shortages.filter(({ isExhausted }) => isExhausted)
  const what = (those: typeof shortages) =>
    those.map(({ resource }) => (resource === 'disk' ? 'disk space' : 'file descriptors')).join(' and ')
  if (exhausted.length > 0) return plain('alarm', `This node has run out of ${what(exhausted)}`)
  if (snapshots?.fault !== undefined) return plain('alarm', 'This node cannot persist the state of its units')
  return shortages.length === 0
    ? undefined
    : plain('warning', `This node is running out of ${what(shortages)}`)
}

function stalledOrDown(view: ClusterView, nowMs: number): Headline | undefined {
  const { members } = view
  const stalled = members.filter((m) => m.reachability === 'stalled')
  if (stalled.length > 0) {
    const sinceMs = Math.min(...stalled.map((m) => view.since(m.uid)?.reachabilityMs ?? nowMs))
    const what = `${stalled.length} of ${numberText(members.length)} stalled`
    const text = `${what} for ${seconds(nowMs - sinceMs)}: ${names(stalled)}`
    return { severity: 'warning', text, spoken: `${what}: ${names(stalled)}` }
  }
  const down = members.filter((m) => m.status === 'down')
  if (down.length > 0)
    return plain('warning', `${names(down)} ${down.length === 1 ? 'is' : 'are'} down, and will be removed`)
  return undefined
}

function failingDisks({ explanation }: ClusterView): Headline | undefined {
  const { badDisks = [] } = explanation ?? {}
  return badDisks.length === 0 ? undefined : plain('warning', `Failing disks: ${names(badDisks)}`)
}

/** Beside an unreachable member, a second duration would seem to contradict the first. */
function waitingWork({ explanation }: ClusterView, showsDuration: boolean): Headline | undefined {
  const listed = waitsBesideFaults(explanation ?? {}).listed.filter(({ reason }) => reason !== 'holder')
  if (listed.length === 0) return undefined
  const all = [...new Set(listed.map(({ kind, name }) => `${kind} ${name}`))]
  const who = names(all)
  if (!showsDuration) return plain('alarm', `Waiting: ${who}`)
  const longestMs = Math.max(...listed.map(({ forMs }) => forMs))
  return { severity: 'alarm', text: `Waiting for ${seconds(longestMs)}: ${who}`, spoken: `Waiting: ${who}` }
}

export function failingCalls({
  failingCalls: all = [],
}: Pick<ClusterExplanation, 'failingCalls'>): Headline | undefined {
  const types = all.map(({ type, unit }) =>
    unit === '' ? type : `${type} to ${unit === SUBSCRIBERS ? 'its subscribers' : unit}`,
  )
  const severity = all.every(({ isPartial }) => isPartial) ? 'warning' : 'alarm'
  return types.length === 0 ? undefined : plain(severity, `Failing calls: ${names(types)}`)
}

function unitFaults({ explanation }: ClusterView): Headline[] {
  const { faults = [] } = explanation ?? {}
  return Object.entries(FAULT_KINDS).flatMap(([reason, [severity, heading]]) => {
    const all = new Set(faults.filter((fault) => fault.reason === reason).map(({ name }) => name))
    return all.size === 0 ? [] : plain(severity, `${heading}: ${names([...all])}`)
  })
}

function remoteOutage({ explanation }: ClusterView): Headline | undefined {
  const lost = (explanation?.dataCenters ?? []).filter(({ reachability }) => reachability === 'unreachable')
  if (lost.length === 0) return undefined
  const named = names(lost.map(({ name }) => name))
  return plain(
    'warning',
    `Data centre${lost.length === 1 ? '' : 's'} ${named} cannot be reached; this one keeps running`,
  )
}

function changing({ members, formed, shutdown, explanation }: ClusterView): Headline | undefined {
  if (shutdown !== 'none')
    return plain(
      'change',
      shutdown === 'ready' ? 'The cluster is ready for shutdown' : 'The cluster is being shut down',
    )
  if (!formed)
    return plain('change', `${count(members.length)} joined; ${explanation?.phase.why ?? 'not formed yet'}`)
  const moving = members.filter((m) => m.status !== 'up')
  if (moving.length === 0) return undefined
  const parts = (['joining', 'weaklyUp', 'leaving', 'exiting'] as const).flatMap((status) => {
    const those = moving.filter((m) => m.status === status)
    return those.length === 0 ? [] : [`${those.length} ${status}: ${names(those)}`]
  })
  return plain(
    'change',
    `${numberText(members.length - moving.length)} of ${numberText(members.length)} up; ${parts.join('; ')}`,
  )
}

function allUp({ members, converged, blockers, explanation }: ClusterView): Headline {
  const all = members.length === 1 ? 'The only member is up' : `All ${numberText(members.length)} members up`
  const bad = explanation?.badLinks.length ?? 0
  const links = bad === 0 ? '' : `, ${bad} bad link${bad === 1 ? '' : 's'}`
  if (converged) return plain(bad === 0 ? 'calm' : 'warning', `${all}, converged${links}`)
  if (blockers.length === 0) return plain('change', `${all}, converging${links}`)
  return plain('warning', `${all}; convergence waits for ${names(blockers)}${links}`)
}

export function plain(severity: Severity, text: string): Headline {
  return { severity, text, spoken: text }
}

function count(members: number): string {
  return members === 1 ? '1 member' : `${numberText(members)} members`
}

function numberText(value: number): string {
  return value.toLocaleString('en')
}

export function names(nodes: readonly (Pick<Member, 'nodeId'> | string)[], total = nodes.length): string {
  const listed = nodes.slice(0, NAMES_MAX).map((one) => (typeof one === 'string' ? one : one.nodeId))
  const more = total - listed.length
  return more === 0 ? listed.join(', ') : `${listed.join(', ')} and ${more} more`
}
