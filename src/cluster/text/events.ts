/**
 * One sentence for each event, with the level it is logged at. The same words serve the logger and the CLI, and
 * say what an operator can do where there is something to do.
 */

import type { DataCenterEvent } from '../../core/data-centers/model.js'
import { type Address, formatAddress, type UniqueAddress } from '../../core/model/address.js'
import type { Blocker, ClusterEvent, JoinRefusal, QuarantineCause } from '../../core/model/model.js'
import type { ZoneEvent } from '../../core/model/zones.js'
import type { DeadLetter } from '../../messaging/messaging.js'
import type { Logger } from '../../options/types.js'
import { targetsText, wayOutText } from '../detection/infeasible.js'
import type { EventOf, ShellEvent } from '../events/events.js'
import { certificateText } from './certificates.js'
import { dataCenterEventText, isOfDataCenters } from './data-centers.js'
import { CERTIFICATE_RULES, NOT_ADMITTED, secretsText } from './secrets.js'
import { isOfZones, zoneEventText } from './zones.js'

export interface EventText {
  readonly level: keyof Logger
  readonly text: string
}

/** `nodeId (host:port)`, or the address alone where the nodeId is that. */
export function nodeText(node: UniqueAddress): string {
  const address = formatAddress(node.address)
  return node.nodeId === address ? address : `${node.nodeId} (${address})`
}

function nodesText(nodes: readonly UniqueAddress[]): string {
  return nodes.map(nodeText).join(', ')
}

/** Why, and the way out. */
const JOIN_REFUSALS: Record<JoinRefusal, string> = {
  duplicateNodeId: 'a living member has this nodeId; give each node its own',
  olderIncarnation: 'a newer incarnation of this node is or was a member; check the clock of its host',
  removedIncarnation: 'this incarnation was removed for good; restart the process to come back as a new one',
  uidCollision: 'another node drew the same uid; restart the process to draw another',
  addressInUse: 'a living member is reached at this address; advertise another one',
  clusterFull: 'the cluster is at its bound of members',
  incompatibleConfiguration: 'give all members the same configuration, or join with compatibilityCheck: warn',
  notTheOwner:
    'its nodeId is bound to the nodeSecret of another node; join with that secret, or under a nodeId of its own',
  shuttingDown: 'the whole cluster is being shut down; start a new one when it has gone',
}

/** What a refused newcomer's operator can do. */
export function joinRefusalText(reason: JoinRefusal): string {
  return JOIN_REFUSALS[reason]
}

const QUARANTINE_CAUSES: Record<QuarantineCause, string> = {
  removedAfterDown: 'it was removed after having been down',
  reliableDeliveryFailed: 'reliable delivery to it failed',
  deathWatch: 'a death watch fired',
  operator: 'an operator said so',
}

export function quarantineCauseText(cause: QuarantineCause): string {
  return QUARANTINE_CAUSES[cause]
}

/** True for the text of a refusal that the machine gave as a reason. */
export function isJoinRefusal(text: string): text is JoinRefusal {
  return Object.hasOwn(JOIN_REFUSALS, text)
}

/** The rest are counted. */
const BLOCKERS_NAMED = 10

/** Who stands in the way, and why; for messages about waiting. */
export function blockersText(blockers: readonly Blocker[]): string {
  const named = blockers.slice(0, BLOCKERS_NAMED).map((b) => `${nodeText(b)} is ${b.reason}`)
  const others = blockers.length - named.length
  return `${named.join(', ')}${others > 0 ? ` and ${others} more` : ''}`
}

/** Facts are in the event; this is what they mean. Retries are told once and then only for debugging. */
export function eventText(event: ShellEvent): EventText {
  switch (event.type) {
    case 'listening':
      return info(
        `listening as ${nodeText(event.self)}, uid ${event.self.uid}, over the ${event.transport} transport`,
      )
    case 'managementListening':
      return info(`the management server answers at ${event.url}`)
    case 'bootstrapWaiting':
      return info(`not in a cluster yet: ${event.why}`)
    case 'bootstrapDecided':
      return info(decidedText(event))
    case 'formingWaits':
      return warn(formingText(event))
    case 'transportFallback':
      return warn(
        `the net transport serves instead of the native one, without stall reports: ${event.reason}`,
      )
    case 'gated': {
      const text = `${formatAddress(event.address)} is gated (${event.reason}, attempt ${event.attempts}); next dial in ${Math.round(event.retryInMs)} ms`
      return { level: event.attempts === 1 ? 'info' : 'debug', text }
    }
    case 'refused':
      return warn(refusedText(event))
    case 'connectionRejected':
      return warn(rejectedText(event))
    case 'deadLetter':
      return { level: event.reason === 'closed' ? 'debug' : 'warn', text: deadLetterText(event) }
    case 'handlerFailed':
      return warn(
        `the handler of ${JSON.stringify(event.topic)} failed for ${nodeText(event.from)}: ${event.error}`,
      )
    case 'laneRejected':
      return warn(
        `the ${event.lane} lane of ${nodeText(event.peer)} was closed: ${event.reason}; it is opened again when it is needed`,
      )
    case 'detectionInfeasible':
      return warn(infeasibleText(event))
    case 'detectionFeasible':
      return info(`${targetsText(event.targets)} can be kept again`)
    case 'impostorRefused':
      return warn(
        `${nodeText(event.node)} was refused by ${nodeText(event.by)}: its nodeId is bound to the nodeSecret of another node, which is undisturbed`,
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
      return workText(event)
    case 'rejoining': {
      const why = event.detail === '' ? event.reason : `${event.reason}, ${event.detail}`
      const when = event.delayMs === 0 ? '' : ` in ${Math.ceil(event.delayMs / 1000)} s`
      return warn(
        `this node is out of the cluster (${why}); what it ran stops, and it joins again${when} as uid ${event.uid}`,
      )
    }
    case 'rejoined':
      return info(`this node is a member again, as ${nodeText(event.self)}, uid ${event.self.uid}`)
    case 'closed':
      return info(`closed: ${event.reason}${event.detail === '' ? '' : `, ${event.detail}`}`)
    default:
      return machineEventText(event)
  }
}

function infeasibleText({ targets, nearest, detectsWithinMs }: EventOf<'detectionInfeasible'>): string {
  return (
    `${targetsText(targets)} cannot be kept on this network. ${wayOutText(nearest)}. ` +
    `Until then a silent crash is reported within ${Math.round(detectsWithinMs)} ms; \`skein explain\` shows whose beats are late`
  )
}

function shortageText(event: EventOf<'shortage' | 'shortageOver'>): EventText {
  if (event.type === 'shortage') return { level: event.isExhausted ? 'error' : 'warn', text: event.why }
  return info(
    event.resource === 'disk' ? 'the disk takes writes again' : 'there are enough file descriptors again',
  )
}

function refusedText(event: EventOf<'refused'>): string {
  const { address, reason, isUnproven } = event
  const text = `${formatAddress(address)} refused the connection: ${reason}`
  if (reason === 'unauthenticated') return `${text}; ${certificateText(event) ?? NOT_ADMITTED}`
  return isUnproven
    ? `${text}; it does not prove to know the secret, so nothing is concluded from that`
    : text
}

/** To a node without TLS the first bytes of TLS read as the length of a frame. */
const REJECTION_HINTS: Partial<Record<EventOf<'connectionRejected'>['reason'], string>> = {
  badMagic: '. If that is a node: all need `tls`, or none',
  frameTooLarge: '. If that is a node: all need `tls`, or none',
  unauthenticated: `. With \`tls\`, ${CERTIFICATE_RULES}`,
}

function rejectedText(event: EventOf<'connectionRejected'>): string {
  const { remote, reason, node, secrets } = event
  const fault = certificateText(event)
  if (fault !== undefined) return `a connection with ${remote} was closed: ${fault}`
  if (reason === 'tooManyConnections')
    return `a connection from ${remote} was closed: ${reason}; this process is out of file descriptors, or too many connect at once`
  if (node === undefined || secrets === undefined)
    return `a connection from ${remote} was closed: ${reason}; nothing else changed${REJECTION_HINTS[reason] ?? ''}`
  return `no link to ${nodeText(node)} by way of ${remote}: ${secretsText(secrets)}`
}

/** What a node hosts, and what it keeps of that. */
function workText(
  event: Extract<
    ShellEvent,
    {
      readonly type:
        | 'storageFault'
        | 'snapshotConflict'
        | 'snapshotMissing'
        | 'unitStarted'
        | 'unitStopped'
        | 'unitFailed'
    }
  >,
): EventText {
  switch (event.type) {
    case 'storageFault': {
      const aside = event.setAside === undefined ? '' : `; what was there is kept as ${event.setAside}`
      return { level: 'error', text: `${event.path}: ${event.fault}${aside}` }
    }
    case 'snapshotConflict': {
      const { unit, kept, other } = event
      return warn(
        `two owners of ${unit} have written snapshots: ${kept.version} of incarnation ${kept.fence} is gone on with, ` +
          `${other.version} of incarnation ${other.fence} is kept for inspection`,
      )
    }
    case 'snapshotMissing': {
      const { unit, last, at, found, isAccepted } = event
      const older = found === undefined ? 'from the beginning' : `from snapshot ${found.version}`
      const outcome = isAccepted ? `it goes on ${older}` : 'it waits for them'
      return warn(
        `the last state of ${unit}, snapshot ${last.version} or later, is on ${at.join()}: ${outcome}`,
      )
    }
    case 'unitStarted':
      return info(`${event.unit} runs here, as incarnation ${event.fence}`)
    case 'unitStopped':
      return info(`${event.unit} has stopped here: ${event.reason}`)
    case 'unitFailed':
      return warn(`${event.unit} failed, and is started again: ${event.error}`)
  }
}

function deadLetterText(letter: DeadLetter): string {
  const { count, bytes, topic, peer, reason } = letter
  const what = count === 1 ? `a message (${JSON.stringify(topic)}, ${bytes} bytes)` : `${count} messages`
  if (reason === 'noHandler')
    return `${what} from ${nodeText(peer)} found no handler; register one before it joins`
  const maybe = letter.maybeDelivered ? '; it may have been delivered' : ''
  // A unit may have an owner that is no member any more, or none.
  const to = peer.address.host === '' ? peer.nodeId || 'a unit that nobody runs' : nodeText(peer)
  return `${what} to ${to} was not delivered: ${reason}${maybe}`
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
      return info(`${nodeText(event.member)} is weakly up: admitted while somebody is unreachable`)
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
          ? `nobody leads the role ${event.role}`
          : `${nodeText(event.leader)} leads the role ${event.role}`,
      )
    case 'convergenceReached':
      return { level: 'debug', text: 'the view has converged' }
    case 'convergenceBlocked':
      return info(`convergence waits: ${blockersText(event.by)}`)
    case 'joinRejected':
      return warn(
        `${nodeText(event.node)} was not let in (${event.reason}): ${joinRefusalText(event.reason)}`,
      )
    case 'messageDropped':
      return {
        level: 'debug',
        text: `a message from ${event.from} was dropped (${event.reason}); nothing changed`,
      }
    case 'metadataChanged':
      return { level: 'debug', text: `${nodeText(event.member)} tells something else of itself` }
    case 'broadcast':
      return {
        level: 'debug',
        text: `${nodeText(event.from)} broadcasts ${JSON.stringify(event.name)}, ${event.bytes.length} bytes`,
      }
    case 'broadcastsMissed':
      return warn(
        `${event.count} broadcast(s) of ${nodeText(event.from)} did not come here while they were kept`,
      )
    case 'shutdownPreparing':
      return warn('the whole cluster is being shut down: nobody joins or comes up any more')
    case 'shutdownReady':
      return info('every member knows of the shutdown: all may leave')
    case 'otherCluster':
    case 'foundingWaits':
    case 'clusterFounded':
      return clustersText(event)
    case 'configurationDiffers':
      return warn(
        `${nodeText(event.by)} is set up differently: here ${event.here.join(', ')}; there ${event.there.join(', ')}`,
      )
    default:
      return healthText(event)
  }
}

/** How this cluster came about, and which others there are. */
function clustersText(event: EventOf<'otherCluster' | 'foundingWaits' | 'clusterFounded'>): EventText {
  if (event.type === 'foundingWaits') return warn(foundingText(event))
  if (event.type === 'clusterFounded') return info(`founds a cluster: ${event.why}`)
  return {
    // Nothing happens by itself then: somebody has to act.
    level: event.outcome === 'stays' ? 'error' : 'warn',
    text: `there is another cluster of this name, met through ${nodeText(event.by)}: ${event.why}`,
  }
}

function decidedText({ decision, seeds }: EventOf<'bootstrapDecided'>): string {
  return decision === 'found'
    ? 'founds the cluster'
    : `joins the cluster of ${seeds.map(formatAddress).join(', ')}`
}

/** What is missing, and the way out. */
export function formingText({ present, minMembers, missingByRole }: EventOf<'formingWaits'>): string {
  const roles = Object.entries(missingByRole).map(([role, count]) => `${count} more of role ${role}`)
  const missing = [...(present < minMembers ? [`${minMembers - present} more`] : []), ...roles].join(', ')
  const options = roles.length === 0 ? 'minMembers' : 'minMembers, minMembersByRole'
  return `the first members come up together (${options}): there are ${present}, who wait for ${missing}. Start them, with the same name and seeds`
}

function foundingText({ heard, missing, foundsInMs, hasVote }: EventOf<'foundingWaits'>): string {
  if (hasVote === false) {
    const outside = heard.length === 0 ? '' : `; waiting too, and telling for whom: ${addressesText(heard)}`
    const silent = missing.length === 0 ? '' : `; no answer from ${addressesText(missing)}`
    return (
      `other members of the last cluster decide on founding the next one${outside}${silent}. Start those that are missing; or, if no ` +
      'cluster of this name can be running, found one now with `skein found`'
    )
  }
  const when =
    foundsInMs === undefined
      ? 'This node never founds one without them'
      : `This node founds one without them in ${Math.ceil(foundsInMs / 1000)} s`
  const too = heard.length === 0 ? '' : ` (also waiting: ${addressesText(heard)})`
  return (
    `no answer from ${addressesText(missing)}, and there may be a cluster there. ${when}${too}. Start them; or, if no cluster ` +
    'of this name can be running, found one now with `skein found`'
  )
}

/** The rest are counted. */
const ADDRESSES_NAMED = 5

function addressesText(addresses: readonly Address[]): string {
  const named = addresses.slice(0, ADDRESSES_NAMED).map(formatAddress).join(', ')
  const others = addresses.length - ADDRESSES_NAMED
  return others > 0 ? `${named} and ${others} more` : named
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

/** Reachability never sounds like membership: an unreachable member is said to be one. */
function healthText(event: HealthEvent): EventText {
  switch (event.type) {
    case 'unreachable':
      return warn(`unreachable, and still members: ${nodesText(event.members)}`)
    case 'reachable':
      return info(`reachable again: ${nodesText(event.members)}`)
    case 'stalled':
      return warn(
        `stalled, the process answers and its JavaScript loop does not turn: ${nodesText(event.members)}`,
      )
    case 'recovered':
      return info(`no longer stalled: ${nodesText(event.members)}`)
    case 'linkDegraded':
      return warn(
        `the link ${nodeText(event.observer)} -> ${nodeText(event.subject)} is bad; both are reachable through others`,
      )
    case 'linkRestored':
      return info(`the link ${nodeText(event.observer)} -> ${nodeText(event.subject)} is good again`)
    case 'downingDecision':
      return warn(downingText(event))
    case 'downingWarning':
      return warn(`${event.strategy}: ${event.warning}`)
    case 'quarantined':
      return warn(
        `${nodeText(event.node)} is quarantined as uid ${event.node.uid}: ${QUARANTINE_CAUSES[event.node.reason]}. ` +
          'It comes back as a new incarnation only: by itself with `rejoin`, else when its process is restarted',
      )
    case 'thisNodeQuarantined':
      return {
        level: 'error',
        text: `${nodeText(event.by)} has quarantined this node: ${QUARANTINE_CAUSES[event.reason]}. It comes back as a new incarnation only: by itself with \`rejoin\`, else when this process is restarted`,
      }
    case 'terminated':
      return info(`the watched ${nodeText(event.node)} has ended: ${event.cause}`)
    case 'selfPaused':
      return warn(
        `this process was not scheduled for ${Math.round(event.gapMs)} ms; no peer was charged for it`,
      )
    case 'selfFenced':
      return warn(
        event.cause === 'tooFew'
          ? `this node has reached too few members for ${Math.round(event.gapMs)} ms, and the others may have removed it: it holds its work until it reaches enough, or its strategy decides. Look for a cut, and for members that come and go`
          : `after a pause of ${Math.round(event.gapMs)} ms this node holds its handlers until others confirm that it is still a member`,
      )
    case 'selfConfirmed':
      return info('this node is still a member; its handlers go on')
  }
}

function downingText(event: Extract<ClusterEvent, { type: 'downingDecision' }>): string {
  const { strategy, decision, down, evidence } = event
  const why = typeof evidence['why'] === 'string' ? ` (${evidence['why']})` : ''
  return `${strategy} decides ${decision}: ${down.length === 0 ? 'nobody' : nodesText(down)}${why}`
}

function info(text: string): EventText {
  return { level: 'info', text }
}

function warn(text: string): EventText {
  return { level: 'warn', text }
}
