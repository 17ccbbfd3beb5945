/** Formats an explanation in two columns: headings and wrapped text. */

import { detectionFigures } from '../../cluster/detection/report-text.js'
import type { ClusterExplanation, Explained, SnapshotFacts } from '../../cluster/diagnostics/explanation.js'
import { durationText } from '../../cluster/text/duration.js'
import { nodeText } from '../../cluster/text/events.js'
import { faultLines, unreportedLines, waitsBesideFaults } from '../../cluster/text/unit-faults.js'
import { timedPendingText, waitLines } from '../../cluster/text/waits.js'
import type { MemberFacts } from '../../membership/view/explain.js'
import type { Paint } from '../style.js'
import { wrapText } from '../wrap-text.js'

/** A heading with its sentences; one without any is left out. */
export type Fact = readonly [heading: string, sentences: readonly string[]]

/** Further waits are only counted. `--json` has more of them. */
const WAITS_LISTED_MAX = 10

/** Healthy members are counted but not listed. */
export function clusterFacts(explanation: ClusterExplanation): Fact[] {
  const { cluster, self, phase, members, badLinks, admissions, quarantined } = explanation
  const { otherClusters = [], shortages = [], snapshots, lanes, zones = [], dataCenters = [] } = explanation
  const listed = members.filter((m) => m.status !== 'up' || m.reachability !== 'reachable')
  const healthyCount = `${members.length - listed.length} of ${members.length} are up and reachable`
  const observer = members.find((m) => m.uid === self)
  const stalled = members.filter((m) => m.reachability === 'stalled').length
  const lag = `blocked or short of CPU on ${stalled} of ${members.length} members, which can cause the waits below`
  return [
    ['cluster', [`${cluster}, seen from ${observer === undefined ? 'outside' : nodeText(observer)}`]],
    ['event loops', stalled === 0 ? [] : [lag]],
    ['other cluster', otherClusters.map((other) => `met through ${nodeText(other)}: ${other.why}`)],
    ...shortages.map(({ resource, why }): Fact => [resource, [why]]),
    ...workFacts(explanation),
    ['phase', phase.why === 'formed' ? [] : [phase.why]],
    ['convergence', [explanation.convergence.why]],
    ['leader', [explanation.leadership.why]],
    ['downing', [explanation.downing.why]],
    ['detection', [explanation.detection.why, ...detectionFigures(explanation.detection)]],
    ['data centres', dataCenters.map(({ name, why }) => `${name}: ${why}`)],
    ['zones', zones.map(({ name, why }) => `${name}: ${why}`)],
    ['members', [healthyCount, ...listed.map((m) => `${nodeText(m)}: ${m.why}`)]],
    ['bad links', badLinks.map(({ why }) => why)],
    ['lanes', lanes === undefined ? [] : [lanes.why]],
    ['snapshots', snapshots === undefined || areSnapshotsHealthy(snapshots) ? [] : [snapshots.why]],
    ['joining', admissions.map(({ why }) => why)],
    ['quarantined', quarantined.map((node) => `${nodeText(node)}, uid ${node.uid}: ${node.why}`)],
  ]
}

function workFacts(explanation: ClusterExplanation): Fact[] {
  const { authority, faults = [], failingCalls = [], badDisks = [], wrongClocks = [] } = explanation
  const pending = (authority?.pending ?? []).map(timedPendingText)
  const ofUnits = faults.filter(({ reason }) => reason !== 'session')
  const ofSessions = faults.filter(({ reason }) => reason === 'session')
  return [
    ['waiting', waitLines(waitsBesideFaults(explanation), WAITS_LISTED_MAX)],
    ['unit faults', faultLines(ofUnits, WAITS_LISTED_MAX)],
    ['sessions', faultLines(ofSessions, WAITS_LISTED_MAX)],
    ['failing calls', faultLines(failingCalls, WAITS_LISTED_MAX)],
    ['unknown', unreportedLines(explanation.members)],
    ['authority', authority === undefined ? [] : [authority.why, ...pending]],
    ['bad disks', badDisks.map(({ forMs, why }) => `for ${durationText(forMs)}, ${why}`)],
    ['wrong clocks', wrongClocks.map(({ why }) => why)],
  ]
}

function areSnapshotsHealthy({ fault, elsewhere, uncopied, avoided = 0 }: SnapshotFacts): boolean {
  return fault === undefined && elsewhere === 0 && uncopied === 0 && avoided === 0
}

export function memberFacts(explanation: ClusterExplanation, member: Explained<MemberFacts>): Fact[] {
  const names = new Map(explanation.members.map((m) => [m.uid, m.nodeId]))
  const name = (uid: string) => names.get(uid) ?? uid
  const { uid, roles, appVersion, metadata, upNumber, rollCall, observers, accusers, seenHere } = member
  const links = explanation.badLinks.filter((link) => link.observer === uid || link.subject === uid)
  return [
    ['member', [`${nodeText(member)}, uid ${uid}`]],
    ['state', [member.why]],
    ['data centre', member.dataCenter === undefined ? [] : [member.dataCenter]],
    ['zone', member.zone === undefined ? [] : [member.zone]],
    ['host', member.host === undefined ? [] : [member.host]],
    ['roles', roles.length === 0 ? [] : [roles.join(', ')]],
    ['version', appVersion === '' ? [] : [appVersion]],
    ['metadata', Object.entries(metadata).map(([key, value]) => `${key}: ${value}`)],
    ['up number', upNumber === 0 ? [] : [String(upNumber)]],
    ['roll call', [rollCall]],
    ['monitored by', observers.length === 0 ? ['no member'] : [observers.map(name).join(', ')]],
    ['suspected by', accusers.map(({ observer, status }) => `${name(observer)}: ${status}`)],
    ['local view', seenHere === undefined ? [] : [seenHere]],
    ['bad links', links.map(({ why }) => why)],
  ]
}

/** The extra indent of continuation lines. */
const HANGING = 2

export function factLines(facts: readonly Fact[], width: number, paint: Paint): string[] {
  const listed = facts.filter(([, sentences]) => sentences.length > 0)
  const indent = Math.max(...listed.map(([heading]) => heading.length)) + 2
  return listed.flatMap(([heading, sentences]) =>
    sentences.flatMap((sentence, i) => {
      const label = paint('bold', (i === 0 ? heading : '').padEnd(indent))
      const below = ' '.repeat(indent + HANGING)
      return wrapText(sentence, '', width - below.length).map((line, j) => (j === 0 ? label : below) + line)
    }),
  )
}
