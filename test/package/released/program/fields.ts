/** The fields that a user reads. More may come; none may go, or change its type. */
import type {
  AccuracySeen,
  Accusation,
  Address,
  AdmissionFacts,
  Awaited,
  BadLinkFacts,
  Blocker,
  Closed,
  ClusterExplanation,
  ClusterState,
  ConvergenceFacts,
  DataLane,
  DeadLetter,
  DeadLetterReason,
  DetectionReport,
  DetectionSetting,
  DetectionTargets,
  DiagnosticsMessage,
  DialOptions,
  DirectoryRecord,
  DowningDecision,
  DowningFacts,
  Explained,
  HeartbeatOptions,
  JoinTrace,
  JsonValue,
  LeaderFacts,
  LeaseTerms,
  LeaveTrace,
  Member,
  MemberFacts,
  MemberStatus,
  MessageContext,
  Observation,
  ObservedAccusation,
  ObservedMember,
  Offer,
  OptionDescription,
  OptionOrigin,
  PeerQuality,
  PeerStatus,
  PhaseFacts,
  QuarantineCause,
  QuarantinedNode,
  QuarantineFacts,
  RequestTrace,
  RouterCounters,
  RowStatus,
  Sender,
  SessionLoss,
  SessionPlace,
  ShadowQuality,
  ShellEvent,
  Termination,
  TerminationCause,
  TlsOptions,
  TransportOptions,
  Troubles,
  Uid,
  Undelivered,
  UniqueAddress,
  Verdict,
  WhatIf,
} from 'skein'
import type { ContactPoint } from 'skein/discovery'
import type { Snapshot, SnapshotOwner, StorageFault, StoredObject } from 'skein/snapshots'

/** Also an optional field must still be there, which `extends` alone does not ask. */
function reads<_Given extends Read & Record<Exclude<keyof Read, keyof _Given>, never>, Read>(): void {}

reads<Address, { host: string; port: number }>()
reads<UniqueAddress, { uid: string; nodeId: string; address: Address }>()
reads<
  Member,
  UniqueAddress & {
    roles: readonly string[]
    appVersion: string
    status: MemberStatus
    upNumber: number
    metadata: Readonly<Record<string, string>>
    metadataVersion: number
    reachability: RowStatus
  }
>()
reads<Blocker, UniqueAddress & { reason: string }>()
reads<QuarantinedNode, UniqueAddress & { reason: QuarantineCause }>()
reads<
  ClusterState,
  {
    cluster: string
    self: Member
    members: readonly Member[]
    unreachable: readonly Member[]
    stalled: readonly Member[]
    leader: Member | undefined
    roleLeaders: Readonly<Record<string, Member>>
    formed: boolean
    shutdown: string
    fenced: boolean
    converged: boolean
    blockers: readonly Blocker[]
    quarantined: readonly QuarantinedNode[]
  }
>()
reads<Closed, { reason: string; detail: string }>()
reads<Termination, { node: UniqueAddress; cause: TerminationCause }>()
reads<Troubles, { blockedForMs: number; unreachableForMs: number; stalledForMs: number }>()
reads<OptionDescription, { value: unknown; origin: OptionOrigin }>()
reads<DiagnosticsMessage, { cluster: string; nodeId: string; uid: string; event: ShellEvent }>()
reads<JoinTrace, { cluster: string; nodeId: string; uid: string; error?: unknown }>()
reads<LeaveTrace, JoinTrace & { member: Member }>()
reads<
  RequestTrace,
  { from: Sender; to: Sender; topic: string; result?: Uint8Array | undefined; error?: unknown }
>()
reads<
  AccuracySeen,
  {
    observedMs: number
    mistakes: number
    mistakesPerDay: number
    mistakesUpper95: number
    tmMeanMs: number
    pA: number
  }
>()
reads<
  PeerQuality,
  AccuracySeen & {
    uid: string
    address: Address
    tdMaxMs: number
    latenessMeanMs: number
    latenessDeviationMs: number
  }
>()
reads<ShadowQuality, AccuracySeen & { factor: number; silenceMs: number }>()
reads<DetectionTargets, { detectWithinMs: number; mistakesPerNodeDay: number; bytesPerSecond: number }>()
reads<
  DetectionSetting,
  {
    intervalMs: number
    silenceMs: number
    observers: number
    expected: {
      detectWithinMs: number
      mistakesPerNodeDay: number
      bytesPerSecond: number
      mistakenShare: number
    }
  }
>()
reads<
  DetectionReport,
  {
    why: string
    asked?: DetectionTargets | undefined
    set: {
      intervalMs: number
      silenceMs: number
      observersMax: number
      basis: string
      expected?:
        | {
            detectWithinMs: number
            mistakesPerNodeDay: number
            bytesPerSecond: number
            mistakenShare: number
          }
        | undefined
    }
    nearest?:
      | {
          detectWithinMs?: number | undefined
          mistakesPerNodeDay?: number | undefined
          bytesPerSecond?: number | undefined
        }
      | undefined
    members: AccuracySeen
    links: {
      observedMs: number
      mistakes: number
      mistakesPerDay: number
      mistakesUpper95: number
      tmMeanMs: number
      pA: number
      tdMaxMs: number
    }
    bytesPerSecond: number
    peers: readonly PeerQuality[]
    shadows: readonly ShadowQuality[]
  }
>()
reads<Accusation, { observer: string; status: string; quarantine: string }>()
reads<AdmissionFacts, UniqueAddress & { heldBy: readonly string[]; forMs: number }>()
reads<BadLinkFacts, { observer: string; subject: string; forMs: number }>()
reads<
  ConvergenceFacts,
  { converged: boolean; blockedForMs: number | undefined; blockers: readonly Blocker[] }
>()
reads<
  DowningFacts,
  {
    strategy: string
    stableAfterMs: number
    undecided: readonly string[]
    decidesInMs: number | undefined
    downsAllInMs: number | undefined
    awaitsLease: boolean
    responsible: string | undefined
  }
>()
reads<LeaderFacts, { leader: string | undefined; skipped: readonly { uid: string; reason: string }[] }>()
reads<
  MemberFacts,
  Member & {
    statusForMs: number
    reachabilityForMs: number
    observers: readonly string[]
    accusers: readonly Accusation[]
    rollCall: string
    confirmed: boolean
    seenHere: string | undefined
    waitsFor: Awaited | undefined
  }
>()
reads<
  PhaseFacts,
  {
    formed: boolean
    minMembers: number
    minMembersByRole: Readonly<Record<string, number>>
    shutdown: string
    fenced: boolean
  }
>()
reads<QuarantineFacts, QuarantinedNode & { returnedAs: string | undefined }>()
reads<
  Observation,
  {
    self: string
    members: readonly ObservedMember[]
    accusations: readonly ObservedAccusation[]
    seenBy: ReadonlySet<string>
  }
>()
reads<ObservedAccusation, { observer: string; subject: string }>()
reads<
  ObservedMember,
  UniqueAddress & { status: MemberStatus; roles: readonly string[]; upNumber: number; reachable: boolean }
>()
reads<LeaseTerms, { acquireDelayMs: number; releaseAfterMs: number }>()
reads<
  Verdict,
  {
    decision: DowningDecision
    evidence: Readonly<Record<string, string | number | boolean | readonly string[]>>
    lease?: LeaseTerms | undefined
  }
>()
reads<
  WhatIf,
  Verdict & {
    strategy: string
    settings: Readonly<Record<string, string | number | boolean>>
    down: readonly ObservedMember[]
  }
>()
reads<DirectoryRecord, { key: string; value: JsonValue | undefined; version: number; author: string }>()
reads<Sender, { uid: string; nodeId: string; address: Address }>()
reads<SessionPlace, { id: string; sequence: number }>()
reads<
  MessageContext,
  { from: Sender; topic: string; lane: DataLane; signal: AbortSignal; session?: SessionPlace | undefined }
>()
reads<
  DeadLetter,
  {
    type: 'deadLetter'
    reason: DeadLetterReason
    peer: Sender
    topic: string
    bytes: number
    count: number
    maybeDelivered: boolean
  }
>()
reads<
  Undelivered,
  { sequence: number; topic: string; bytes: Uint8Array; reason: SessionLoss; maybeDelivered: boolean }
>()
reads<
  RouterCounters,
  { requests: number; sends: number; retries: number; retriesOverBudget: number; withoutMember: number }
>()
reads<Offer, { member: Member; metadata: Readonly<Record<string, string>> }>()
reads<
  PeerStatus,
  {
    uid: string
    address: Address
    linked: boolean
    watched: boolean
    phi: number
    silentMs: number
    loopAgeMs: number
    rttMs: number
    outboxBytes: number
    detection: {
      observedMs: number
      beats: number
      mistakes: number
      mistakenMs: number
      suspectAfterMs: number
      latenessMeanMs: number
      latenessDeviationMs: number
      shadows: readonly { factor: number; mistakes: number; mistakenMs: number }[]
    }
  }
>()
reads<
  TransportOptions,
  {
    identity: { cluster: string; nodeId: string; uid: string }
    listen: Address
    advertise?: Address | undefined
    heartbeat: HeartbeatOptions
    dial: DialOptions
    secrets?: readonly Uint8Array[] | undefined
    tls?: TlsOptions | undefined
  }
>()
reads<StorageFault, { path: string; fault: string; setAside: string | undefined }>()
reads<
  Snapshot,
  { unit: string; fence: number; version: number; owner: SnapshotOwner; savedAtMs: number; bytes: Uint8Array }
>()
reads<SnapshotOwner, { nodeId: string; uid: string }>()
reads<StoredObject, { bytes: Uint8Array; etag: string }>()
reads<ContactPoint, { host: string; port?: number | undefined }>()
reads<
  ClusterExplanation,
  {
    cluster: string
    self: string
    phase: Explained<PhaseFacts>
    convergence: Explained<ConvergenceFacts>
    leadership: Explained<LeaderFacts>
    downing: Explained<DowningFacts>
    detection: DetectionReport
    members: readonly Explained<MemberFacts>[]
    badLinks: readonly Explained<BadLinkFacts>[]
    admissions: readonly Explained<AdmissionFacts>[]
    quarantined: readonly Explained<QuarantineFacts>[]
  }
>()
reads<Explained<Troubles>, Troubles & { why: string }>()
reads<Uid, string>()
