/** All metrics of a node, in the order in which the documentation has them. */

import { EVENT_TYPES } from '../../cluster/events/types.js'
import { DOWNING_DECISIONS, MEMBER_STATUSES } from '../../core/model/model.js'
import { type Zone, zonesOf } from '../../core/model/zones.js'
import { BAD_INPUT_REASONS } from '../../transport/control/counters.js'
import { WHY_NOT_UNIX } from '../../transport/transport.js'
import { AUTHORITY } from './authority.js'
import { DEAD_LETTER_REASONS, DROP_REASONS, QUARANTINE_CAUSES } from './label-values.js'
import { byValue, counter, gauge, type Metric, metric, type Values } from './metric.js'
import type { Counters, Live } from './reading.js'

/** Tombstones are no members. */
const LIVING = MEMBER_STATUSES.filter((status) => status !== 'removed')

function byZone({ members }: Live['state'], figure: (zone: Zone) => number): Values {
  return Object.fromEntries(zonesOf(members).map((zone) => [zone.name, figure(zone)]))
}

const MEMBERSHIP: readonly Metric[] = [
  metric(
    'gauge',
    'ready',
    { help: '1 while this node is up or weakly up and not fenced; 0 also once it has closed' },
    ({ live }) => Number(live !== undefined && isReady(live)),
  ),
  gauge(
    'in_cluster',
    { help: '0 while this node looks for a cluster, for the first time or again; else 1' },
    ({ state }) => Number(state.members.length > 0),
  ),
  gauge('members', { label: 'status', help: 'Members as this node sees them' }, ({ state }) => {
    const counts = Object.fromEntries(LIVING.map((status) => [status, 0]))
    for (const { status } of state.members) counts[status] = (counts[status] ?? 0) + 1
    return counts
  }),
  gauge(
    'unreachable_members',
    { help: 'Members that cannot be reached now; they are still members' },
    ({ state }) => state.unreachable.length,
  ),
  gauge(
    'unreachable_duration',
    { unit: 's', help: 'For how long the member that is unreachable for longest has been so; 0: none is' },
    ({ troubles }) => troubles.unreachableForMs / 1000,
  ),
  gauge(
    'stalled_members',
    { help: 'Members whose process answers and whose JavaScript loop does not turn' },
    ({ state }) => state.stalled.length,
  ),
  gauge(
    'stalled_duration',
    { unit: 's', help: 'For how long the member that is stalled for longest has been so; 0: none is' },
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
      help: '1 while this node hears no member of that other data centre; absent without centres',
    },
    ({ state: { dataCenters = [] } }) =>
      Object.fromEntries(
        dataCenters.map(({ name, reachability }) => [name, Number(reachability === 'unreachable')]),
      ),
  ),
  gauge('converged', { help: '1 while all members are known to agree' }, ({ state }) =>
    Number(state.converged),
  ),
  gauge(
    'convergence_blocked',
    { unit: 's', help: 'For how long somebody has stood in the way of convergence; 0: nobody does' },
    ({ troubles }) => troubles.blockedForMs / 1000,
  ),
  gauge('is_leader', { help: '1 on the node that leads, as it sees it itself' }, ({ state }) =>
    Number(state.leader?.uid === state.self.uid),
  ),
  gauge(
    'other_clusters',
    { help: 'Other clusters of this name that this node is in contact with: one is too many' },
    ({ state }) => new Set(state.otherClusters.map(({ lineage, uid }) => lineage?.founder ?? uid)).size,
  ),
  gauge(
    'quarantined_nodes',
    { help: 'Incarnations that this node refuses' },
    ({ state }) => state.quarantined.length,
  ),
  metric(
    'gauge',
    'join_duration',
    { unit: 's', help: 'How long this node took to become a member; absent while it looks for a cluster' },
    ({ counters, live }) => (live?.state.members.length === 0 ? undefined : of('joinMs')(counters) / 1000),
  ),
  counter('events', { label: 'type', help: 'Events of this node, by type' }, byValue('events', EVENT_TYPES)),
  counter(
    'quarantined',
    { label: 'reason', help: 'Incarnations that this node has begun to refuse, by what for' },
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
      help: 'Within which time a silent crash is to be reported; absent where heartbeats are set by hand',
    },
    ({ detection: { asked } }) => asked && asked.detectWithinMs / 1000,
  ),
  gauge(
    'detection_time',
    {
      unit: 's',
      help: 'Within which time this node suspects a silent crash of any peer that it watches, as things are',
    },
    ({ detection, watched }) => (watched.length === 0 ? undefined : detection.links.tdMaxMs / 1000),
  ),
  gauge(
    'detection_feasible',
    {
      help: '0 while the targets of option detection cannot be kept on this network; absent without targets',
    },
    ({ detection: { asked, nearest } }) => asked && Number(nearest === undefined),
  ),
  metric(
    'counter',
    'detection_mistakes',
    { help: 'Members that were reported unreachable and came back: they had lived' },
    ({ counters }) => counters['detectionMistakes'],
  ),
  gauge(
    'heartbeat_rtt_median',
    { unit: 's', help: 'Median round trip to the peers that this node watches' },
    ({ watched }) => {
      const sorted = roundTrips(watched)
      return sorted[sorted.length >> 1]
    },
  ),
  gauge(
    'heartbeat_rtt_max',
    { unit: 's', help: 'Longest round trip to a peer that this node watches' },
    ({ watched }) => roundTrips(watched).at(-1),
  ),
  gauge(
    'peer_loop_stall',
    { unit: 's', help: 'Age of the last turn of the JavaScript loop of a watched peer, the highest of them' },
    ({ watched }) => Math.max(0, ...watched.map(({ loopAgeMs }) => loopAgeMs)) / 1000,
  ),
  counter(
    'paused',
    { unit: 's', help: 'Time in which this process was not scheduled, added up' },
    (counters) => of('selfPausedMs')(counters) / 1000,
  ),
]

const TRAFFIC: readonly Metric[] = [
  gauge(
    'outbox',
    {
      unit: 'By',
      label: 'lane',
      help: 'What waits to be written or, on data lanes, to be acknowledged, to all peers together',
    },
    ({ queuedBytes }) => queuedBytes,
  ),
  counter('outbox_full', { help: 'Messages and requests that there was no room for' }, of('outboxFull')),
  counter(
    'messages',
    { label: 'direction', help: 'Messages of the application, without requests' },
    bothWays('messages'),
  ),
  counter(
    'requests',
    { label: 'direction', help: 'Requests of the application; in: those that came here' },
    bothWays('requests'),
  ),
  counter(
    'session_messages',
    { help: 'Messages that came over reliable sessions and were handled' },
    of('sessionMessagesIn'),
  ),
  counter(
    'session_messages_lost',
    {
      help: 'Messages that reliable sessions of this node gave up; their reasons are among the dead letters',
    },
    of('sessionMessagesLost'),
  ),
  counter('requests_timed_out', { help: 'Requests without an answer in time' }, of('requestsTimedOut')),
  counter(
    'requests_refused',
    { help: 'Requests that this node answered with an error' },
    of('requestsFailedIn'),
  ),
  counter('handlers_failed', { help: 'Handlers of messages that threw' }, of('handlersFailed')),
  counter(
    'snapshots_elsewhere',
    { help: 'Snapshots of units of this node that only others keep, since its disk took none' },
    of('snapshotsElsewhere'),
  ),
  counter(
    'snapshots_uncopied',
    { help: 'Snapshots that no other member has taken a copy of' },
    of('snapshotsUncopied'),
  ),
  counter('snapshots_failed', { help: 'Snapshots that could not be kept' }, of('snapshotsFailed')),
  counter(
    'dead_letters',
    { label: 'reason', help: 'Messages that were not delivered, or are not known to be' },
    byValue('deadLetters', DEAD_LETTER_REASONS),
  ),
  counter(
    'control_frames',
    { label: 'direction', help: 'Frames on control links: beats, gossip, handshakes' },
    bothWays('frames'),
  ),
  counter(
    'control_traffic',
    { unit: 'By', label: 'direction', help: 'Bytes on control links' },
    bothWays('bytes'),
  ),
  counter(
    'gossip_messages',
    { label: 'direction', help: 'Membership messages on control links' },
    bothWays('gossip'),
  ),
  counter(
    'gossip_dropped',
    { label: 'reason', help: 'Membership messages that were not taken, by why' },
    byValue('messagesDropped', DROP_REASONS),
  ),
  gauge('lanes', { label: 'over', help: 'Open data lanes, by what carries them' }, ({ lanes }) => lanes),
  counter(
    'lanes_not_moved',
    { label: 'reason', help: 'Lanes to peers on this host that stayed on TCP, by why' },
    byValue('lanesNotMoved', WHY_NOT_UNIX),
  ),
  counter('dials', { help: 'Connections to peers that were tried' }, of('dials')),
  counter('dials_failed', { help: 'Connections to peers that came to nothing' }, of('dialsFailed')),
  counter('links_lost', { help: 'Control links that ended' }, of('linksDown')),
  gauge(
    'certificate_expiry',
    {
      unit: 's',
      help: 'Time until the certificate of this node expires, negative once expired; absent without TLS',
    },
    ({ health: { certificateExpiresAt: at } }) =>
      at === undefined ? undefined : (Date.parse(at) - Date.now()) / 1000,
  ),
  counter(
    'connections_rejected',
    { label: 'reason', help: 'Connections closed because of what came in on them' },
    byValue('badInput', BAD_INPUT_REASONS),
  ),
]

export const METRICS: readonly Metric[] = [...MEMBERSHIP, ...AUTHORITY, ...DETECTION, ...TRAFFIC]

function isReady({ state: { self, fenced } }: Live): boolean {
  return (self.status === 'up' || self.status === 'weaklyUp') && !fenced
}

/** Ascending. NaN before the first echo. */
function roundTrips(watched: Live['watched']): number[] {
  return watched
    .map(({ rttMs }) => rttMs / 1000)
    .filter((rtt) => !Number.isNaN(rtt))
    .sort((a, b) => a - b)
}

function of(name: string): (counters: Counters) => number {
  return (counters) => counters[name] ?? 0
}

function bothWays(what: string): (counters: Counters) => Values {
  return (counters) => ({ in: counters[`${what}In`] ?? 0, out: counters[`${what}Out`] ?? 0 })
}
