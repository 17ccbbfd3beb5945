/** The options of a member. `resolve.ts` validates them, and `rules.ts` has the cross-option rules. */

import type { Address } from '../../base/address.js'
import type {
  AddressInput,
  AddressListInput,
  Logger,
  Resolved,
  SecretOption,
} from '../../base/options/types.js'
import type { DowningStrategy } from '../../membership/model/downing-strategy.js'
import type { Metadata } from '../../membership/model/model.js'
import type { AggregationPolicy } from '../../membership/model/settings.js'
import type { MessagingOptions, ResolvedMessagingOptions } from '../../messaging/options.js'
import type { DetectionTargets } from '../../transport/detectors/quality/configurator.js'
import type { Secrets } from '../../transport/network-options.js'
import type {
  CertificateOptions,
  DialOptions,
  HeartbeatOptions,
  TlsOptions,
  TransportFactory,
} from '../../transport/transport.js'
import type { ResolvedDetection } from '../detection/targets.js'

/** Times are in milliseconds. An option that is omitted or undefined takes its default. */
export interface MemberOptions {
  /** The cluster name, 1 to 255 bytes. Nodes with a different cluster name are refused. */
  readonly name: string
  /** The address to listen on. Port 0 selects a free port. */
  readonly listen: AddressInput
  /**
   * The address that other nodes use to reach this one. Port 0 stands for the bound port. Default: `listen`.
   * Required if `listen` is `0.0.0.0` or `::`.
   */
  readonly advertise?: AddressInput | undefined
  /**
   * The ID of this node, 1 to 255 bytes. It must be unique and should stay the same across restarts. Default:
   * the advertised `host:port`, or with port 0 an ID that changes on each start.
   */
  readonly nodeId?: string | undefined
  /**
   * The nodes to join through: 1 to 64 addresses, in any order. A listed node may found the cluster. Default:
   * this node's own address, so it founds a cluster alone (immediately on loopback, otherwise within a
   * second).
   */
  readonly seeds?: AddressListInput | undefined
  /** Labels that routers and units use to select nodes: at most 32, of 1 to 64 bytes each. Default: none. */
  readonly roles?: readonly string[] | undefined
  /** The rack or availability zone of this node, 1 to 63 bytes. Visible to all members. Default: none. */
  readonly zone?: string | undefined
  /**
   * A label for this node's physical machine, 1 to 63 bytes. It is not used as an address. By default, nodes
   * that advertise the same host count as one machine.
   */
  readonly host?: string | undefined
  /**
   * The data centre of this node, 1 to 63 bytes. Each data centre has its own members, leader, downing and
   * units. `seeds` and `bootstrap` must refer to the local data centre. Default: none.
   */
  readonly dataCenter?: string | undefined
  /** Up to 64 addresses of nodes in other data centres. Local nodes may be listed too. Default: none. */
  readonly dataCenterContacts?: AddressListInput | undefined
  /**
   * The application version, at most 64 bytes. Visible to all members. A promise is awaited before joining.
   */
  readonly appVersion?: string | PromiseLike<string> | undefined
  /** Key-value pairs visible to all members: at most 32, 1 KiB in total. Update them with `setMetadata`. */
  readonly metadata?: Readonly<Record<string, string>> | undefined
  /** How many nodes must join a new cluster before any of them comes up. Default: 1. */
  readonly minMembers?: number | undefined
  /** Like `minMembers`, for each role. */
  readonly minMembersByRole?: Readonly<Record<string, number>> | undefined
  /**
   * Application settings that must be equal on all members. A joining node that differs is refused, with a
   * list of the differences. `aggregation`, `observersMax`, `dataCenter` and `downing` (without its common
   * timeouts) are always compared.
   */
  readonly compatibility?: Readonly<Record<string, string>> | undefined
  /**
   * With `warn`, the node joins despite a difference and emits `configurationDiffers`. Default: `enforce`.
   */
  readonly compatibilityCheck?: 'enforce' | 'warn' | undefined
  /**
   * The strategy that removes unreachable members and resolves network partitions. Default:
   * `keepMajority()`.
   */
  readonly downing?: DowningStrategy | undefined
  /**
   * Default: `auto`, which uses `native` if the addon loads, and otherwise `net` (see `transportFallback`).
   */
  readonly transport?: 'auto' | 'native' | 'net' | TransportFactory | undefined
  /**
   * On Linux, use Unix sockets for messages to peers on the same host, if both sides allow it. Default: true.
   */
  readonly unixSockets?: boolean | undefined
  readonly heartbeat?: Partial<HeartbeatOptions> | undefined
  /**
   * Targets for failure detection. skein derives `heartbeat.intervalMs` and `heartbeat.acceptablePauseMs`
   * from them and from the measured network, and at startup also the default of `observersMax`. Omitted
   * targets default to 5,000 ms, 0.1 false positives per node per day, and 10,000 bytes/s.
   */
  readonly detection?: Partial<DetectionTargets> | undefined
  readonly dial?: Partial<DialOptions> | undefined
  /**
   * The shared secret that authenticates nodes, 16 to 256 bytes, or a list of up to four. A peer must know
   * one of them. A node that listens beyond loopback needs `secret` or `tls`. `false` states that the network
   * is trusted, and admits peers without a secret. To add or rotate a secret, list the old and the new value on
   * all nodes, then remove the old one.
   */
  readonly secret?: SecretOption | undefined
  /**
   * A per-node secret of 16 to 256 bytes, which must stay the same across restarts. After the first join,
   * only a node with this secret can use the `nodeId`. Requires an explicit `nodeId`.
   */
  readonly nodeSecret?: string | Uint8Array | undefined
  /** TLS 1.3 with mutual authentication, on either transport. */
  readonly tls?: CertificateOptions | undefined
  /** Limits, timeouts and initial handlers for messaging. */
  readonly messaging?: MessagingOptions | undefined
  /** Whether a quorum of a member's observers, or any one, marks it unreachable. Default: `quorum`. */
  readonly aggregation?: AggregationPolicy | undefined
  /** How many members each node monitors, 1 to 100. Default: 10. */
  readonly observersMax?: number | undefined
  /**
   * A member whose event loop is blocked for this long becomes unreachable, 1 s to 1 h. Until then, slow event loops
   * abort no unit or lock. Default: 30,000.
   */
  readonly maxLoopStallMs?: number | undefined
  /**
   * How long a seed must refuse connections before the others form a cluster without it, in milliseconds.
   * A former member waits as long for silent peers. Default: 5000, and at most half of `joinTimeoutMs`.
   */
  readonly seedNodeTimeoutMs?: number | undefined
  /**
   * The time allowed to become a member, 100 ms to 1 h. Default: 30_000. It limits the waits for `minMembers`
   * and for silent peers (see `foundAloneAfterMs`) only if set explicitly. Before that, a node waits up to
   * this long for another process to release its `dataDir`.
   */
  readonly joinTimeoutMs?: number | undefined
  /**
   * How long a seed or former member waits for silent peers before it forms a cluster without them: 100 ms to
   * 1 hour, or `false` for never. Default: 120,000. If you set a time explicitly, units and locks also resume
   * without a quorum after it, so a longer partition can cause two owners. See docs/guarantees.md.
   */
  readonly foundAloneAfterMs?: number | false | undefined
  /**
   * What to do on meeting another cluster of the same name that takes precedence. With `join`, all members
   * join it as new incarnations. With `tell`, they only emit `otherCluster`. Default: `join`.
   */
  readonly onOtherCluster?: 'join' | 'tell' | undefined
  /**
   * If true, a node that is downed or quarantined stops its units and joins again as a new incarnation. The
   * `Cluster` object stays valid. If false, the node stops and `closed` resolves. Default: true.
   */
  readonly rejoin?: boolean | undefined
  /**
   * How long a joining node waits for unreachable members before it becomes `weaklyUp`. 0 disables
   * `weaklyUp`. Default: 7,000, and no wait while a member is unreachable.
   */
  readonly weaklyUpAfterMs?: number | undefined
  /**
   * After a process pause of at least this length, the node suspends its handlers until other members confirm
   * its membership. Default: 5,000, capped at the strategy's `stableAfterMs`.
   */
  readonly fenceAfterMs?: number | undefined
  /**
   * Timeout of a roll call, the cluster-wide liveness probe. Default: 1,000, capped at a quarter of the
   * strategy's `stableAfterMs`.
   */
  readonly rollCallTimeoutMs?: number | undefined
  /** Aborts the join. It has no effect once the node has joined. */
  readonly signal?: AbortSignal | undefined
  /**
   * Receives the node's log. Without a logger, the node reports only what needs the user's action, once
   * each, and exceptions in application code, through `process.emitWarning`.
   */
  readonly logger?: Logger | undefined
}

/** The options that `joinCluster` adds to those of a member. Member validation accepts but ignores them. */
export type NodeOptionName =
  | 'management'
  | 'bootstrap'
  | 'dataDir'
  | 'snapshots'
  | 'acceptOlderSnapshots'
  | 'arbiter'
  | 'failoverAfterMs'
  | 'setup'

/** Compile-time check that validation knows every option of `T`. Evaluates to `never` otherwise. */
export type Known<T> = [Exclude<keyof T, keyof MemberOptions | NodeOptionName>] extends [never] ? T : never

/** Options whose resolved type differs from their input type. */
interface ConvertedOptions {
  readonly listen: Address
  readonly advertise: Address
  /** If undefined, the ID is derived from the uid. */
  readonly nodeId: string | undefined
  /** If undefined, the only seed is this node's bound address. */
  readonly seeds: readonly Address[] | undefined
  readonly zone: string | undefined
  readonly host: string | undefined
  readonly dataCenter: string | undefined
  readonly dataCenterContacts: readonly Address[]
  readonly metadata: Metadata
  readonly heartbeat: HeartbeatOptions
  /** Undefined if heartbeats use fixed settings. */
  readonly detection: ResolvedDetection | undefined
  readonly dial: DialOptions
  readonly nodeSecret: Uint8Array | undefined
  readonly tls: TlsOptions | undefined
  readonly messaging: ResolvedMessagingOptions
  readonly signal: AbortSignal | undefined
}

/** Validated options, with all defaults applied. */
export interface ResolvedOptions
  extends Omit<Resolved<MemberOptions>, keyof ConvertedOptions | 'secret'>,
    ConvertedOptions {
  readonly secrets: Secrets | undefined
  /**
   * True if `joinTimeoutMs` was set explicitly, so it also limits the first join's waits for `minMembers` and
   * for silent peers.
   */
  readonly limitsForming: boolean
  /** True if the user set a heartbeat option that affects the failure detection timeout. */
  readonly isSilenceGiven: boolean
}
