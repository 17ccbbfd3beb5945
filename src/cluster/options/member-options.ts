/** What `joinAsMember` takes. Resolution and checks are in `resolve-options.ts`, cross-field rules in `option-rules.ts`. */

import type { DowningStrategy } from '../../core/downing/strategy.js'
import type { Address } from '../../core/model/address.js'
import type { Metadata } from '../../core/model/model.js'
import type { AggregationPolicy } from '../../core/model/settings.js'
import type { DetectionTargets } from '../../detectors/quality/configurator.js'
import type { MessagingOptions, ResolvedMessagingOptions } from '../../messaging/options.js'
import type { AddressOption, Logger, Resolved, TransportFactory } from '../../options/types.js'
import type {
  CertificateOptions,
  DialOptions,
  HeartbeatOptions,
  TlsOptions,
} from '../../transport/transport.js'
import type { ResolvedDetection } from '../detection/targets.js'

/** Times are in milliseconds. What is left out, or undefined, takes its default. */
export interface MemberOptions {
  /** The cluster's name, 1 to 255 bytes. Nodes of another name are refused. */
  readonly name: string
  /** Where to listen; port 0 takes a free one. */
  readonly listen: AddressOption
  /** The address others dial. Default: `listen`; required when that is `0.0.0.0` or `::`. Port 0: the port bound. */
  readonly advertise?: AddressOption | undefined
  /**
   * The durable name of this node, 1 to 255 bytes: the same after a restart, different from every other's.
   * Default: the advertised `host:port`; with port 0 a name for this incarnation only.
   */
  readonly nodeId?: string | undefined
  /**
   * Where to ask for admission, 1 to 64 addresses, in any order. Those that are listed may found the cluster.
   * Default: this node's own address, which founds a cluster alone: at once on loopback, else within a second.
   */
  readonly seeds?: readonly AddressOption[] | undefined
  /** At most 32 roles of 1 to 64 bytes. Default none. */
  readonly roles?: readonly string[] | undefined
  /** The rack, room or availability zone of this node, 1 to 63 bytes; known to all members. Default none. */
  readonly zone?: string | undefined
  /** The name of its machine, 1 to 63 bytes: no address, and nothing is bound to it. Default: nodes at one advertised host share a machine. */
  readonly host?: string | undefined
  /**
   * The data centre of this node, 1 to 63 bytes. Each centre has its own members, leader, downing and units; `seeds` and `bootstrap` name nodes of
   * the own one. Default none.
   */
  readonly dataCenter?: string | undefined
  /** Up to 64 addresses at which nodes of other centres are looked for. Those of the own centre may be among them. Default none. */
  readonly dataCenterContacts?: readonly AddressOption[] | undefined
  /** The application's own version, at most 64 bytes; known to all members. A promise is awaited before joining. */
  readonly appVersion?: string | PromiseLike<string> | undefined
  /** What this node tells of itself, live: at most 32 pairs, 1 KiB in all. `setMetadata` changes it. */
  readonly metadata?: Readonly<Record<string, string>> | undefined
  /** The first members come up together, once they are so many. Default 1. */
  readonly minMembers?: number | undefined
  /** The same for each role. */
  readonly minMembersByRole?: Readonly<Record<string, number>> | undefined
  /**
   * What must be the same on all members besides what skein itself asks to be (aggregation, observersMax, the downing strategy and its
   * settings). A newcomer that differs is refused and told where.
   */
  readonly compatibility?: Readonly<Record<string, string>> | undefined
  /** `warn` joins in spite of a difference, with a `configurationDiffers` event. Default `enforce`. */
  readonly compatibilityCheck?: 'enforce' | 'warn' | undefined
  /** Who decides that an unreachable member is down. Must be chosen as soon as there are two seeds; else `manual()`. */
  readonly downing?: DowningStrategy | undefined
  /** Default `auto`: `native` if its binary loads, else `net` with a `transportFallback` event. */
  readonly transport?: 'auto' | 'native' | 'net' | TransportFactory | undefined
  /** False: messages to a peer on this host stay on TCP. Default true: on Linux they take a Unix socket, if the peer agrees. */
  readonly unixSockets?: boolean | undefined
  readonly heartbeat?: Partial<HeartbeatOptions> | undefined
  /**
   * The detection wanted, instead of `heartbeat.intervalMs` and `heartbeat.acceptablePauseMs`, which then follow from it and from the network as
   * it is measured; so does `observersMax`, once, unless it is given. What is left out: 5000 ms, 0.1 mistakes a node and day, 10_000 bytes/s.
   */
  readonly detection?: Partial<DetectionTargets> | undefined
  readonly dial?: Partial<DialOptions> | undefined
  /**
   * A secret of 16 to 256 bytes that every node of the cluster must prove to know, or up to four: peers may know any of
   * them, so that one is rotated by adding the new one everywhere, then removing the old. Default: none, everybody is let in.
   */
  readonly secret?: string | Uint8Array | readonly (string | Uint8Array)[] | undefined
  /**
   * Binds `nodeId` to whoever knows this: 16 to 256 bytes, of this node alone and the same after a restart. From its first join on nobody
   * else gets in under that nodeId. Takes an explicit `nodeId`.
   */
  readonly nodeSecret?: string | Uint8Array | undefined
  /** TLS 1.3 with mutual authentication, on either transport. */
  readonly tls?: CertificateOptions | undefined
  /** Messages between nodes: bounds, timeouts, handlers. */
  readonly messaging?: MessagingOptions | undefined
  /** How observers' words become one verdict. Default `quorum`. */
  readonly aggregation?: AggregationPolicy | undefined
  /** Members each node watches, 1 to 100. Default 10. */
  readonly observersMax?: number | undefined
  /** A loop that stands still for this long makes its member unreachable, 1 s to 1 h. Default 30_000. */
  readonly maxLoopStallMs?: number | undefined
  /** How long a seed must refuse connections before the others found a cluster without it. Default 5000, at most half of `joinTimeoutMs`. */
  readonly seedNodeTimeoutMs?: number | undefined
  /** Time to become a member, 100 ms to 1 h. Default 30_000; then the wait for `minMembers` alone has no end. */
  readonly joinTimeoutMs?: number | undefined
  /**
   * How long a node that may found a cluster, and hears too few of those that decide on it with it, waits before it founds one without them:
   * 100 ms to 1 h, or `false`, never. Default 120_000.
   */
  readonly foundAloneAfterMs?: number | false | undefined
  /**
   * What to do where this cluster meets another one of its name that it would give way to: `join` it, all members as new incarnations, or only
   * `tell` by the event `otherCluster`. Default `join`.
   */
  readonly onOtherCluster?: 'join' | 'tell' | undefined
  /**
   * True: when this node is downed or quarantined, it stops its units, joins again as a new incarnation, and goes on behind the same handle.
   * Default false: it ends, and `closed` resolves.
   */
  readonly rejoin?: boolean | undefined
  /** What the end of an `await using` block does: `leave` is `shutdown()`; `close` is a crash in the eyes of the others. Default `close`. */
  readonly onDispose?: 'close' | 'leave' | undefined
  /** How long newcomers wait for members that cannot be reached before they are `weaklyUp`; 0: for ever. Default 7000. */
  readonly weaklyUpAfterMs?: number | undefined
  /**
   * A pause of this process from this length on holds its handlers until others have confirmed its membership. Default 5000, at most
   * the strategy's `stableAfterMs`.
   */
  readonly fenceAfterMs?: number | undefined
  /** How long a roll call waits for the silent. Default 1000, at most a quarter of the strategy's `stableAfterMs`. */
  readonly rollCallTimeoutMs?: number | undefined
  /** Gives up joining when it fires; without effect afterwards. */
  readonly signal?: AbortSignal | undefined
  /** Default: silent. */
  readonly logger?: Logger | undefined
}

/**
 * What `joinCluster` takes besides, for what stands around a member. A member does not read them, but knows their names, so that a mistyped
 * one can be told from them.
 */
export type AroundMember =
  | 'management'
  | 'bootstrap'
  | 'dataDir'
  | 'snapshots'
  | 'acceptOlderSnapshots'
  | 'setup'

/** `T`, unless it has an option whose name is not known here: that one would be refused. */
export type Known<T> = [Exclude<keyof T, keyof MemberOptions | AroundMember>] extends [never] ? T : never

/** Options that are kept in another form than they are given in. */
interface ConvertedOptions {
  readonly listen: Address
  readonly advertise: Address
  /** Undefined: a name for this incarnation is made from its uid. */
  readonly nodeId: string | undefined
  /** Undefined: this node's own address, known once it is bound. */
  readonly seeds: readonly Address[] | undefined
  readonly zone: string | undefined
  readonly host: string | undefined
  readonly dataCenter: string | undefined
  readonly dataCenterContacts: readonly Address[]
  readonly metadata: Metadata
  readonly heartbeat: HeartbeatOptions
  /** Undefined: heartbeats are set by hand. */
  readonly detection: ResolvedDetection | undefined
  readonly dial: DialOptions
  readonly nodeSecret: Uint8Array | undefined
  readonly tls: TlsOptions | undefined
  readonly messaging: ResolvedMessagingOptions
  readonly signal: AbortSignal | undefined
}

/** Every option with its value. */
export interface ResolvedOptions
  extends Omit<Resolved<MemberOptions>, keyof ConvertedOptions | 'secret'>,
    ConvertedOptions {
  readonly secrets: readonly Uint8Array[] | undefined
  /** `joinTimeoutMs` was given: it ends the wait for the first members, too. */
  readonly limitsForming: boolean
  /** One of the options was given that decide how long a silence may last. */
  readonly isSilenceGiven: boolean
}
