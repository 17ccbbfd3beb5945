/** A listener for each event, with the fields that it reads. */
import type {
  Address,
  BadInputReason,
  Blocker,
  Cluster,
  DataLane,
  DeadLetter,
  DetectionTargets,
  DowningDecision,
  DownReason,
  DropReason,
  JoinRefusal,
  Member,
  MessageTransport,
  MessageTransportEvent,
  QuarantineCause,
  QuarantinedNode,
  RefusalReason,
  RemovalCause,
  Sender,
  ShellEventType,
  TerminationCause,
  TransportKind,
  UniqueAddress,
} from 'skein'

/** Prints what came, and with which fields: types alone do not say that they are there. */
export function ofCluster<Fields>(event: Fields & { type: ShellEventType }): void {
  console.log('cluster', event.type, ...Object.keys(event))
}

function ofTransport<Fields>(event: Fields & { type: MessageTransportEvent['type'] }): void {
  console.log('transport', event.type, ...Object.keys(event))
}

export function listen(cluster: Cluster): void {
  listenToMembership(cluster)
  listenToNode(cluster)
}

function listenToMembership(cluster: Cluster): void {
  cluster.on('memberJoined', (event) => ofCluster<{ member: Member }>(event))
  cluster.on('memberWeaklyUp', (event) => ofCluster<{ member: Member }>(event))
  cluster.on('memberUp', (event) => ofCluster<{ member: Member }>(event))
  cluster.on('memberLeft', (event) => ofCluster<{ member: Member }>(event))
  cluster.on('memberExited', (event) => ofCluster<{ member: Member }>(event))
  cluster.on('memberDowned', (event) => ofCluster<{ member: Member; reason: DownReason }>(event))
  cluster.on('memberRemoved', (event) =>
    ofCluster<{
      member: Member
      cause: RemovalCause
      reason?: DownReason | undefined
      downRemovalMarginMs?: number | undefined
    }>(event),
  )
  cluster.on('unreachable', (event) => ofCluster<{ members: readonly Member[] }>(event))
  cluster.on('reachable', (event) => ofCluster<{ members: readonly Member[] }>(event))
  cluster.on('stalled', (event) => ofCluster<{ members: readonly Member[] }>(event))
  cluster.on('recovered', (event) => ofCluster<{ members: readonly Member[] }>(event))
  cluster.on('linkDegraded', (event) => ofCluster<{ observer: Member; subject: Member }>(event))
  cluster.on('linkRestored', (event) => ofCluster<{ observer: Member; subject: Member }>(event))
  cluster.on('leaderChanged', (event) => ofCluster<{ leader: Member | undefined }>(event))
  cluster.on('roleLeaderChanged', (event) => ofCluster<{ role: string; leader: Member | undefined }>(event))
  cluster.on('metadataChanged', (event) => ofCluster<{ member: Member }>(event))
  cluster.on('broadcast', (event) => ofCluster<{ from: Member; name: string; bytes: Uint8Array }>(event))
  cluster.on('broadcastsMissed', (event) => ofCluster<{ from: Member; count: number }>(event))
  cluster.on('shutdownPreparing', (event) => ofCluster<object>(event))
  cluster.on('shutdownReady', (event) => ofCluster<object>(event))
  cluster.on('convergenceReached', (event) => ofCluster<object>(event))
  cluster.on('convergenceBlocked', (event) => ofCluster<{ by: readonly Blocker[] }>(event))
  cluster.on('downingDecision', (event) =>
    ofCluster<{
      strategy: string
      decision: DowningDecision
      down: readonly Member[]
      evidence: Readonly<Record<string, string | number | boolean | readonly string[]>>
    }>(event),
  )
  cluster.on('downingWarning', (event) => ofCluster<{ strategy: string; warning: string }>(event))
  cluster.on('quarantined', (event) => ofCluster<{ node: QuarantinedNode }>(event))
  cluster.on('terminated', (event) => ofCluster<{ node: UniqueAddress; cause: TerminationCause }>(event))
  cluster.on('thisNodeQuarantined', (event) =>
    ofCluster<{ by: UniqueAddress; reason: QuarantineCause }>(event),
  )
  cluster.on('joinRejected', (event) => ofCluster<{ node: UniqueAddress; reason: JoinRefusal }>(event))
  cluster.on('selfPaused', (event) => ofCluster<{ gapMs: number }>(event))
  cluster.on('selfFenced', (event) => ofCluster<{ gapMs: number }>(event))
  cluster.on('selfConfirmed', (event) => ofCluster<object>(event))
  cluster.on('configurationDiffers', (event) =>
    ofCluster<{ by: UniqueAddress; here: readonly string[]; there: readonly string[] }>(event),
  )
  cluster.on('messageDropped', (event) => ofCluster<{ from: string; reason: DropReason }>(event))
}

function listenToNode(cluster: Cluster): void {
  cluster.on('listening', (event) => ofCluster<{ self: UniqueAddress; transport: TransportKind }>(event))
  cluster.on('managementListening', (event) => ofCluster<{ url: string; host: string }>(event))
  cluster.on('bootstrapWaiting', (event) => ofCluster<{ waitsFor: string; why: string }>(event))
  cluster.on('bootstrapDecided', (event) => ofCluster<{ decision: string; seeds: readonly Address[] }>(event))
  cluster.on('transportFallback', (event) => ofCluster<{ from: 'native'; to: 'net'; reason: string }>(event))
  cluster.on('gated', (event) =>
    ofCluster<{ address: Address; reason: string; attempts: number; retryInMs: number }>(event),
  )
  cluster.on('refused', (event) => ofCluster<{ address: Address; by: string; reason: RefusalReason }>(event))
  cluster.on('connectionRejected', (event) => ofCluster<{ remote: string; reason: BadInputReason }>(event))
  cluster.on('deadLetter', (event) => ofCluster<DeadLetter>(event))
  cluster.on('handlerFailed', (event) => ofCluster<{ topic: string; from: Sender; error: unknown }>(event))
  cluster.on('laneRejected', (event) => ofCluster<{ peer: Sender; lane: DataLane; reason: string }>(event))
  cluster.on('detectionInfeasible', (event) =>
    ofCluster<{
      targets: DetectionTargets
      nearest: {
        detectWithinMs?: number | undefined
        mistakesPerNodeDay?: number | undefined
        bytesPerSecond?: number | undefined
      }
      detectsWithinMs: number
    }>(event),
  )
  cluster.on('detectionFeasible', (event) => ofCluster<{ targets: DetectionTargets }>(event))
  cluster.on('impostorRefused', (event) => ofCluster<{ node: UniqueAddress; by: UniqueAddress }>(event))
  cluster.on('storageFault', (event) =>
    ofCluster<{ path: string; fault: string; setAside: string | undefined }>(event),
  )
  cluster.on('snapshotConflict', (event) =>
    ofCluster<{
      unit: string
      kept: { fence: number; version: number }
      other: { fence: number; version: number }
    }>(event),
  )
  cluster.on('unitStarted', (event) => ofCluster<{ unit: string; fence: number }>(event))
  cluster.on('unitStopped', (event) => ofCluster<{ unit: string; reason: string }>(event))
  cluster.on('unitFailed', (event) => ofCluster<{ unit: string; error: unknown }>(event))
  cluster.on('closed', (event) => ofCluster<{ reason: string; detail: string }>(event))
}

export function listenToTransport(transport: MessageTransport): void {
  transport.on('deadLetter', (event) => ofTransport<DeadLetter>(event))
  transport.on('handlerFailed', (event) =>
    ofTransport<{ topic: string; from: Sender; error: unknown }>(event),
  )
  transport.on('laneRejected', (event) =>
    ofTransport<{ peer: Sender; lane: DataLane; reason: string }>(event),
  )
  transport.on('linkUp', (event) =>
    ofTransport<{ peer: { uid: string; nodeId: string; address: Address; bind: Address }; session: number }>(
      event,
    ),
  )
  transport.on('linkDown', (event) => ofTransport<{ uid: string; session: number; reason: string }>(event))
  transport.on('gated', (event) =>
    ofTransport<{ address: Address; reason: string; attempts: number; retryInMs: number }>(event),
  )
  transport.on('refused', (event) =>
    ofTransport<{ address: Address; by: string; reason: RefusalReason }>(event),
  )
  transport.on('suspicion', (event) =>
    ofTransport<{ uid: string; suspected: boolean; cause: string; phi: number; silentMs: number }>(event),
  )
  transport.on('stalled', (event) => ofTransport<{ uid: string; stalled: boolean; loopAgeMs: number }>(event))
  transport.on('identityChanged', (event) =>
    ofTransport<{
      address: Address
      expected: string
      actual: { uid: string; nodeId: string; address: Address; bind: Address }
    }>(event),
  )
  transport.on('probed', (event) => ofTransport<{ uid: string; outcome: string }>(event))
  transport.on('quarantinedBy', (event) =>
    ofTransport<{ uid: string; address: Address; reason: QuarantineCause }>(event),
  )
  transport.on('paused', (event) => ofTransport<{ gapMs: number }>(event))
  transport.on('beat', (event) =>
    ofTransport<{ uid: string; session: number; sequence: number; sentMs: number; arrivedMs: number }>(event),
  )
  transport.on('badInput', (event) => ofTransport<{ remote: string; reason: BadInputReason }>(event))
}
