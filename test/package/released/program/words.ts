/** The string literals of the API. A release may add values, but never remove one. */
import type {
  AggregationPolicy,
  Awaited,
  BadInputReason,
  DataLane,
  DeadLetterReason,
  DowningDecision,
  DownReason,
  DropReason,
  JoinRefusal,
  MemberStatus,
  OptionOrigin,
  QuarantineCause,
  RefusalReason,
  RemovalCause,
  RoutingStrategyName,
  RowStatus,
  SendResult,
  SessionLoss,
  SkeinErrorCode,
  TerminationCause,
  TerminationReason,
  TransportKind,
} from 'skein'
import type { DiscoveryFailure } from 'skein/discovery'

function names<Word extends string>(..._words: readonly Word[]): void {}

names<Awaited>('convergence', 'leader', 'itsEnd', 'itsConfirmation', 'firstMembers', 'shutdown')
names<DowningDecision>(
  'downNothing',
  'downUnreachable',
  'downReachable',
  'downAll',
  'downIndirectlyConnected',
  'reverseDownIndirectlyConnected',
)
names<DownReason>('none', 'operator', 'strategy', 'replaced')
names<DropReason>('notMember', 'removedIncarnation', 'unexpected', 'malformed', 'staleSession', 'senderDown')
names<JoinRefusal>(
  'removedIncarnation',
  'duplicateNodeId',
  'olderIncarnation',
  'uidCollision',
  'addressInUse',
  'clusterFull',
  'incompatibleConfiguration',
  'shuttingDown',
  'notTheOwner',
)
names<MemberStatus>('joining', 'weaklyUp', 'up', 'leaving', 'exiting', 'down', 'removed')
names<QuarantineCause>('operator', 'removedAfterDown', 'reliableDeliveryFailed', 'deathWatch')
names<RemovalCause>('none', 'left', 'downed')
names<RowStatus>('unreachable', 'reachable', 'stalled')
names<TerminationCause>('left', 'downed', 'ended', 'failed')
names<TerminationReason>('quarantined', 'left', 'downed', 'joinTimeout', 'joinRefused')
names<AggregationPolicy>('quorum', 'any')
names<SkeinErrorCode>(
  'ERR_SKEIN_INVALID_OPTION',
  'ERR_SKEIN_DETECTION_INFEASIBLE',
  'ERR_SKEIN_ADDON_LOAD',
  'ERR_SKEIN_BIND',
  'ERR_SKEIN_BOOTSTRAP_TIMEOUT',
  'ERR_SKEIN_JOIN_TIMEOUT',
  'ERR_SKEIN_JOIN_REFUSED',
  'ERR_SKEIN_DUPLICATE_NODE_ID',
  'ERR_SKEIN_IDENTITY',
  'ERR_SKEIN_STORAGE',
  'ERR_SKEIN_FENCED',
  'ERR_SKEIN_SESSION_ENDED',
  'ERR_SKEIN_FRAME_TOO_LARGE',
  'ERR_SKEIN_OUTBOX_FULL',
  'ERR_SKEIN_UNREACHABLE',
  'ERR_SKEIN_QUARANTINED',
  'ERR_SKEIN_TIMEOUT',
  'ERR_SKEIN_NO_HANDLER',
  'ERR_SKEIN_BUSY',
  'ERR_SKEIN_REMOTE_ERROR',
  'ERR_SKEIN_STREAM_RESET',
  'ERR_SKEIN_NOT_MEMBER',
  'ERR_SKEIN_BROADCASTS_FULL',
  'ERR_SKEIN_LEAVE_TIMEOUT',
  'ERR_SKEIN_LEASE_DAMAGED',
  'ERR_SKEIN_TRACE',
  'ERR_SKEIN_EVENTS_OVERFLOW',
  'ERR_SKEIN_CAPACITY',
  'ERR_SKEIN_CONTROL',
  'ERR_SKEIN_MANAGEMENT',
  'ERR_SKEIN_DISCOVERY',
  'ERR_SKEIN_CLOSED',
  'ERR_SKEIN_ABORTED',
)
names<DeadLetterReason>(
  'unreachable',
  'quarantined',
  'refused',
  'closed',
  'replaced',
  'left',
  'peerReset',
  'noHandler',
  'outboxFull',
  'unhandled',
  'expired',
)
names<RoutingStrategyName>('roundRobin', 'leastInFlight', 'rendezvous', 'powerOfTwoChoices')
names<OptionOrigin>('given', 'default', 'derived')
names<SessionLoss>(
  'quarantined',
  'refused',
  'closed',
  'replaced',
  'left',
  'outboxFull',
  'unhandled',
  'expired',
)
names<BadInputReason>(
  'quarantined',
  'frameTooLarge',
  'frameTooShort',
  'badCrc',
  'badMagic',
  'badHello',
  'unknownKind',
  'unexpectedFrame',
  'truncatedFrame',
  'handshakeTimeout',
  'clusterMismatch',
  'versionUnsupported',
  'sameUid',
  'tooManyConnections',
  'unauthenticated',
)
names<DataLane>('ordinary', 'large')
names<RefusalReason>(
  'quarantined',
  'malformed',
  'shuttingDown',
  'clusterMismatch',
  'versionUnsupported',
  'sameUid',
  'unauthenticated',
  'superseded',
  'busy',
)
names<SendResult>('outboxFull', 'sent', 'noLink')
names<TransportKind>('native', 'net', 'memory')
names<DiscoveryFailure>('refused', 'malformed', 'unavailable', 'tooMuch')
