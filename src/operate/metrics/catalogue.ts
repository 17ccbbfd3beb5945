/**
 * Defines all metrics of a node, in the order of the documentation. The Prometheus and OpenTelemetry
 * exporters both read `METRICS`. Each entry computes its value from one `Reading` per scrape.
 */

import { EVENT_TYPES } from '../../cluster/events/types.js'
import { DOWNING_DECISIONS, MEMBER_STATUSES } from '../../membership/model/model.js'
import { type Zone, zonesOf } from '../../membership/model/zones.js'
import { BAD_INPUT_REASONS } from '../../transport/control/counters.js'
import { WHY_NOT_UNIX } from '../../transport/transport.js'
import { AUTHORITY } from './authority.js'
import { DEAD_LETTER_REASONS, DROP_REASONS, QUARANTINE_CAUSES } from './label-values.js'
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
import type { Counters, Live } from './reading.js'
import { UNITS } from './units.js'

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
