/**
 * Maps each event to a log level and a message, for the logger and the CLI. A message includes the remedy if
 * an operator needs to act.
 */

import { type Address, formatAddress, type UniqueAddress } from '../../base/address.js'
import { listText } from '../../base/list-text.js'
import type { DataCenterEvent } from '../../membership/model/data-centers.js'
import type { Blocker, ClusterEvent, JoinRefusal, QuarantineCause } from '../../membership/model/model.js'
import type { ZoneEvent } from '../../membership/model/zones.js'
import { callEventText, type EventText, info, nodeText, warn } from '../../messaging/log/event-text.js'
import { certificateText } from '../../transport/text/certificates.js'
import { NOT_ADMITTED } from '../../transport/text/secrets.js'
import { UPGRADE_STEP } from '../../wire/previous-release.js'
import type { EventOf, ShellEvent } from '../events/events.js'
import { authorityEventText } from './authority.js'
import { dataCenterEventText, isOfDataCenters } from './data-centers.js'
import { remedyText, targetsText } from './targets.js'
import { isOfZones, zoneEventText } from './zones.js'

export { type EventText, nodeText }

function nodesText(nodes: readonly UniqueAddress[]): string {
  return nodes.map(nodeText).join(', ')
}

/** The cause and remedy of each join refusal. */
export const JOIN_REFUSALS: Record<JoinRefusal, string> = {
  duplicateNodeId: 'a running member already has this nodeId; give each node a unique one',
  olderIncarnation: 'a newer incarnation of this node is or was a member; check the clock of its host',
  removedIncarnation: 'this incarnation was permanently removed; restart the process to join as a new one',
  uidCollision: 'another node generated the same uid; if the joiner stops, restart it to generate a new one',
  addressInUse: 'a running member already uses this address; advertise another one',
  clusterFull:
    'the cluster has reached its member limit, which is lower if members have long names or much metadata; remove members or metadata',
  incompatibleConfiguration: 'give all members the same configuration, or join with compatibilityCheck: warn',
  notTheOwner:
    'its nodeId is bound to the nodeSecret of another node; join with that secret, or use a different nodeId',
  shuttingDown: 'the whole cluster is being shut down; start a new one once it has stopped',
}

export const QUARANTINE_CAUSES: Record<QuarantineCause, string> = {
  removedAfterDown: 'it was removed after having been down',
  deathWatch: 'a death watch fired',
  operator: 'an operator requested it',
}

/** True if the termination detail from the state machine names a join refusal. */
export function isJoinRefusal(text: string): text is JoinRefusal {
  return Object.hasOwn(JOIN_REFUSALS, text)
}

/** A message names this many blockers and counts the rest. */
const BLOCKERS_NAMED = 10

/** Lists the members that block convergence, each with its reason. */
export function blockersText(blockers: readonly Blocker[]): string {
  const reasons = blockers.map((b) => `${nodeText(b)} is ${b.reason}`)
  return listText(reasons, BLOCKERS_NAMED)
}

/** Returns the log level and message of an event. Repeated dials are at debug level, unless DNS failed. */
export function eventText(event: ShellEvent): EventText {
  switch (event.type) {
    case 'listening':
      return info(`listening as ${selfText(event)}, over the ${event.transport} transport`)
    case 'managementListening':
      return info(`the management server is listening at ${event.url}`)
    case 'bootstrapWaiting':
      return info(`not in a cluster yet: ${event.why}`)
    case 'bootstrapDecided':
      return info(decidedText(event))
    case 'formingWaits':
      return warn(formingText(event))
    case 'transportFallback':
      return warn(
        `using the net transport instead of the native one; it cannot tell a blocked event loop from a crash: ${event.reason}`,
      )
    case 'refused':
      // A dial can meet a node that has just left.
      return (event.reason === 'shuttingDown' ? info : warn)(refusedText(event))
    case 'certificateFault':
      return warn(event.of === 'node' ? event.message : `management server: ${event.message}`)
    case 'gated':
    case 'connectionRejected':
    case 'deadLetter':
    case 'handlerFailed':
    case 'laneStalled':
    case 'laneRecovered':
    case 'laneRejected':
      return callEventText(event, 'member')
    case 'detectionInfeasible':
      return warn(infeasibleText(event))
    case 'detectionFeasible':
      return info(`${targetsText(event.targets)} can be met again`)
    case 'impostorRefused':
      return warn(
        `${nodeText(event.node)} was refused by ${nodeText(event.by)}: its nodeId is bound to the nodeSecret of another node, which is unaffected`,
      )
    case 'shortage':
    case 'shortageOver':
      return shortageText(event)
    case 'storageFault':
    case 'snapshotConflict':
    case 'snapshotMissing':
    case 'unitStarted':
    case 'unitStopped':
    case 'unitFailed':
    case 'stateMismatch':
      return workText(event)
    case 'authorityWaits':
    case 'authorityRestored':
    case 'historyStarted':
    case 'leaseExpired':
      return authorityEventText(event)
    case 'rejoining':
      return rejoiningText(event)
    case 'rejoined':
      return info(`this node is a member again, as ${selfText(event)}`)
    case 'closed':
      return info(`closed: ${event.reason}${event.detail === '' ? '' : `, ${event.detail}`}`)
    default:
      return machineEventText(event)
  }
}

function selfText({ self }: Extract<ShellEvent, { type: 'listening' | 'rejoined' }>): string {
  return `${nodeText(self)}, uid ${self.uid}`
}

function rejoiningText(event: EventOf<'rejoining'>): EventText {
  const why = event.detail === '' ? event.reason : `${event.reason}, ${event.detail}`
  const when = event.delayMs === 0 ? '' : ` in ${Math.ceil(event.delayMs / 1000)} s`
  return warn(
    `this node is out of the cluster (${why}); it stops its units and joins again${when} as uid ${event.uid}`,
  )
}

function infeasibleText({ targets, nearest, detectsWithinMs }: EventOf<'detectionInfeasible'>): string {
  return (
    `${targetsText(targets)} cannot be met on this network. ${remedyText(nearest)}. ` +
    `Until then a silent crash is reported within ${Math.round(detectsWithinMs)} ms; \`skein explain\` shows which members have delayed heartbeats`
  )
}

function shortageText(event: EventOf<'shortage' | 'shortageOver'>): EventText {
  if (event.type === 'shortage') return { level: event.isExhausted ? 'error' : 'warn', text: event.why }
  return info(
    event.resource === 'disk' ? 'the disk is writable again' : 'there are enough file descriptors again',
  )
}

function refusedText(event: EventOf<'refused'>): string {
  const { address, reason, isUnproven } = event
  const text = `${formatAddress(address)} refused the connection: ${reason}`
  if (reason === 'unauthenticated') return `${text}; ${certificateText(event) ?? NOT_ADMITTED}`
  if (reason === 'versionUnsupported') return `${text}. ${UPGRADE_STEP}`
  return isUnproven
    ? `${text}; the peer did not authenticate, so its refusal does not affect membership`
    : text
}

/** Messages about units and their storage. */
function workText(
  event: EventOf<
    | 'storageFault'
    | 'snapshotConflict'
    | 'snapshotMissing'
    | 'unitStarted'
    | 'unitStopped'
    | 'unitFailed'
    | 'stateMismatch'
  >,
): EventText {
  switch (event.type) {
    case 'storageFault': {
      const aside = event.setAside === undefined ? '' : `; the original is kept as ${event.setAside}`
      return { level: 'error', text: `${event.path}: ${event.fault}${aside}` }
    }
    case 'stateMismatch':
      return warn(
        `the stored state of ${event.unit} lacks ${event.fields.join(', ')}, and does not show why. If a field is new and still absent, give it a default in the schema. If it was renamed, raise version and write migrate`,
      )
    case 'snapshotConflict': {
      const { unit, kept, other } = event
      return warn(
        `two owners of ${unit} have written snapshots: using version ${kept.version} (fencing token ${kept.fence}); ` +
          `version ${other.version} (fencing token ${other.fence}) is kept for inspection, unless it was discarded or lost`,
      )
    }
    case 'snapshotMissing': {
      const { unit, last, at, found, isAccepted } = event
      const older = found === undefined ? 'with empty state' : `from snapshot ${found.version}`
      const outcome = isAccepted
        ? `the unit starts ${older}`
        : 'the unit waits. Restart or restore those nodes, or set `acceptOlderSnapshots` if their data is lost'
      return warn(
        `the latest state of ${unit} (snapshot ${last.version} or later) is only on nodes that are unavailable or have damaged data (${at.join(', ')}): ${outcome}`,
      )
    }
    case 'unitStarted':
      return info(`started ${event.unit} on this node (fencing token ${event.fence})`)
    case 'unitStopped':
      return info(`stopped ${event.unit} on this node (${event.reason})`)
    case 'unitFailed':
      // An entity, such as `carts#3/anna`, keeps running after a failed alarm or snapshot.
      if (/#\d+\//.test(event.unit)) return warn(`${event.unit} failed: ${event.error}`)
      return warn(`${event.unit} failed and will be restarted: ${event.error}`)
  }
}

function machineEventText(event: ClusterEvent): EventText {
  if (isOfZones(event)) return zoneEventText(event)
  return isOfDataCenters(event) ? dataCenterEventText(event) : clusterEventText(event)
}

function clusterEventText(event: Exclude<ClusterEvent, ZoneEvent | DataCenterEvent>): EventText {
  switch (event.type) {
    case 'memberJoined':
      return info(`${nodeText(event.member)} is joining`)
    case 'memberWeaklyUp':
      return info(`${nodeText(event.member)} is weakly up: admitted while a member is unreachable`)
    case 'memberUp':
      return info(`${nodeText(event.member)} is up`)
    case 'memberLeft':
      return info(`${nodeText(event.member)} is leaving`)
    case 'memberExited':
      return info(`${nodeText(event.member)} is exiting`)
    case 'memberDowned':
      return warn(
        `${nodeText(event.member)} is down (${event.reason}); it will be removed and cannot come back as uid ${event.member.uid}`,
      )
    case 'memberRemoved':
      return info(`${nodeText(event.member)} is removed (${event.cause})`)
    case 'leaderChanged':
      return info(
        event.leader === undefined ? 'there is no leader' : `${nodeText(event.leader)} is the leader`,
      )
    case 'roleLeaderChanged':
      return info(
        event.leader === undefined
          ? `the role ${event.role} has no leader`
          : `${nodeText(event.leader)} leads the role ${event.role}`,
      )
    case 'convergenceReached':
      return { level: 'debug', text: 'the view has converged' }
    case 'convergenceBlocked':
      return info(`convergence is blocked: ${blockersText(event.by)}`)
    case 'joinRejected':
      return warn(
        `${nodeText(event.node)} was not admitted (${event.reason}): ${JOIN_REFUSALS[event.reason]}`,
      )
    case 'messageDropped':
      return {
        level: 'debug',
        text: `a message from ${event.from} was dropped (${event.reason}); nothing changed`,
      }
    case 'metadataChanged':
      return { level: 'debug', text: `${nodeText(event.member)} changed its metadata` }
    case 'broadcast':
      return {
        level: 'debug',
        text: `${nodeText(event.from)} broadcasts ${JSON.stringify(event.name)}, ${event.bytes.length} bytes`,
      }
    case 'broadcastsMissed':
      return warn(
        `${event.count} broadcast(s) of ${nodeText(event.from)} expired before they reached this node`,
      )
    case 'shutdownPreparing':
      return warn('the whole cluster is being shut down: no more members are admitted')
    case 'shutdownReady':
      return info('all members have acknowledged the shutdown and may leave')
    case 'otherCluster':
    case 'foundingWaits':
    case 'clusterFounded':
      return clustersText(event)
    case 'configurationDiffers':
      return warn(
        `${nodeText(event.by)} has a different configuration: here ${event.here.join(', ')}; there ${event.there.join(', ')}`,
      )
    default:
      return healthText(event)
  }
}

/** Describes cluster formation, and encounters with other clusters. */
function clustersText(event: EventOf<'otherCluster' | 'foundingWaits' | 'clusterFounded'>): EventText {
  if (event.type === 'foundingWaits') return warn(foundingText(event))
  if (event.type === 'clusterFounded') return info(`founds a cluster: ${event.why}`)
  return {
    // If the clusters do not merge automatically, an operator must act.
    level: event.outcome === 'stays' ? 'error' : 'warn',
    text: `there is another cluster of this name, met through ${nodeText(event.by)}: ${event.why}`,
  }
}

function decidedText({ decision, seeds }: EventOf<'bootstrapDecided'>): string {
  return decision === 'found'
    ? 'founds the cluster'
    : `joins the cluster of ${seeds.map(formatAddress).join(', ')}`
}

/** Describes the missing members and what to do. */
export function formingText({ present, minMembers, missingByRole }: EventOf<'formingWaits'>): string {
  const roles = Object.entries(missingByRole).map(([role, count]) => `${count} more of role ${role}`)
  const missing = [...(present < minMembers ? [`${minMembers - present} more`] : []), ...roles].join(', ')
  const options = roles.length === 0 ? 'minMembers' : 'minMembers, minMembersByRole'
  return `the first members come up together (${options}): there are ${present}, waiting for ${missing}. Start them, with the same name and seeds`
}

const FOUNDING_REMEDY =
  'Start the missing nodes. If you are sure that no cluster of this name is running, use `skein found`'

function foundingText({ heard, missing, foundsInMs }: EventOf<'foundingWaits'>): string {
  const when =
    foundsInMs === undefined
      ? 'This node never forms one without them'
      : `This node forms one without them in ${Math.ceil(foundsInMs / 1000)} s`
  const too = heard.length === 0 ? '' : ` (also waiting: ${addressesText(heard)})`
  return `no answer from ${addressesText(missing)}, and there may be a cluster there. ${when}${too}. ${FOUNDING_REMEDY}`
}

/** The rest are counted. */
const ADDRESSES_NAMED = 5

function addressesText(addresses: readonly Address[]): string {
  return listText(addresses.map(formatAddress), ADDRESSES_NAMED)
}

type HealthEvent = Extract<
  ClusterEvent,
  {
    readonly type:
      | 'unreachable'
      | 'reachable'
      | 'stalled'
      | 'recovered'
      | 'linkDegraded'
      | 'linkRestored'
      | 'downingDecision'
      | 'downingWarning'
      | 'quarantined'
      | 'thisNodeQuarantined'
      | 'terminated'
      | 'selfPaused'
      | 'selfFenced'
      | 'selfConfirmed'
  }
>

/** Messages about failure detection and downing. They must not suggest that an unreachable member is dead. */
function healthText(event: HealthEvent): EventText {
  switch (event.type) {
    case 'unreachable': {
      const by = event.observers?.length ? `; reported by ${event.observers.join(', ')}` : ''
      return warn(`unreachable, and still members: ${nodesText(event.members)}${by}`)
    }
    case 'reachable':
      return info(`reachable again: ${nodesText(event.members)}`)
    case 'stalled':
      return warn(`stalled (process alive, event loop blocked): ${nodesText(event.members)}`)
    case 'recovered':
      return info(`no longer stalled: ${nodesText(event.members)}`)
    case 'linkDegraded':
      return warn(
        `the link ${nodeText(event.observer)} -> ${nodeText(event.subject)} is degraded; both nodes are reachable through other members`,
      )
    case 'linkRestored':
      return info(`the link ${nodeText(event.observer)} -> ${nodeText(event.subject)} is restored`)
    case 'downingDecision':
      return warn(downingText(event))
    case 'downingWarning':
      return warn(`${event.strategy}: ${event.warning}`)
    case 'quarantined':
      return warn(
        `the incarnation ${event.node.uid} of ${nodeText(event.node)} is quarantined: ${QUARANTINE_CAUSES[event.node.reason]}. ` +
          'A node that has restarted or rejoined is a new incarnation, and is not affected',
      )
    case 'thisNodeQuarantined':
      return {
        level: 'error',
        text: `${nodeText(event.by)} has quarantined this node: ${QUARANTINE_CAUSES[event.reason]}. It can return only as a new incarnation. It does so by itself, unless \`rejoin\` is off; then restart this process`,
      }
    case 'terminated':
      return info(`watched node ${nodeText(event.node)} has terminated: ${event.cause}`)
    case 'selfPaused':
      return warn(
        `this process was not scheduled for ${Math.round(event.gapMs)} ms; failure detection discounts the pause`,
      )
    case 'selfFenced':
      return warn(
        event.cause === 'tooFew'
          ? `this node has reached too few members for ${Math.round(event.gapMs)} ms and may have been removed. It suspends its work until it regains a quorum or the downing strategy decides. Check for a network partition or flapping members`
          : `after a pause of ${Math.round(event.gapMs)} ms this node suspends its handlers until other members confirm that it is still a member`,
      )
    case 'selfConfirmed':
      return info('this node is still a member; its handlers resume')
  }
}

function downingText(event: Extract<ClusterEvent, { type: 'downingDecision' }>): string {
  const { strategy, decision, down, evidence } = event
  const why = typeof evidence['why'] === 'string' ? ` (${evidence['why']})` : ''
  return `${strategy} decides ${decision}: ${down.length === 0 ? 'no members' : nodesText(down)}${why}`
}
