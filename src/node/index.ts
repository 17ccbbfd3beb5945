/**
 * The public surface of skein.
 * @module skein
 */
import '../base/platform/node-version.js'

export type { Address, Uid, UniqueAddress } from '../base/address.js'
export {
  isSkeinError,
  type RemoteCause,
  SkeinError,
  type SkeinErrorCode,
  type SkeinErrorOf,
} from '../base/errors.js'
export { InvalidOptionError } from '../base/options/invalid-option.js'
export type {
  AddressInput,
  AddressListInput,
  AddressOption,
  Logger,
  OptionOrigin,
  SecretOption,
} from '../base/options/types.js'
export type { DeathWatchHandle, Termination, WatchOptions } from '../cluster/death-watches.js'
export { DetectionInfeasibleError } from '../cluster/detection/infeasible.js'
export type {
  AuthorityFacts,
  AuthorityWait,
  MissingNode,
  PendingWait,
} from '../cluster/diagnostics/authority-facts.js'
export type { CallCounts, CallReport } from '../cluster/diagnostics/call-report.js'
export type { ClusterExplanation, Explained } from '../cluster/diagnostics/explanation.js'
export type { Health } from '../cluster/diagnostics/health.js'
export type { LaneFacts } from '../cluster/diagnostics/lane-facts.js'
export type {
  LockOwnership,
  Ownership,
  OwnershipOptions,
  UnitOwnership,
} from '../cluster/diagnostics/ownership.js'
export type { BadDisk, WorkWait, WorkWaitReason, WorkWaits } from '../cluster/diagnostics/work-waits.js'
export type {
  Closed,
  DiagnosticsMessage,
  EventOf,
  ShellEvent,
  ShellEventType,
  StreamItem,
} from '../cluster/events/events.js'
export type { JoinTrace, LeaveTrace } from '../cluster/events/tracing.js'
export type { Arbiter } from '../cluster/lease/arbiter.js'
export { type FileLeaseOptions, fileLease } from '../cluster/lease/file-lease.js'
export type { Lease, LeaseReply } from '../cluster/lease/lease.js'
export { type MemoryLeaseOptions, memoryLease } from '../cluster/lease/memory-lease.js'
export type { ExitTask } from '../cluster/membership.js'
export type { NodeReference } from '../cluster/messaging/member-lookup.js'
export type { OptionDescription } from '../cluster/options/describe.js'
export {
  type LeasedStrategy,
  type LeaseMajorityOptions,
  leaseMajority,
} from '../cluster/options/lease-majority.js'
export type {
  EventsOptions,
  LeaveOptions,
  SendToAllOptions,
  ShutdownOptions,
} from '../cluster/options/method-options.js'
export {
  downAll,
  keepMajority,
  keepOldest,
  keepReferee,
  manual,
  staticQuorum,
  unsafeAutoDown,
} from '../cluster/options/strategies.js'
export type { WaitOptions } from '../cluster/waits.js'
export type { BootstrapOptions } from '../discovery/bootstrap/options.js'
export { indirectVerdict } from '../membership/downing/strategies/indirectly-connected.js'
export type { KeepMajorityOptions } from '../membership/downing/strategies/keep-majority.js'
export type { KeepOldestOptions } from '../membership/downing/strategies/keep-oldest.js'
export type { KeepRefereeOptions } from '../membership/downing/strategies/keep-referee.js'
export type { DowningOptions } from '../membership/downing/strategies/options.js'
export type { StaticQuorumOptions } from '../membership/downing/strategies/static-quorum.js'
export type { UnsafeAutoDownOptions } from '../membership/downing/strategies/unsafe-auto-down.js'
export type { DataCenter } from '../membership/model/data-centers.js'
export type {
  DowningStrategy,
  LeaseTerms,
  Observation,
  ObservedAccusation,
  ObservedMember,
  Verdict,
} from '../membership/model/downing-strategy.js'
export type {
  Blocker,
  ClusterEvent,
  ClusterState,
  DowningDecision,
  DowningEvidence,
  DownReason,
  DropReason,
  JoinRefusal,
  Member,
  MemberStatus,
  QuarantineCause,
  QuarantinedNode,
  RemovalCause,
  RowStatus,
  TerminationCause,
  TerminationReason,
} from '../membership/model/model.js'
export type { AggregationPolicy } from '../membership/model/settings.js'
export { type Zone, zonesOf } from '../membership/model/zones.js'
export type {
  Answer,
  Answers,
  RequestAllOptions,
  Silence,
  SilenceReason,
} from '../messaging/broadcast/answers.js'
export { json, type Payload, text } from '../messaging/bytes.js'
export {
  type TypedHandler,
  type TypedMessaging,
  type TypedStreamHandler,
  withCodec,
} from '../messaging/codec-messaging.js'
export { type Codec, CodecError } from '../messaging/codecs/codec.js'
export type { DeclaredErrorOf, DeclaredErrors } from '../messaging/codecs/declared-errors.js'
export { type FlatbuffersCodecOptions, flatbuffersCodec } from '../messaging/codecs/flatbuffers.js'
export { type JsonCodecOptions, jsonCodec } from '../messaging/codecs/json.js'
export {
  type MessageHandler,
  type MessageOptions,
  type MessageType,
  message,
  type StreamType,
  type StreamTypeOptions,
} from '../messaging/codecs/message-type.js'
export type { Shape, StandardSchema } from '../messaging/codecs/shape.js'
export type { StreamKind } from '../messaging/codecs/stream-kind.js'
export type {
  MessageStreamHandler,
  ServerStreamHandler,
  StreamSource,
  TypedStream,
} from '../messaging/codecs/typed-stream.js'
export type { Call, Interceptor } from '../messaging/dispatch/interceptors.js'
export type { MessagingEvent } from '../messaging/endpoint.js'
export type { HandleOptions, RetryOptions } from '../messaging/flow/handle-options.js'
export type { MessageHeaders } from '../messaging/headers.js'
export type { RouterTarget, TransportRouterOptions } from '../messaging/instances/targets.js'
export { InvalidMessageError, type MessageIssue } from '../messaging/invalid-message.js'
export type {
  MessageTransport,
  MessageTransportEvent,
  MessageTransportEventOf,
  PeerAddress,
} from '../messaging/message-transport.js'
export type {
  BorrowedBytes,
  ByteContext,
  ByteHandler,
  ByteMessaging,
  BytePeer,
  ByteStreamHandler,
  DeadLetter,
  DeadLetterReason,
  Handler,
  HandlerContext,
  MessageContext,
  MessageStream,
  Messaging,
  ParentContext,
  Peer,
  RequestOptions,
  Sender,
  SendOptions,
  SessionPlace,
  StreamHandler,
  StreamOptions,
} from '../messaging/messaging.js'
export { copyBytes } from '../messaging/messaging.js'
export type { MessagingOptions } from '../messaging/options.js'
export type { LaneRecovered, LaneStalled } from '../messaging/peers/stalled-lanes.js'
export type { ListenOptions, Registration } from '../messaging/registration.js'
export type { RequestTrace } from '../messaging/requests/request-tracing.js'
export type { AvoidReason } from '../messaging/routing/avoidances.js'
export type { AvoidedMember } from '../messaging/routing/pools.js'
export type { Router, RouterCounters } from '../messaging/routing/router.js'
export type {
  RoleRouterOptions,
  RouterOptions,
  RouterRequestOptions,
  RouterSendOptions,
  RouterStreamOptions,
} from '../messaging/routing/router-options.js'
export type { RoutingStrategyName } from '../messaging/routing/strategy.js'
export type { TransportClosed, TransportShutdownOptions } from '../messaging/shutdown/transport-shutdown.js'
export type { ClientEvent, ClusterClient } from '../operate/client/client.js'
export { type ControlOptions, type ControlSocket, serveControl } from '../operate/control-socket/server.js'
export type { ManagementOptions } from '../operate/management/options.js'
export type { Directory, DirectoryRecord, JsonValue } from '../services/directory/directory.js'
export type { Election, ElectionOptions, Lock, LockOptions, Tenure } from '../services/locks/lock.js'
export type { SessionOptions } from '../services/sessions/options.js'
export type { SessionLoss } from '../services/sessions/outgoing-io.js'
export type { Undelivered } from '../services/sessions/ports.js'
export type { ResumeAfter } from '../services/sessions/receiver.js'
export type { Session } from '../services/sessions/session.js'
export type { SessionTarget } from '../services/sessions/sessions.js'
export type { Offer, RegisterOptions, ServiceRegistry } from '../services/topics/registry.js'
export type { TopicContext, TopicHandler } from '../services/topics/subscribers.js'
export type {
  PublishOptions,
  SubscribeOptions,
  Topic,
  TopicMessages,
  TopicMessagesOptions,
  TypedTopic,
} from '../services/topics/topic.js'
export type { Unit, UnitRequestOptions, UnitSendOptions } from '../services/units/delivery/unit.js'
export { dispatch, type MessageCase, on } from '../services/units/dispatch.js'
export type { HostedUnit, HostOptions, StandByOptions } from '../services/units/host.js'
export type { Save, SaveReceipt } from '../services/units/save.js'
export type { Entity, EntityContext, EntityFactory } from '../services/units/sharding/entity.js'
export type { EntityInfo, EntityList } from '../services/units/sharding/entity-list.js'
export type { ShardedOptions } from '../services/units/sharding/ports.js'
export type { ShardedProxy, ShardedProxyOptions } from '../services/units/sharding/proxy.js'
export type { EntityPeer, Sharded } from '../services/units/sharding/sharded.js'
export type {
  Singleton,
  SingletonDefinition,
  SingletonFactory,
  SingletonHandle,
  SingletonHandler,
  SingletonOptions,
} from '../services/units/singleton.js'
export type {
  AlarmTime,
  ClockedEntityContext,
  StatefulEntityContext,
  StatefulHostOptions,
  StatefulShardedOptions,
  StatefulSingletonOptions,
  StateOptions,
} from '../services/units/state/options.js'
export type { DeepReadonly } from '../services/units/state/read-only.js'
export type { UnitAnswer, UnitContext } from '../services/units/unit.js'
export type { DetectionSetting, DetectionTargets } from '../transport/detectors/quality/configurator.js'
export type {
  CertificateOptions,
  DataLane,
  DialOptions,
  HeartbeatOptions,
  LaneCarrier,
  LaneStatus,
  PeerStatus,
  PemOrDer,
  SendResult,
  StallCause,
  TlsOptions,
  WhyNotUnix,
} from '../transport/transport.js'
export { type ConnectOptions, connectCluster } from './client/connect-cluster.js'
export {
  type CreateTransportOptions,
  createTransport,
} from './create-transport.js'
export { describeOptions } from './describe-join-options.js'
export { type JoinOptions, joinCluster } from './join-cluster.js'
export { optionsFromEnv } from './settings/from-env.js'
export type { Cluster, UnitCalls } from './skein-node.js'
