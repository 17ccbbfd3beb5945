/**
 * Defines all metrics of a node, in the order of the documentation. The Prometheus and OpenTelemetry
 * exporters both read `METRICS`. Each entry computes its value from one `Reading` per scrape.
 */

import type { AuthorityWait } from '../../cluster/diagnostics/authority-facts.js'
import type { EntityLoad } from '../../cluster/diagnostics/entity-load.js'
import type { UnitFault } from '../../cluster/diagnostics/unit-faults.js'
import type { WorkWaitReason } from '../../cluster/diagnostics/work-waits.js'
import { EVENT_TYPES } from '../../cluster/events/types.js'
import {
  DOWNING_DECISIONS,
  type DropReason,
  MEMBER_STATUSES,
  type QuarantineCause,
} from '../../membership/model/model.js'
import { type Zone, zonesOf } from '../../membership/model/zones.js'
import type { DeadLetterReason } from '../../messaging/messaging.js'
import { BAD_INPUT_REASONS } from '../../transport/control/counters.js'
import { WHY_NOT_UNIX } from '../../transport/transport.js'
import {
  byValue,
  counter,
  gauge,
  type Metric,
  metric,
  sharedCounter,
  sharedGauge,
  type Values,
} from './metric.js'
import { type Counters, faultLabel, type Live } from './reading.js'

// The fixed sets of label values, which bound the number of series.

/** Lists the members of a union. The compiler checks that none is missing. */
function all<T extends string>(names: Readonly<Record<T, 0>>): readonly T[] {
  return Object.keys(names) as T[]
}

const QUARANTINE_CAUSES = all<QuarantineCause>({
  removedAfterDown: 0,
  deathWatch: 0,
  operator: 0,
})

const DEAD_LETTER_REASONS = all<DeadLetterReason>({
  unreachable: 0,
  quarantined: 0,
  left: 0,
  peerReset: 0,
  closed: 0,
  noHandler: 0,
  outboxFull: 0,
  refused: 0,
  unhandled: 0,
  expired: 0,
  replaced: 0,
  undone: 0,
})

const WAIT_REASONS = all<AuthorityWait['reason']>({
  voters: 0,
  seeds: 0,
  members: 0,
  formerMembers: 0,
  arbiter: 0,
  voterChange: 0,
})

const WORK_WAIT_REASONS = all<WorkWaitReason>({
  lease: 0,
  owner: 0,
  holder: 0,
  reports: 0,
  standby: 0,
  coordinator: 0,
  state: 0,
  start: 0,
  stop: 0,
  host: 0,
})

const DROP_REASONS = all<DropReason>({
  notMember: 0,
  removedIncarnation: 0,
  unexpected: 0,
  malformed: 0,
  staleSession: 0,
  senderDown: 0,
})

// The metrics of this node's units and entities. No label holds an entity id.

const valuesOf =
  (reason: UnitFault['reason'], value: (fault: UnitFault) => number) =>
  ({ faults }: Live) =>
    Object.fromEntries(
      [...faults.values()].flatMap((one) => (one.reason === reason ? [[faultLabel(one), value(one)]] : [])),
    )

const loadOf =
  (figure: Exclude<keyof EntityLoad, 'name'>) =>
  ({ entityLoads }: Live) =>
    Object.fromEntries(entityLoads.map((load) => [load.name, load[figure]]))

export const UNITS: readonly Metric[] = [
  gauge('entities', { label: 'name', help: 'Entities in the memory of this node' }, loadOf('entities')),
  gauge(
    'mailbox_messages',
    { label: 'name', help: 'Messages that wait in the mailboxes of all entities on this node' },
    loadOf('queuedMessages'),
  ),
  gauge(
    'mailbox_messages_max',
    { label: 'name', help: 'Messages that wait in the fullest mailbox of an entity on this node' },
    loadOf('queuedMessagesMax'),
  ),
  gauge(
    'messages_pending',
    { label: 'name', help: 'Stored messages from units on this node that have no answer yet' },
    loadOf('pendingMessages'),
  ),
  gauge(
    'messages_parked',
    { label: 'name', help: 'Stored messages on this node whose handler has thrown' },
    loadOf('parkedMessages'),
  ),
  gauge(
    'entities_unloadable',
    {
      label: 'name',
      help: 'Entities on this node whose last start failed; skein explain gives ids and the error; absent before the first',
    },
    valuesOf('load', ({ count }) => count),
  ),
  gauge(
    'handlers_hung',
    {
      label: 'handler',
      help: 'Handlers of units and entities that have run for 5 s or more, by name#type; absent before the first',
    },
    valuesOf('hang', ({ count }) => count),
  ),
  gauge(
    'handler_hang',
    {
      unit: 's',
      label: 'handler',
      help: 'How long the oldest hung handler has run, by name#type; absent before the first',
    },
    valuesOf('hang', ({ forMs }) => forMs / 1000),
  ),
  gauge(
    'alarms_failing',
    {
      label: 'name',
      help: 'Entities on this node whose alarm has failed at every attempt for 5 s or more; absent before the first',
    },
    valuesOf('alarm', ({ count }) => count),
  ),
  gauge(
    'saves_failing',
    {
      label: 'name',
      help: 'Units, shards and entities on this node whose last save failed or hangs; absent before the first',
    },
    valuesOf('save', ({ count }) => count),
  ),
  gauge(
    'work_failing',
    {
      label: 'reason',
      help: 'Failing topics, units, entities and sessions on this node; skein explain names them',
    },
    ({ faults, failingTopics }) => {
      const counts: Record<string, number> = {
        subscribers: failingTopics,
        run: 0,
        handler: 0,
        crash: 0,
        session: 0,
      }
      for (const { reason, count } of faults.values()) if (reason in counts) counts[reason]! += count
      return counts
    },
  ),
]

// The metrics of the lease that units, locks and elections need.

const AUTHORITY: readonly Metric[] = [
  gauge(
    'authority_waiting',
    {
      label: 'reason',
      help: '1 while units, locks and elections, or a change of voters, are blocked for this reason; skein explain gives the remedy',
    },
    ({ authority }) =>
      Object.fromEntries(WAIT_REASONS.map((reason) => [reason, Number(reason === authority?.wait?.reason)])),
  ),
  gauge(
    'authority_missing',
    {
      label: 'peer',
      help: '1 while units and locks wait for the voter or seed at this address (first 16); absent before the first wait',
    },
    ({ missingPeers }) => missingPeers,
  ),
  gauge(
    'authority_lease',
    { help: '1 while this node holds a lease for units and locks; absent if leases are not in use' },
    ({ authority }) => authority && Number(authority.hasLease),
  ),
  gauge(
    'work_wait',
    {
      unit: 's',
      label: 'reason',
      help: 'The longest current wait of a unit or lock for this reason; holder is ordinary contention',
    },
    ({ waits }) => {
      const longestMs = (reason: string) =>
        Math.max(0, ...waits.listed.flatMap((wait) => (wait.reason === reason ? wait.forMs : [])))
      return Object.fromEntries(WORK_WAIT_REASONS.map((reason) => [reason, longestMs(reason) / 1000]))
    },
  ),
]

const CURRENT_STATUSES = MEMBER_STATUSES.filter((status) => status !== 'removed')

function byZone({ members }: Live['state'], figure: (zone: Zone) => number): Values {
  return Object.fromEntries(zonesOf(members).map((zone) => [zone.name, figure(zone)]))
}

const MEMBERSHIP: readonly Metric[] = [
  metric(
    'gauge',
    'ready',
    {
      of: 'any',
      help: '1 while this node is ready, as /health/ready reports; otherwise 0, also after it has closed',
    },
    ({ live, transport, client }) => Number(((live ?? transport)?.health ?? client)?.ready === true),
  ),
  gauge(
    'in_cluster',
    { help: '1 while this node is in a cluster; 0 while it is joining or rejoining' },
    ({ state }) => Number(state.members.length > 0),
  ),
  gauge('members', { label: 'status', help: 'Members as this node sees them' }, ({ state }) => {
    const counts = Object.fromEntries(CURRENT_STATUSES.map((status) => [status, 0]))
    for (const { status } of state.members) counts[status] = (counts[status] ?? 0) + 1
    return counts
  }),
  gauge(
    'unreachable_members',
    { help: 'Members that are currently unreachable' },
    ({ state }) => state.unreachable.length,
  ),
  gauge(
    'unreachable_duration',
    {
      unit: 's',
      help: 'Longest time that a currently unreachable member has been unreachable; 0 if there is none',
    },
    ({ troubles }) => troubles.unreachableForMs / 1000,
  ),
  gauge(
    'stalled_members',
    { help: 'Live members whose event loop is blocked or whose process is frozen' },
    ({ state }) => state.stalled.length,
  ),
  gauge(
    'stalled_duration',
    { unit: 's', help: 'Longest time that a currently stalled member has been stalled; 0 if there is none' },
    ({ troubles }) => troubles.stalledForMs / 1000,
  ),
  gauge('zone_members', { label: 'zone', help: 'Members of each zone; absent without zones' }, ({ state }) =>
    byZone(state, ({ members }) => members.length),
  ),
  gauge(
    'zone_unreachable',
    {
      label: 'zone',
      help: '1 while no member of that zone can be reached from this node; absent without zones',
    },
    ({ state }) => byZone(state, ({ reachability }) => Number(reachability === 'unreachable')),
  ),
  gauge(
    'data_center_unreachable',
    {
      label: 'center',
      help: '1 while this node cannot reach any member of that data centre; absent without data centres',
    },
    ({ state: { dataCenters = [] } }) =>
      Object.fromEntries(
        dataCenters.map(({ name, reachability }) => [name, Number(reachability === 'unreachable')]),
      ),
  ),
  gauge('converged', { help: '1 while all members have seen the same membership state' }, ({ state }) =>
    Number(state.converged),
  ),
  gauge(
    'convergence_blocked',
    { unit: 's', help: 'How long convergence has been blocked; 0 if it is not' },
    ({ troubles }) => troubles.blockedForMs / 1000,
  ),
  gauge('is_leader', { help: '1 if this node considers itself the leader' }, ({ state }) =>
    Number(state.leader?.uid === state.self.uid),
  ),
  gauge(
    'other_clusters',
    { help: 'Other clusters of the same name that this node is in contact with; above 0 means split brain' },
    ({ state }) => new Set(state.otherClusters.map(({ lineage, uid }) => lineage?.founder ?? uid)).size,
  ),
  gauge(
    'quarantined_nodes',
    { help: 'Incarnations that this node currently holds in quarantine' },
    ({ state }) => state.quarantined.length,
  ),
  metric(
    'gauge',
    'join_duration',
    { unit: 's', help: 'Time that this node took to join; absent while it is not in a cluster' },
    ({ counters, live }) =>
      live?.state.members.length === 0 ? undefined : counterNamed('joinMs')(counters) / 1000,
  ),
  counter('events', { label: 'type', help: 'Events of this node, by type' }, byValue('events', EVENT_TYPES)),
  counter(
    'quarantined',
    { label: 'reason', help: 'Incarnations quarantined by this node, by reason' },
    byValue('quarantined', QUARANTINE_CAUSES),
  ),
  counter(
    'downing_decisions',
    { label: 'decision', help: 'Decisions of the downing strategy on this node' },
    byValue('downingDecisions', DOWNING_DECISIONS),
  ),
]

const DETECTION: readonly Metric[] = [
  gauge(
    'detection_target',
    {
      unit: 's',
      help: 'Target time to detect a silent crash; absent if heartbeats are configured manually',
    },
    ({ detection: { asked } }) => asked && asked.detectWithinMs / 1000,
  ),
  gauge(
    'detection_time',
    {
      unit: 's',
      help: 'Current worst-case time until this node suspects a silent crash of a monitored peer',
    },
    ({ detection, watched }) => (watched.length === 0 ? undefined : detection.links.tdMaxMs / 1000),
  ),
  gauge(
    'detection_feasible',
    {
      help: '0 while the detection targets cannot be met on this network; absent without targets',
    },
    ({ detection: { asked, nearest } }) => asked && Number(nearest === undefined),
  ),
  metric(
    'counter',
    'detection_mistakes',
    { help: 'False positives: members that were reported unreachable and then recovered' },
    ({ counters }) => counters['detectionMistakes'],
  ),
  sharedGauge(
    'heartbeat_rtt_median',
    { unit: 's', help: 'Median (p50) round-trip time to monitored peers' },
    ({ watched }) => {
      const sorted = roundTrips(watched)
      return sorted[sorted.length >> 1]
    },
  ),
  sharedGauge(
    'heartbeat_rtt_max',
    { unit: 's', help: 'Highest round-trip time to a monitored peer' },
    ({ watched }) => roundTrips(watched).at(-1),
  ),
  sharedGauge(
    'peer_loop_stall',
    { unit: 's', help: 'Highest event loop lag among monitored peers' },
    ({ watched }) => Math.max(0, ...watched.map(({ loopAgeMs }) => loopAgeMs)) / 1000,
  ),
  sharedCounter(
    'paused',
    { unit: 's', help: 'Total time for which this process was paused' },
    (counters) => counterNamed('selfPausedMs')(counters) / 1000,
  ),
]

const TRAFFIC: readonly Metric[] = [
  sharedGauge(
    'outbox',
    {
      unit: 'By',
      label: 'lane',
      help: 'Bytes queued for all peers, including unacknowledged bytes on data lanes',
    },
    ({ queuedBytes }) => queuedBytes,
  ),
  sharedCounter(
    'outbox_full',
    { help: 'Messages and requests rejected because an outbox was full' },
    counterNamed('outboxFull'),
  ),
  sharedCounter(
    'messages',
    { label: 'direction', help: 'Application messages, excluding requests' },
    byDirection('messages'),
  ),
  sharedCounter(
    'requests',
    { label: 'direction', help: 'Application requests sent (out) and received (in)' },
    byDirection('requests'),
  ),
  counter(
    'session_messages',
    { help: 'Messages received and handled over reliable sessions' },
    counterNamed('sessionMessagesIn'),
  ),
  counter(
    'session_messages_lost',
    {
      help: 'Messages abandoned by reliable sessions of this node; dead letters have the reasons',
    },
    counterNamed('sessionMessagesLost'),
  ),
  sharedCounter('requests_timed_out', { help: 'Requests that timed out' }, counterNamed('requestsTimedOut')),
  sharedCounter(
    'requests_refused',
    { help: 'Requests that this node answered with an error' },
    counterNamed('requestsFailedIn'),
  ),
  sharedCounter('handlers_failed', { help: 'Message handlers that threw' }, counterNamed('handlersFailed')),
  counter(
    'snapshots_elsewhere',
    { help: 'Snapshots stored only on other members because the local write failed' },
    counterNamed('snapshotsElsewhere'),
  ),
  counter(
    'snapshots_uncopied',
    { help: 'Snapshots that were not replicated to another member' },
    counterNamed('snapshotsUncopied'),
  ),
  counter(
    'snapshots_failed',
    { help: 'Snapshots that could not be stored' },
    counterNamed('snapshotsFailed'),
  ),
  sharedCounter(
    'dead_letters',
    { label: 'reason', help: 'Messages that were not delivered, or whose delivery is unknown' },
    byValue('deadLetters', DEAD_LETTER_REASONS),
  ),
  sharedCounter(
    'control_frames',
    { label: 'direction', help: 'Frames on control links: heartbeats, gossip, handshakes' },
    byDirection('frames'),
  ),
  sharedCounter(
    'control_traffic',
    { unit: 'By', label: 'direction', help: 'Bytes on control links' },
    byDirection('bytes'),
  ),
  counter(
    'gossip_messages',
    { label: 'direction', help: 'Membership messages on control links' },
    byDirection('gossip'),
  ),
  counter(
    'gossip_dropped',
    { label: 'reason', help: 'Membership messages dropped, by reason' },
    byValue('messagesDropped', DROP_REASONS),
  ),
  sharedGauge(
    'lanes',
    { label: 'over', help: 'Open data connections, by socket type' },
    ({ lanes }) => lanes,
  ),
  sharedCounter(
    'lanes_not_moved',
    { label: 'reason', help: 'Data connections to peers on this host that stayed on TCP, by reason' },
    byValue('lanesNotMoved', WHY_NOT_UNIX),
  ),
  sharedCounter('dials', { help: 'Connection attempts to peers' }, counterNamed('dials')),
  sharedCounter('dials_failed', { help: 'Failed connection attempts to peers' }, counterNamed('dialsFailed')),
  sharedCounter('links_lost', { help: 'Control connections that closed' }, counterNamed('linksDown')),
  sharedGauge(
    'certificate_expiry',
    {
      unit: 's',
      help: 'Time until the certificate of this node expires, negative once expired; absent without TLS',
    },
    ({ health: { certificateExpiresAt: at } }) =>
      at === undefined ? undefined : (Date.parse(at) - Date.now()) / 1000,
  ),
  sharedCounter(
    'connections_rejected',
    { label: 'reason', help: 'Connections closed because of invalid input' },
    byValue('badInput', BAD_INPUT_REASONS),
  ),
]

export const METRICS: readonly Metric[] = [...MEMBERSHIP, ...AUTHORITY, ...UNITS, ...DETECTION, ...TRAFFIC]

/** Returns the measured round-trip times in seconds, in ascending order. */
function roundTrips(watched: Live['watched']): number[] {
  return watched
    .map(({ rttMs }) => rttMs / 1000)
    .filter((rtt) => !Number.isNaN(rtt))
    .sort((a, b) => a - b)
}

function counterNamed(name: string): (counters: Counters) => number {
  return (counters) => counters[name] ?? 0
}

function byDirection(what: string): (counters: Counters) => Values {
  return (counters) => ({ in: counters[`${what}In`] ?? 0, out: counters[`${what}Out`] ?? 0 })
}
