/** The names in the declarations of 0.1.0. Never remove an entry. */

export type Names = Readonly<Record<string, readonly string[]>>

function table(rows: Readonly<Record<string, string>>): Names {
  return Object.fromEntries(Object.entries(rows).map(([key, words]) => [key, words.match(/\S+/g) ?? []]))
}

/** By the path that they are imported from. */
export const EXPORTS = table({
  skein: `
    AccuracySeen Accusation Address AddressOption AdmissionFacts AggregationPolicy Awaited BadInputReason
    BadLinkFacts BeatEvent BeatListener Blocker BootstrapOptions BorrowedBytes Closed Cluster ClusterEvent
    ClusterExplanation ClusterState Codec CodecError ControlOptions ControlSocket ConvergenceFacts DataLane
    DeadLetter DeadLetterReason DeathWatchHandle DetectionInfeasibleError DetectionReport DetectionSetting
    DetectionTargets DiagnosticsMessage DialOptions Directory DirectoryRecord DownReason DowningDecision
    DowningEvidence DowningFacts DowningOptions DowningStrategy DropReason Entity EntityContext
    EntityFactory EntityPeer EventOf EventsOptions ExitTask Explained FileLeaseOptions
    FlatbuffersCodecOptions Handler HeartbeatOptions HostOptions HostedUnit InvalidOptionError JoinOptions
    JoinRefusal JoinTrace JsonCodecOptions JsonValue KeepMajorityOptions KeepOldestOptions
    KeepRefereeOptions LeaderFacts Lease LeaseMajorityOptions LeaseReply LeaseTerms LeasedStrategy
    LeaveOptions LeaveTrace Logger ManagementOptions Member MemberFacts MemberStatus MemoryLeaseOptions
    MessageContext MessageStream MessageTransport MessageTransportEvent MessageTransportEventOf
    MessageTransportOptions Messaging MessagingEvent MessagingOptions NodeReference Observation
    ObservedAccusation ObservedMember Offer OptionDescription OptionOrigin Peer PeerAddress PeerQuality
    PeerStatus PhaseFacts PublishOptions QuarantineCause QuarantineFacts QuarantinedNode RefusalReason
    RegisterOptions RemovalCause RequestOptions RequestTrace ResumeAfter Router RouterCounters
    RouterOptions RouterRequestOptions RouterSendOptions RoutingStrategyName RowStatus SendOptions
    SendResult SendToAllOptions Sender ServiceRegistry Session SessionLoss SessionOptions SessionPlace
    SessionTarget ShadowQuality Sharded ShardedOptions ShellEvent ShellEventType Singleton SingletonFactory
    SingletonHandle SkeinError SkeinErrorCode StandByOptions StaticQuorumOptions StreamHandler StreamItem
    StreamOptions SubscribeOptions Termination TerminationCause TerminationReason TlsOptions Topic
    TopicHandler Transport TransportCounters TransportEvent TransportFactory TransportKind TransportOptions
    Troubles TypedHandler TypedMessaging TypedStream TypedStreamHandler Uid Undelivered UniqueAddress Unit
    UnitContext UnitRequestOptions UnitSendOptions UnsafeAutoDownOptions Verdict WatchOptions WhatIf
    copyBytes createTransport describeOptions downAll fileLease flatbuffersCodec indirectVerdict
    isSkeinError joinCluster jsonCodec keepMajority keepOldest keepReferee leaseMajority manual memoryLease
    serveControl staticQuorum unsafeAutoDown withCodec`,
  'skein/management': `
    MANAGEMENT_PORT ManagementExtras ManagementOptions ManagementServer MetricsRegistry openManagement
    serveManagement`,
  'skein/discovery': `
    AggregateDiscoveryOptions ContactPoint Discovery DiscoveryError DiscoveryFailure DnsDiscoveryOptions
    Endpoint FileDiscoveryOptions KubernetesDiscoveryOptions aggregateDiscovery dnsDiscovery fileDiscovery
    kubernetesDiscovery staticDiscovery`,
  'skein/snapshots': `
    DiskSnapshotsOptions ObjectSnapshotsOptions ObjectStore RedisClient RedisSnapshotsOptions Snapshot
    SnapshotClaim SnapshotOwner SnapshotStore SnapshotStoreOptions StorageFault StoredObject diskSnapshots
    objectSnapshots redisSnapshots`,
  'skein/testing': 'End LatencyRange TestNetwork WayOptions memoryNetwork',
  'skein/prometheus': 'CollectOptions Collected collectCluster',
  'skein/otel': 'MeterOptions Metered TraceOptions Traced meterCluster traceClusters',
})

/** By the type that has them. */
export const OPTIONS = table({
  AggregateDiscoveryOptions: 'keepMs',
  BootstrapOptions: `
    discovery requiredContactPoints contactAllPoints newClusterEnabled stableMarginMs probeIntervalMs
    probeTimeoutMs lookupIntervalMs timeoutMs`,
  CollectOptions: 'registry',
  ControlOptions: 'path',
  DetectionTargets: 'detectWithinMs mistakesPerNodeDay bytesPerSecond',
  DialOptions: 'connectTimeoutMs backoffMinMs backoffMaxMs backoffWatchedMaxMs confirmGoneMs',
  DiskSnapshotsOptions: 'onFault onConflict',
  DnsDiscoveryOptions: 'name type port servers timeoutMs',
  DowningOptions: 'stableAfterMs downAllWhenUnstableMs downRemovalMarginMs',
  EventsOptions: 'bufferMax',
  FileDiscoveryOptions: 'intervalMs',
  FileLeaseOptions: 'ttlMs',
  FlatbuffersCodecOptions: 'name encode decode verify identifier borrows initialBytes',
  HeartbeatOptions: `
    intervalMs echoEvery phiThreshold acceptablePauseMs minStdDeviationMs windowSize stalledAfterMs without`,
  HostOptions: 'create snapshot restore run handle stop intervalMs standBy',
  JoinOptions: `
    management bootstrap dataDir snapshots name listen advertise nodeId seeds roles appVersion metadata
    minMembers minMembersByRole compatibility compatibilityCheck downing transport heartbeat detection dial
    secret nodeSecret tls messaging aggregation observersMax maxLoopStallMs seedNodeTimeoutMs joinTimeoutMs
    weaklyUpAfterMs fenceAfterMs rollCallTimeoutMs signal logger`,
  JsonCodecOptions: 'validate',
  KeepMajorityOptions: 'role stableAfterMs downAllWhenUnstableMs downRemovalMarginMs',
  KeepOldestOptions: 'downIfAlone role stableAfterMs downAllWhenUnstableMs downRemovalMarginMs',
  KeepRefereeOptions: `
    address downAllIfLessThanNodes stableAfterMs downAllWhenUnstableMs downRemovalMarginMs`,
  KubernetesDiscoveryOptions: 'service namespace portName server accountFolder',
  LatencyRange: 'minMs maxMs',
  LeaseMajorityOptions: `
    lease role acquireDelayMs releaseAfterMs stableAfterMs downAllWhenUnstableMs downRemovalMarginMs`,
  LeaveOptions: 'timeoutMs',
  ManagementExtras: 'contact bootstrap join dashboard',
  ManagementOptions: 'listen token host dashboard registry logger',
  MemoryLeaseOptions: 'ttlMs',
  MessageTransportOptions: `
    listen advertise name nodeId transport heartbeat dial secret tls messaging logger`,
  MessagingOptions: `
    handlers largeMessageBytes messageBytesMax outboxBytesMax largeOutboxBytesMax outboxMessagesMax
    highWaterBytes lowWaterBytes requestTimeoutMs unreachableTimeoutMs laneIdleMs lanesMax debugPoison`,
  MeterOptions: 'meterProvider',
  ObjectSnapshotsOptions: 'prefix onConflict',
  PublishOptions: 'onePerGroup',
  RedisSnapshotsOptions: 'prefix onConflict',
  RegisterOptions: 'metadata',
  RequestOptions: 'timeoutMs signal lane',
  RouterOptions: 'strategy includeSelf attemptsMax retryRatio retryPerSecondMin setAsideMs',
  RouterRequestOptions: 'key idempotent attemptTimeoutMs timeoutMs signal lane',
  RouterSendOptions: 'key lane',
  SendOptions: 'lane',
  SendToAllOptions: 'role includeSelf',
  SessionOptions: `
    reliable durable onNewIncarnation bytesMax messagesMax ageMsMax overflow onUndelivered`,
  ShardedOptions: 'factory shards remember intervalMs',
  SnapshotStoreOptions: 'onConflict',
  StandByOptions: 'afterMs handBack',
  StaticQuorumOptions: 'quorumSize role stableAfterMs downAllWhenUnstableMs downRemovalMarginMs',
  StreamOptions: 'signal',
  SubscribeOptions: 'group',
  TlsOptions: 'cert key ca',
  TraceOptions: 'tracerProvider',
  UnitRequestOptions: 'signal timeoutMs idempotent',
  UnitSendOptions: 'timeoutMs idempotent',
  UnsafeAutoDownOptions: 'afterMs',
  WatchOptions: 'failAfterMs',
  WayOptions: 'oneWay',
})

/** Methods and properties of the objects that the API returns. */
export const MEMBERS = table({
  Cluster: `
    directory knownNodes session resumeSessions registry topic unit host singleton sharded snapshots self
    state explain troubles detection whatIf closed events on once off down leave quarantine watch
    setMetadata broadcast prepareShutdown beforeExit close sendToAll router setTls peers queuedBytes
    recordBeats counters send request stream peer handle handleStream`,
  MessageTransport: `
    kind uid nodeId address on off quarantine peers counters setTls close send request stream peer handle
    handleStream`,
  Peer: 'send request stream writableNeedDrain drain',
  MessageStream: 'sent cancel',
  TypedMessaging: 'send request stream handle handleStream',
  TypedStream: 'sent cancel',
  Router: 'role send request members counters close',
  Session: 'id to waiting send sequence writableNeedDrain drain flushed stored close',
  Topic: 'name publish subscribe members',
  ServiceRegistry: 'register find subscribe router',
  Directory: 'get list put remove onChange',
  Unit: 'name request send',
  HostedUnit: 'name isRunning save close',
  SingletonHandle: 'name isRunning close',
  Sharded: 'name entity shardsHere close',
  UnitContext: 'name fence signal ready save',
  DeathWatchHandle: 'terminated unwatch',
  SnapshotStore: 'claim history close',
  SnapshotClaim: 'fence snapshot save discard',
  ManagementServer: 'url port host counters close',
  ControlSocket: 'path close',
  TestNetwork: `
    reset pause resume crash blockLoop unblockLoop isPaused cut partition flap clog loss reorder duplicate
    limit setLatency heal healAll transport`,
})

/** With the fields that they always have. */
export const CLUSTER_EVENTS = table({
  memberJoined: 'member',
  memberWeaklyUp: 'member',
  memberUp: 'member',
  memberLeft: 'member',
  memberExited: 'member',
  memberDowned: 'member reason',
  memberRemoved: 'member cause',
  unreachable: 'members',
  reachable: 'members',
  stalled: 'members',
  recovered: 'members',
  linkDegraded: 'observer subject',
  linkRestored: 'observer subject',
  leaderChanged: 'leader',
  roleLeaderChanged: 'role leader',
  metadataChanged: 'member',
  broadcast: 'from name bytes',
  broadcastsMissed: 'from count',
  shutdownPreparing: '',
  shutdownReady: '',
  convergenceReached: '',
  convergenceBlocked: 'by',
  downingDecision: 'strategy decision down evidence',
  downingWarning: 'strategy warning',
  quarantined: 'node',
  terminated: 'node cause',
  thisNodeQuarantined: 'by reason',
  joinRejected: 'node reason',
  selfPaused: 'gapMs',
  selfFenced: 'gapMs',
  selfConfirmed: '',
  configurationDiffers: 'by here there',
  messageDropped: 'from reason',
  listening: 'self transport',
  managementListening: 'url host',
  bootstrapWaiting: 'waitsFor why',
  bootstrapDecided: 'decision seeds',
  transportFallback: 'from to reason',
  gated: 'address reason attempts retryInMs',
  refused: 'address by reason',
  connectionRejected: 'remote reason',
  deadLetter: 'reason peer topic bytes count maybeDelivered',
  handlerFailed: 'topic from error',
  laneRejected: 'peer lane reason',
  detectionInfeasible: 'targets nearest detectsWithinMs',
  detectionFeasible: 'targets',
  impostorRefused: 'node by',
  storageFault: 'path fault setAside',
  snapshotConflict: 'unit kept other',
  unitStarted: 'unit fence',
  unitStopped: 'unit reason',
  unitFailed: 'unit error',
  closed: 'reason detail',
})

/** The events of `createTransport`, with their required fields. */
export const TRANSPORT_EVENTS = table({
  deadLetter: 'reason peer topic bytes count maybeDelivered',
  handlerFailed: 'topic from error',
  laneRejected: 'peer lane reason',
  linkUp: 'peer session',
  linkDown: 'uid session reason',
  gated: 'address reason attempts retryInMs',
  refused: 'address by reason',
  suspicion: 'uid suspected cause phi silentMs',
  stalled: 'uid stalled loopAgeMs',
  identityChanged: 'address expected actual',
  probed: 'uid outcome',
  quarantinedBy: 'uid address reason',
  paused: 'gapMs',
  beat: 'uid session sequence sentMs arrivedMs',
  badInput: 'remote reason',
})
