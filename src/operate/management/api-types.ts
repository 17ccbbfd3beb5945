/** The JSON bodies of the management API. The build derives the schemas of openapi.json from these types. */

import type { Address, Uid } from '../../base/address.js'
import type { CallReport } from '../../cluster/diagnostics/call-report.js'
import type { EntitySurvey } from '../../cluster/diagnostics/entity-load.js'
import type { ClusterExplanation } from '../../cluster/diagnostics/explanation.js'
import type { Ownership } from '../../cluster/diagnostics/ownership.js'
import type { ShellEventType } from '../../cluster/events/events.js'
import type { BootstrapExplanation } from '../../discovery/bootstrap/bootstrap.js'
import type { WhatIf } from '../../membership/downing/decide-all.js'
import type {
  Blocker,
  ClusterState,
  Member,
  OtherCluster,
  QuarantinedNode,
} from '../../membership/model/model.js'
import type { PeerStatus } from '../../transport/transport.js'
import type { EntityRequest, EntityResult } from '../control-socket/entities.js'
import type { ErrorCode } from './exchange.js'
import type { TransportStatus } from './transport-status.js'

type Authority = NonNullable<ClusterExplanation['authority']>

/** The named schemas. Generated clients name their types after these, so never rename or remove one. */
export interface Schemas {
  /** One incarnation of a node. */
  Uid: Uid
  Address: Address
  Member: Member
  /** A member that blocks convergence. */
  Blocker: Blocker
  QuarantinedNode: QuarantinedNode
  /** A member of another cluster of the same name that this node is in contact with. */
  OtherCluster: OtherCluster
  /** The cluster as this node sees it. Members are ordered by address. */
  ClusterState: ClusterState
  ExplainedMember: ClusterExplanation['members'][number]
  /** The failure detection settings and their measured results. */
  Detection: ClusterExplanation['detection']
  /** An explanation of the cluster state. Uids refer to its members; times are durations in milliseconds. */
  ClusterExplanation: ClusterExplanation
  Peer: PeerStatus
  /** What a downing strategy would decide on the current view. The configured strategy is listed first. */
  Decision: WhatIf
  /** A list has `isRunning`. Otherwise an entity has either `state` or `base64`. */
  Entity: NonNullable<EntityResult['entities']>[number]
  /** The operation has started. Follow the members or events to see it complete. */
  Accepted: { accepted: true }
  Error: { error: { code: ErrorCode; message: string } }
  /** One item of /events: first a snapshot, then each later event in order. Other fields depend on the type. */
  StreamItem: {
    /** Milliseconds since 1970. */
    at: number
    type: 'snapshot' | ShellEventType
    state?: ClusterState
    [field: string]: unknown
  }
  BootstrapExplanation: BootstrapExplanation
  /** The first 16 missing nodes. */
  MissingNodes: NonNullable<Authority['wait']>['missing']
  /** The lease for units, locks and elections. Absent while leases are not in use and nothing waits. */
  Authority: Authority
  /** For diagnosis only: members answer at different moments. */
  Ownership: Ownership
  /** The health, callers and instances of a transport without a cluster. */
  TransportStatus: TransportStatus
}

interface Certificate {
  /** When the node certificate expires, in ISO 8601. Absent without TLS. */
  certificateExpiresAt?: string
}

interface NamedNode {
  /** A nodeId, host:port or uid. */
  node: string
}

/** The schemas that are written out where a route uses them. */
export interface InlineSchemas {
  Object: object
  EventTypes: ShellEventType[]
  Peers: { peers: PeerStatus[] }
  Counters: { counters: Record<string, number> }
  Calls: CallReport
  Decisions: { decisions: WhatIf[] }
  EntityResult: EntityResult
  EntitySurvey: EntitySurvey
  Alive: { alive: true }
  Ready: Certificate & { ready: true }
  NotReady: Certificate & { ready: false; why: string }
  Started: { started: true }
  NotStarted: { started: false; why: string }
  EntityRequest: EntityRequest
  FoundRequest: Record<never, never>
  LeaveRequest: NamedNode
  DownRequest: NamedNode & {
    /** Refuses the request if the member is reachable again. */
    onlyUnreachable?: boolean
  }
  GoOnWithoutRequest: {
    /** Exactly the unreachable members, each as a nodeId, host:port or uid. */
    nodes: string[]
  }
  JoinRequest: { seeds: string[] }
}
