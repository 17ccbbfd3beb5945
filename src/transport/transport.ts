/**
 * The `Transport` interface. It deals in addresses, incarnations and bytes, and knows nothing of membership.
 *
 * A transport listens, dials with backoff, authenticates peers, and maintains one control link per pair of
 * incarnations. It also sends heartbeats, reports suspicion and enforces quarantine. Three adapters pass the
 * same contract tests: `native` (the addon's thread), `net` (`node:net`) and `memory` (simulated).
 *
 * Events arrive in ordered batches. An adapter never calls the sink from inside a command, and never throws
 * because of a peer.
 */

import type { Address, Uid } from '../base/address.js'
import type { DataLane, LaneName, WhyNotUnix } from '../wire/handshake/lanes.js'
import type { Shadow } from './detectors/detection-tally.js'
import type { LaneSocket } from './lane-socket.js'
import type { PeerCertificate } from './peer-certificate.js'

export { WHY_NOT_UNIX } from '../wire/handshake/lanes.js'
export type { DataLane, LaneName, WhyNotUnix }

export type TransportKind = 'native' | 'net' | 'memory'

/** Why a handshake was refused. */
export type RefusalReason =
  | 'clusterMismatch'
  | 'versionUnsupported'
  | 'quarantined'
  | 'superseded'
  | 'sameUid'
  | 'malformed'
  | 'busy'
  | 'shuttingDown'
  | 'unauthenticated'

export type QuarantineReason = 'removedAfterDown' | 'deathWatch' | 'operator'

/** Why a connection was closed for invalid input. Each reason has a `badInput.<reason>` counter. */
export type BadInputReason =
  | 'frameTooLarge'
  | 'frameTooShort'
  | 'badCrc'
  | 'badMagic'
  | 'badHello'
  | 'unknownKind'
  | 'unexpectedFrame'
  | 'truncatedFrame'
  | 'handshakeTimeout'
  | 'clusterMismatch'
  | 'versionUnsupported'
  | 'quarantined'
  | 'sameUid'
  | 'tooManyConnections'
  | 'unauthenticated'

/**
 * How the secrets of two nodes mismatch:
 * - `onlyHere`: only this node has a secret.
 * - `onlyThere`: only the peer has a secret.
 * - `differ`: both have secrets, but none in common.
 */
export type SecretMismatch = 'onlyHere' | 'onlyThere' | 'differ'

/** Why a certificate was rejected. `crlExpired`: the revocation list is outdated. `invalid`: other causes. */
export type CertificateFault =
  | 'missing'
  | 'expired'
  | 'notYetValid'
  | 'revoked'
  | 'unknownAuthority'
  | 'wrongName'
  | 'wrongUsage'
  | 'crlExpired'
  | 'invalid'

/** What carries a lane: TCP (with or without TLS), a Unix socket, or a relay through another member. */
export type LaneCarrier = 'tcp' | 'unix' | 'member'

/**
 * The likely reason why a lane makes no progress:
 * - `largePackets`: the peer answers on new connections, but larger packets are lost, as in an MTU black hole.
 * - `cannotConnect`: no connection opens for this lane, although another lane is open.
 * - `noResponse`: the event loop of either end lags or is paused, or the network drops all of its packets.
 */
export type StallCause = 'largePackets' | 'cannotConnect' | 'noResponse'

/** A data lane that is open. */
export interface LaneStatus {
  readonly lane: DataLane
  /** Set if the lane carries skein's own traffic instead of user messages. */
  readonly isSystem?: true
  readonly over: LaneCarrier
  /** Why the lane stayed on TCP although both ends tried a Unix socket. */
  readonly whyNotUnix?: WhyNotUnix
  /** Set while the lane makes no progress. */
  readonly stalled?: StallCause
}

/** A peer's identity, from its handshake. */
export interface PeerHello {
  readonly uid: Uid
  readonly nodeId: string
  /** The advertised address, or the dialled one if a standalone transport has dialled this connection. */
  readonly address: Address
  readonly bind: Address
}

export interface TransportIdentity {
  readonly cluster: string
  readonly nodeId: string
  readonly uid: Uid
}

/**
 * Failure detection features that can be disabled, to measure their effect:
 * - `nativeBeats`: the native thread sends heartbeats. If off, a blocked event loop delays them.
 * - `ownPauses`: local process pauses do not count as silence of peers.
 * - `sharedLateness`: if most peers are late at once, suspicion waits one more interval.
 * - `localHealth`: a node extends its timeouts after local pauses or delayed inbound heartbeats.
 * - `refusals`: two refused connections show that a process is gone. If off, only silence does.
 * - `sendTimes`: heartbeats that arrive in a burst after packet loss are sampled by their send times.
 * - `flapDamping`: a flapping member must stay responsive for longer each time to count as reachable.
 */
export const DETECTION_PARTS = [
  'nativeBeats',
  'ownPauses',
  'sharedLateness',
  'localHealth',
  'refusals',
  'sendTimes',
  'flapDamping',
] as const
export type DetectionPart = (typeof DETECTION_PARTS)[number]

/** Heartbeat and failure detector settings. All times are in milliseconds. */
export interface HeartbeatOptions {
  /** The time between heartbeats, from 20 to 60_000. Default 1000. */
  readonly intervalMs: number
  /** Every n-th heartbeat requests an echo, to measure the round-trip time. Default 10. */
  readonly echoEvery: number
  /** Suspicion threshold of the phi accrual detector. Default 8. */
  readonly phiThreshold: number
  /**
   * Silence tolerated before phi starts to rise. Default: two intervals (2000), but at least 300, or at least
   * 5000 on the `net` transport. For `createTransport`: 1.5 intervals, but at least 300.
   */
  readonly acceptablePauseMs: number
  /**
   * The minimum standard deviation, which prevents false positives on a very steady link. Default: 1/50 of
   * the interval (20).
   */
  readonly minStdDeviationMs: number
  /** The number of inter-arrival samples in the detector's window. Default 200. */
  readonly windowSize: number
  /** A peer is reported as stalled once its event loop has been blocked this long. Default 2000. */
  readonly stalledAfterMs: number
  /**
   * A silent peer whose machine still accepts connections is reported as stalled, and is suspected only after
   * this much silence. At most 600_000. Default 0, which disables it.
   */
  readonly freezeToleranceMs?: number
  /** Detection features to disable, for comparisons. Default: none. */
  readonly without?: readonly DetectionPart[]
}

/** Connection and retry settings. All times are in milliseconds. */
export interface DialOptions {
  /**
   * The initial timeout for the TCP connect and the handshake together. It grows for slow peers. Default
   * 1000.
   */
  readonly connectTimeoutMs: number
  /** The initial backoff. It doubles after each failure, with full jitter. Default 100. */
  readonly backoffMinMs: number
  /** The maximum backoff for a peer that is not watched. Default 10_000. */
  readonly backoffMaxMs: number
  /** The maximum backoff for a watched peer. A low value speeds up recovery. Default 1000. */
  readonly backoffWatchedMaxMs: number
  /** The delay after a refused connection before a second dial confirms the process is gone. Default 50. */
  readonly confirmGoneMs: number
}

export interface TransportOptions {
  readonly identity: TransportIdentity
  readonly listen: Address
  /** The address that peers should dial. Port 0 means the bound port. Default: the bound address. */
  readonly advertise?: Address
  readonly heartbeat: HeartbeatOptions
  readonly dial: DialOptions
  /** Uses Unix sockets for lanes to peers on this host that also enable it. Default false. */
  readonly unixSockets?: boolean
  /** Tells peers that this node accepts the system lanes. Members and clients set it. Default false. */
  readonly hasSystemLanes?: boolean
  /**
   * Set by `createTransport`, whose peers are known by the addresses that it dials. Default false.
   * - A dialled connection reports the dialled address, and TLS checks only that host.
   * - An accepted connection reports the advertised address, or a placeholder if the certificate lacks that host.
   *   It affects no dial to that address.
   * - A `connect` for any incarnation leads to a `linkUp`, even if the peer is linked at another address.
   * - A lane that another incarnation answers also raises `identityChanged`.
   * - `gated` reports `isAccepted`.
   */
  readonly isStandalone?: boolean
  /**
   * The transport binds no port, and does not keep the process alive. `listen` is then a placeholder that it only
   * advertises. Default false.
   */
  readonly dialsOnly?: boolean
  /** For a member's second transport: the address of its first. A simulated network applies the same faults to both. */
  readonly owner?: Address | undefined
  /**
   * Shared secrets for mutual authentication: 1 to 4, each of 16 to 256 bytes. Two nodes connect if they have
   * any secret in common. To rotate, add the new secret everywhere, then remove the old one. Default: none,
   * so peers need no secret.
   */
  readonly secrets?: readonly Uint8Array[]
  /**
   * Peers without secrets are admitted, even beside `secrets`. A listener beyond loopback needs this, `secrets`
   * or `tls`. Default false.
   */
  readonly isNetworkTrusted?: boolean
  /** Enables mutual TLS 1.3. The `memory` transport rejects it with `ERR_SKEIN_INVALID_OPTION`. */
  readonly tls?: TlsOptions
}

/** Certificates as PEM strings: the normalised form of `CertificateOptions` that a transport takes. */
export interface TlsOptions {
  /** The node's certificate, followed by any intermediate certificates. */
  readonly cert: string
  /** The certificate's private key. */
  readonly key: string
  /** The trusted certificate authorities (CAs), which sign the nodes' certificates. */
  readonly ca: string
  /** Certificate revocation lists, one per CA. */
  readonly crl?: string | undefined
}

/** The content of a file of certificates or keys: PEM as text or bytes, or DER as bytes. */
export type PemOrDer = string | Uint8Array

/** Certificate options, as in `node:tls`. Each node's certificate must be valid for its advertised host. */
export interface CertificateOptions {
  /** The node's certificate and any intermediate certificates. Required without `pfx`. */
  readonly cert?: PemOrDer | readonly PemOrDer[] | undefined
  /** The private key. An array must have exactly one item. Required without `pfx`. */
  readonly key?:
    | PemOrDer
    | readonly (PemOrDer | { pem: PemOrDer; passphrase?: string | undefined })[]
    | undefined
  /** The only certificate authorities (CAs) to trust. Default: those in `pfx`. */
  readonly ca?: PemOrDer | readonly PemOrDer[] | undefined
  /** A PKCS #12 file, instead of `cert` and `key`. An array must have exactly one item. */
  readonly pfx?:
    | Uint8Array
    | readonly (Uint8Array | { buf: Uint8Array; passphrase?: string | undefined })[]
    | undefined
  /** The passphrase of an encrypted `key` or `pfx`. */
  readonly passphrase?: string | undefined
  /** Certificate revocation lists. If set, every CA in a peer's chain needs an unexpired list. */
  readonly crl?: PemOrDer | readonly PemOrDer[] | undefined
}

export type LinkDownReason =
  | 'closedByPeer'
  | 'resetByPeer'
  | 'superseded'
  | 'goodbye'
  | 'badInput'
  | 'quarantined'
  | 'disconnected'
  | 'outboxFull'
  | 'ioError'

export type TransportEvent =
  /** A control link is up. Each new socket increments `session`. Messages of earlier sessions may be lost. */
  | {
      readonly type: 'linkUp'
      readonly peer: PeerHello
      readonly session: number
      /** The highest protocol version that both ends speak. */
      readonly protocolVersion: number
      /** The peer accepts the system lanes. A standalone transport does not. */
      readonly hasSystemLanes?: true
      /** The address that the peer advertises, if a standalone transport has dialled it at another one. */
      readonly advertised?: Address
      /** On a standalone transport: the peer has dialled, so its address is only its own claim. */
      readonly isInbound?: true
      /** On a standalone transport: a host in the peer's certificate, if that lacks the dialled host. */
      readonly certifiedHost?: string
    }
  /** The link is down, and is redialled if still needed. Replacing a socket emits only `linkUp`. */
  | {
      readonly type: 'linkDown'
      readonly uid: Uid
      readonly session: number
      readonly reason: LinkDownReason
    }
  /** A complete message from the peer, ordered within its session. The receiver may retain `bytes`. */
  | { readonly type: 'message'; readonly uid: Uid; readonly session: number; readonly bytes: Uint8Array }
  /** A dial failed and is retried after `retryInMs`. `noDescriptors`: no file descriptors are left. */
  | {
      readonly type: 'gated'
      readonly address: Address
      readonly reason: 'refused' | 'timeout' | 'unreachable' | 'handshake' | 'noDescriptors'
      readonly attempts: number
      readonly retryInMs: number
      /** For `timeout` on a standalone transport: TCP had connected, and only the handshake was slow. */
      readonly isAccepted?: true
      /** The error code, if the lookup of the host name failed. `ETIMEOUT` if it has not answered. */
      readonly lookupFailure?: string
    }
  /**
   * The peer refused the handshake. The dial is retried unless the reason is `quarantined` or `sameUid`.
   * `isUnproven` marks a refusal that no shared secret authenticates: it is always retried, and `by` is
   * unverified.
   */
  | {
      readonly type: 'refused'
      readonly address: Address
      readonly by: Uid
      readonly reason: RefusalReason
      readonly isUnproven?: true
      /** For `unauthenticated`: a problem that this node found in its own certificate. */
      readonly ownCertificate?: CertificateFault
    }
  /**
   * Suspicion of a watched peer started or ended. `gone`: two dials were refused, or another uid answered.
   */
  | {
      readonly type: 'suspicion'
      readonly uid: Uid
      readonly suspected: boolean
      readonly cause: 'silence' | 'gone'
      readonly phi: number
      readonly silentMs: number
    }
  /** A watched peer's event loop has been blocked, or its process frozen, for `loopAgeMs`; or it recovered. */
  | { readonly type: 'stalled'; readonly uid: Uid; readonly stalled: boolean; readonly loopAgeMs: number }
  /** A dial meant for `expected` was answered by another incarnation. */
  | {
      readonly type: 'identityChanged'
      readonly address: Address
      readonly expected: Uid
      readonly actual: PeerHello
    }
  /** Outcome of `probe`. */
  | { readonly type: 'probed'; readonly uid: Uid; readonly outcome: 'alive' | 'gone' | 'unknown' }
  /** A peer has quarantined this incarnation. */
  | {
      readonly type: 'quarantinedBy'
      readonly uid: Uid
      readonly address: Address
      readonly reason: QuarantineReason
    }
  /** This process was paused for `gapMs`. The pause does not count as silence of peers. */
  | { readonly type: 'paused'; readonly gapMs: number }
  /**
   * A data lane is open, dialled by either side. Of two sockets for one lane, keep the one with the higher
   * `(dial, dialler)`. The receiver owns the socket, and must attach to it or destroy it.
   */
  | {
      readonly type: 'laneOpened'
      readonly peer: PeerHello
      readonly lane: LaneName
      readonly dial: number
      readonly dialler: Uid
      readonly socket: LaneSocket
      /** Both ends enable `unixSockets`, and report the same host and network namespace. */
      readonly isSameHost?: true
      /** With TLS, what the peer has presented. The receiver must close the lane once its trust is withdrawn. */
      readonly certificate?: PeerCertificate
    }
  /** `openLane` failed and is not retried. `noLink`: the control link was down. */
  | {
      readonly type: 'laneFailed'
      readonly uid: Uid
      readonly lane: LaneName
      readonly dial: number
      readonly reason: 'noLink' | 'refused' | 'timeout' | 'unreachable' | 'handshake' | 'noDescriptors'
      readonly lookupFailure?: string
    }
  /** A recorded heartbeat. `sentMs` is on the sender's monotonic clock, and `arrivedMs` on the local one. */
  | {
      readonly type: 'beat'
      readonly uid: Uid
      readonly session: number
      readonly sequence: number
      readonly sentMs: number
      readonly arrivedMs: number
    }
  /** A connection was closed because of invalid input. */
  | ({
      readonly type: 'badInput'
      readonly remote: string
      readonly reason: BadInputReason
      /** The peer sent an HTTP request. */
      readonly isHttp?: true
      /** For `unauthenticated`: why the peer's certificate was rejected. */
      readonly certificate?: CertificateFault
      /** For `unauthenticated`: a problem that this node found in its own certificate. */
      readonly ownCertificate?: CertificateFault
    } & Partial<Stranger>)

/** A peer that shares no secret with this node. Its identity is unverified. */
export interface Stranger {
  readonly peer: PeerHello
  readonly secrets: SecretMismatch
}

export type SendResult = 'sent' | 'noLink' | 'outboxFull'

/** Failure detector statistics for one peer. Times are in milliseconds and exclude local pauses. */
export interface PeerDetection {
  readonly observedMs: number
  readonly beats: number
  /** False positives: suspicions that a later heartbeat ended. `mistakenMs` is their total duration. */
  readonly mistakes: number
  readonly mistakenMs: number
  /** The silence after which the peer would currently be suspected. */
  readonly suspectAfterMs: number
  /** The mean and standard deviation of the heartbeat delay beyond the requested interval. */
  readonly latenessMeanMs: number
  readonly latenessDeviationMs: number
  /** Results for alternative thresholds, at multiples (`SHADOW_FACTORS`) of the tolerated delay. */
  readonly shadows: readonly Shadow[]
}

/** The current state of a linked or watched peer, for operators and metrics. */
export interface PeerStatus {
  readonly uid: Uid
  readonly address: Address
  readonly linked: boolean
  readonly watched: boolean
  /** The suspicion level. It can be infinite (null in JSON). */
  readonly phi: number
  readonly silentMs: number
  readonly loopAgeMs: number
  /** Last round trip measured by an echo; NaN (null in JSON) before the first. */
  readonly rttMs: number
  readonly outboxBytes: number
  /** All zero until the peer's detector has started. */
  readonly detection: PeerDetection
  /** The open data lanes, if any. A lane opens with the first message and closes when idle. */
  readonly lanes?: readonly LaneStatus[]
}

/** Monotonic counters with stable names. `badInput.<reason>` has one key per reason. */
export type TransportCounters = Readonly<Record<string, number>>

export interface Transport {
  readonly kind: TransportKind
  /** False if heartbeats depend on the event loop. `stalled` is then never reported. */
  readonly reportsStalls: boolean
  /**
   * Binds and listens. Resolves with the advertised address. Rejects with `ERR_SKEIN_BIND`. `sink` is called
   * with every batch until `close` is called.
   */
  start(sink: (batch: readonly TransportEvent[]) => void): Promise<Address>
  /** Maintains a link to `address`, redialling as needed. `uid` is the expected incarnation, if known. */
  connect(address: Address, uid?: Uid): void
  /**
   * Cancels `connect` and closes the link with a goodbye. The link stays open while either end watches the
   * other: for example, a seed may be watching the node that has just joined through it.
   */
  disconnect(address: Address): void
  /**
   * Copies bytes into the control link's queue. Never blocks or drops silently. Set `hasMore` if another
   * `send` follows immediately: the write may then wait for it, up to 100 ms.
   */
  send(uid: Uid, bytes: Uint8Array, hasMore?: boolean): SendResult
  /**
   * Dials a data lane to a linked peer, at `address` or else at the one in its `linkUp`. Exactly one
   * `laneOpened` or `laneFailed` follows, unless the transport closes or the peer is quarantined first. On
   * success, the peer also gets a `laneOpened`.
   */
  openLane(uid: Uid, lane: LaneName, dial: number, address?: Address): void
  /**
   * Standalone only: finds out which incarnation answers a new connection to `address`. It dials a lane for `NO_UID`,
   * which needs no link and never opens. So one `laneFailed` follows, directly after an `identityChanged` if an
   * authenticated process has answered. If that is this node, only its uid is valid. With TLS, the certificate must
   * have `serverName`.
   */
  sample?(address: Address, dial: number, serverName: string): void
  /** Starts monitoring a peer: maintains a link, requests heartbeats and reports suspicion. Idempotent. */
  watch(uid: Uid, address: Address): void
  unwatch(uid: Uid): void
  /**
   * Changes the settings for all peers. Discards the detectors' samples, but current silence still counts.
   */
  setHeartbeat(heartbeat: HeartbeatOptions): void
  /** Emits a `beat` event per heartbeat from a watched peer. Some are skipped if the sink falls behind. */
  recordBeats(on: boolean): void
  /** Checks `uid` with a new connection, even if it is linked, and emits one `probed` event. */
  probe(uid: Uid, address: Address): void
  /** Permanently blocks traffic to and from this incarnation. A linked peer is told the reason. */
  quarantine(uid: Uid, reason: QuarantineReason): void
  /** A hint that this incarnation was removed, so its bookkeeping may be freed. It affects no traffic. */
  noteRemoved?(uid: Uid): void
  /** Delivers pending events synchronously, so that a timer cannot overtake them. */
  drain(): void
  peers(): readonly PeerStatus[]
  counters(): TransportCounters
  /**
   * Replaces the certificates for new connections. Throws `ERR_SKEIN_INVALID_OPTION` if TLS is off.
   *
   * If `tls` lacks a former authority or has other revocation lists, all links go down, and are redialled if still
   * needed. A handshake in progress completes first, because a failed dial would fail the calls of a valid peer.
   */
  setTls?(tls: TlsOptions): void
  /**
   * With TLS, checks the certificates of later dials to `address` against `name` instead of its host. An empty
   * name ends that.
   */
  setServerName?(address: Address, name: string): void
  /** Sends a goodbye on every link, drains and closes. Idempotent. No event follows. */
  close(): Promise<void>
}

/** Creates a custom implementation of `Transport`. */
export type TransportFactory = (options: TransportOptions) => Transport
