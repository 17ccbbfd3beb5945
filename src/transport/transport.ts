/**
 * The transport contract: addresses, incarnations and bytes. It knows nothing of membership.
 *
 * A transport owns the listener, dialling with back-off, the handshake, one control link per pair of
 * incarnations, heartbeats in both directions, suspicion, and the enforcement of quarantine. Three adapters
 * keep this contract and pass one test suite: `native` (the addon's own thread), `net` (`node:net`) and
 * `memory` (simulated streams and a virtual clock).
 *
 * Events arrive in batches, in the order in which they happened on that transport. An adapter never calls the
 * sink from inside a command, and never throws because of a peer.
 */
import type { Address, Uid } from '../core/model/address.js'
import type { Shadow } from '../detectors/detection-tally.js'
import type { LaneSocket } from './lane-socket.js'

export type TransportKind = 'native' | 'net' | 'memory'

/** Why a handshake was refused; the names are those of the wire. */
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

export type QuarantineReason = 'removedAfterDown' | 'reliableDeliveryFailed' | 'deathWatch' | 'operator'

/** Why a connection was closed because of what came in on it. Each has a counter of the same name. */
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
 * How the secrets of two nodes do not fit. `onlyHere`: this node has one, the other none. `onlyThere`: the other way round. `differ`: both
 * have some, and share none.
 */
export type SecretMismatch = 'onlyHere' | 'onlyThere' | 'differ'

/** What a certificate is refused for. `crlExpired`: the list of revocations is out of date. `invalid`: anything else. */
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

/** Lanes of user messages. Each is a socket of its own, beside the control link. */
export type DataLane = 'ordinary' | 'large'

/**
 * Why a lane between two processes that name the same host has stayed on TCP:
 * - `noSocket`: no Unix socket could be made or reached: no descriptor is left, or a sandbox forbids it.
 * - `proxy`: a proxy, or a translation of addresses, stands between the two.
 * - `otherHost`: the peer's address is none of this host; its machine is a clone of this one.
 * - `stranger`: who answered on the Unix socket has not shown that it is the peer, or the kernel names another user than the peer does.
 */
export type WhyNotUnix = (typeof WHY_NOT_UNIX)[number]
export const WHY_NOT_UNIX = ['noSocket', 'proxy', 'otherHost', 'stranger'] as const

/** What carries a lane: a TCP connection, with or without TLS; a Unix socket; or another member, around a link that is cut. */
export type LaneCarrier = 'tcp' | 'unix' | 'member'

/** A data lane that is open. */
export interface LaneStatus {
  readonly lane: DataLane
  readonly over: LaneCarrier
  /** Where both ends would have taken a Unix socket, and it is on TCP. */
  readonly whyNotUnix?: WhyNotUnix
}

/** What a hello said: the other end of a link. */
export interface PeerHello {
  readonly uid: Uid
  readonly nodeId: string
  /** The advertised address: the one to dial and to name. */
  readonly address: Address
  readonly bind: Address
}

export interface TransportIdentity {
  readonly cluster: string
  readonly nodeId: string
  readonly uid: Uid
}

/**
 * Parts of detection that can be switched off, to see what each is worth:
 * - `nativeBeats`: beats leave from the native thread. Off: a beat waits for the JavaScript loop, as if a timer there had sent it.
 * - `ownPauses`: what this process was late is not charged to others.
 * - `sharedLateness`: while most peers are late at once, suspicion waits for one more interval: it is more likely us.
 * - `localHealth`: a node that was late or got beats late itself is more patient with others.
 * - `refusals`: a process whose port refuses connections twice is gone. Off: it is detected by its silence.
 * - `sendTimes`: a burst of beats after a lost segment counts with the rhythm at which they were sent.
 * - `flapDamping`: who was unreachable again and again must be heard for longer each time before it counts as reachable.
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

/** Beats, and when their absence is suspicious. All times in milliseconds. */
export interface HeartbeatOptions {
  /** Default 1000; 20 to 60_000. */
  readonly intervalMs: number
  /** Every n-th beat asks for an echo (round-trip time). Default 10. */
  readonly echoEvery: number
  /** Suspicion threshold of the phi accrual detector. Default 8. */
  readonly phiThreshold: number
  /** Silence that is forgiven before phi starts to rise. Default: two intervals, 2000, at least 300; `net`: at least 5000. */
  readonly acceptablePauseMs: number
  /** Floor of the deviation, so that a steady link does not become nervous. Default: a fiftieth of the interval, 20. */
  readonly minStdDeviationMs: number
  /** Inter-arrival samples kept. Default 200. */
  readonly windowSize: number
  /** Loop age from which a peer is reported stalled. Default 2000. */
  readonly stalledAfterMs: number
  /** Parts that are switched off, for comparison. Default none. */
  readonly without?: readonly DetectionPart[]
}

/** Dialling. All times in milliseconds. */
export interface DialOptions {
  /** TCP connect and handshake together. Default 1000. */
  readonly connectTimeoutMs: number
  /** First back-off; doubles, with full jitter. Default 100. */
  readonly backoffMinMs: number
  /** Cap of the back-off for a peer that is not watched. Default 10_000. */
  readonly backoffMaxMs: number
  /** Cap of the back-off for a watched peer, so that healing is quick. Default 1000. */
  readonly backoffWatchedMaxMs: number
  /** Pause between a first refused connection and the second that confirms a process is gone. Default 50. */
  readonly confirmGoneMs: number
}

export interface TransportOptions {
  readonly identity: TransportIdentity
  readonly listen: Address
  /** What the hello names; its port 0 means the port bound. Default: the bound address. */
  readonly advertise?: Address
  readonly heartbeat: HeartbeatOptions
  readonly dial: DialOptions
  /** True: lanes to a peer on this host that says the same move to Unix sockets. Default false. */
  readonly unixSockets?: boolean
  /**
   * Secrets, 1 to 4 of 16 to 256 bytes: a peer must prove that it knows one of them, and is shown the same. Ours is any that both ends
   * know, so that one is rotated by adding the new one everywhere, then removing the old. Default: none, everybody is let in.
   */
  readonly secrets?: readonly Uint8Array[]
  /** TLS 1.3 with mutual authentication. On `native` and `net`; a transport in memory refuses it with `ERR_SKEIN_INVALID_OPTION`. */
  readonly tls?: TlsOptions
}

/** Certificates as PEM texts: the plainest form of `CertificateOptions`, and the one that a transport is given. */
export interface TlsOptions {
  /** The node's certificate, then those between it and an authority. */
  readonly cert: string
  /** Its private key. */
  readonly key: string
  /** Whom to trust: the authorities that sign the nodes' certificates. */
  readonly ca: string
  /** Lists of revoked certificates, one of each authority. */
  readonly crl?: string | undefined
}

/** The content of a file of certificates or keys: PEM as text or bytes, or DER as bytes. */
export type PemOrDer = string | Uint8Array

/** Certificates, by the names and in the forms of `node:tls`. Each node's certificate must name the host that it advertises. */
export interface CertificateOptions {
  /** The node's certificate, and those between it and an authority. Required without `pfx`. */
  readonly cert?: PemOrDer | readonly PemOrDer[] | undefined
  /** Its private key; a list has one. Required without `pfx`. */
  readonly key?:
    | PemOrDer
    | readonly (PemOrDer | { pem: PemOrDer; passphrase?: string | undefined })[]
    | undefined
  /** Whom to trust, and nobody else: the authorities that sign the nodes' certificates. Default: those in `pfx`. */
  readonly ca?: PemOrDer | readonly PemOrDer[] | undefined
  /** Key and certificates as PKCS #12, in place of `cert` and `key`; a list has one. */
  readonly pfx?:
    | Uint8Array
    | readonly (Uint8Array | { buf: Uint8Array; passphrase?: string | undefined })[]
    | undefined
  /** Of an encrypted `key`, or of `pfx`. */
  readonly passphrase?: string | undefined
  /** Lists of revoked certificates. With any, each authority in a peer's chain must have one that has not expired. */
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
  /** A control link is open. `session` rises by one for each new socket of this pair: what was sent on an earlier one may be lost. */
  | { readonly type: 'linkUp'; readonly peer: PeerHello; readonly session: number }
  /** The link's last socket is gone. A dial follows by itself while the peer is wanted. A superseding socket raises `linkUp` only. */
  | {
      readonly type: 'linkDown'
      readonly uid: Uid
      readonly session: number
      readonly reason: LinkDownReason
    }
  /** Bytes the peer handed to `send`, whole, in order within a session. The view is the receiver's to keep. */
  | { readonly type: 'message'; readonly uid: Uid; readonly session: number; readonly bytes: Uint8Array }
  /** A dial failed; the next one follows after `retryInMs`. `noDescriptors`: this process, or its machine, can open no socket. */
  | {
      readonly type: 'gated'
      readonly address: Address
      readonly reason: 'refused' | 'timeout' | 'unreachable' | 'handshake' | 'noDescriptors'
      readonly attempts: number
      readonly retryInMs: number
    }
  /**
   * The peer refused our hello. It is dialled again with back-off unless the reason is final (`quarantined`, `sameUid`).
   * `isUnproven`: there is a secret, and who refuses does not prove to know it; then nothing is final, and `by` is what it says.
   */
  | {
      readonly type: 'refused'
      readonly address: Address
      readonly by: Uid
      readonly reason: RefusalReason
      readonly isUnproven?: true
      /** Of `unauthenticated`: what this node finds wrong with its own certificate. */
      readonly ownCertificate?: CertificateFault
    }
  /** Verdict about a watched peer. `gone`: the process is no longer there (refused twice, or another uid answered). */
  | {
      readonly type: 'suspicion'
      readonly uid: Uid
      readonly suspected: boolean
      readonly cause: 'silence' | 'gone'
      readonly phi: number
      readonly silentMs: number
    }
  /** A watched peer beats, but its JavaScript loop has not turned for `loopAgeMs`; or it turns again. */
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
  /** A peer says that this incarnation is quarantined there. */
  | {
      readonly type: 'quarantinedBy'
      readonly uid: Uid
      readonly address: Address
      readonly reason: QuarantineReason
    }
  /** This process itself was not scheduled for `gapMs`; no peer was charged for it. */
  | { readonly type: 'paused'; readonly gapMs: number }
  /**
   * A data lane to `peer` is open, dialled by either side. `(dial, dialler)` orders the sockets of one lane: of two, the higher is
   * to be kept. The receiver owns the socket, and must attach to it or destroy it.
   */
  | {
      readonly type: 'laneOpened'
      readonly peer: PeerHello
      readonly lane: DataLane
      readonly dial: number
      readonly dialler: Uid
      readonly socket: LaneSocket
      /** Both ends have `unixSockets`, and name the same host and network namespace. */
      readonly isSameHost?: true
    }
  /** An `openLane` came to nothing; it is not repeated by itself. `noLink`: there was no control link to open it beside. */
  | {
      readonly type: 'laneFailed'
      readonly uid: Uid
      readonly lane: DataLane
      readonly dial: number
      readonly reason: 'noLink' | 'refused' | 'timeout' | 'unreachable' | 'handshake' | 'noDescriptors'
    }
  /** While beats are recorded: one from a watched peer. Both times are monotonic, each on the clock of its own machine. */
  | {
      readonly type: 'beat'
      readonly uid: Uid
      readonly session: number
      readonly sequence: number
      readonly sentMs: number
      readonly arrivedMs: number
    }
  /** A connection was closed because of what it sent; nothing else changed. */
  | ({
      readonly type: 'badInput'
      readonly remote: string
      readonly reason: BadInputReason
      /** Of `unauthenticated`: what the peer's certificate is refused for. */
      readonly certificate?: CertificateFault
      /** Of `unauthenticated`: what this node finds wrong with its own certificate. */
      readonly ownCertificate?: CertificateFault
    } & Partial<Stranger>)

/** Somebody who shares no secret with this node, as he names himself: nothing of it is proven. */
export interface Stranger {
  readonly peer: PeerHello
  readonly secrets: SecretMismatch
}

export type SendResult = 'sent' | 'noLink' | 'outboxFull'

/** What the detector of one peer has done, and would have done with other thresholds. Times in milliseconds, without our own pauses. */
export interface PeerDetection {
  readonly observedMs: number
  readonly beats: number
  /** Suspicions that a beat has ended, and how long they lasted in all. */
  readonly mistakes: number
  readonly mistakenMs: number
  /** Silence after which it would be suspected now. */
  readonly suspectAfterMs: number
  /** By how much beats come later than the interval asked for, on average, and how much that varies. */
  readonly latenessMeanMs: number
  readonly latenessDeviationMs: number
  /** Thresholds at multiples (`SHADOW_FACTORS`) of what is tolerated beyond the usual interval. */
  readonly shadows: readonly Shadow[]
}

/** What a transport can say of a watched peer at any time, for operators and metrics. */
export interface PeerStatus {
  readonly uid: Uid
  readonly address: Address
  readonly linked: boolean
  readonly watched: boolean
  readonly phi: number
  readonly silentMs: number
  readonly loopAgeMs: number
  /** Last round trip measured by an echo; NaN before the first. */
  readonly rttMs: number
  readonly outboxBytes: number
  /** Zeros for a peer that is not watched, or not yet. */
  readonly detection: PeerDetection
  /** Its data lanes that are open; absent while there is none. They open with the first message, and close when idle. */
  readonly lanes?: readonly LaneStatus[]
}

/** Names and monotonic values. Keys are stable; `badInput.<reason>` has one key per reason. */
export type TransportCounters = Readonly<Record<string, number>>

export interface Transport {
  readonly kind: TransportKind
  /** False where beats depend on the JavaScript loop: `stalled` is then never reported. */
  readonly reportsStalls: boolean
  /**
   * Binds and listens. Resolves with the advertised address. Rejects with `ERR_SKEIN_BIND`.
   * `sink` is called with every batch until `close` resolves.
   */
  start(sink: (batch: readonly TransportEvent[]) => void): Promise<Address>
  /** Wants a link to `address`: dials until it is up, and again whenever it falls. `uid` is the incarnation expected there, if known. */
  connect(address: Address, uid?: Uid): void
  /**
   * Withdraws `connect`: stops dialling, and closes a link to `address` with a goodbye, unless the peer is watched from here or
   * has asked for our beats; such a link stays until neither end needs it: a seed that is dropped after joining may be watching us.
   */
  disconnect(address: Address): void
  /**
   * Queues bytes on the control link to `uid`. Copies. Never blocks, never drops silently. `hasMore`: another `send` follows at once, and these bytes
   * may wait for it, 100 ms at most.
   */
  send(uid: Uid, bytes: Uint8Array, hasMore?: boolean): SendResult
  /**
   * Dials a data lane to a linked peer, with this dial number, at the address it advertises. One `laneOpened` or `laneFailed` follows.
   * The peer hears of it by a `laneOpened` of its own.
   */
  openLane(uid: Uid, lane: DataLane, dial: number): void
  /** Starts observing a peer: wants a link, asks for its beats, reports suspicion. Idempotent. */
  watch(uid: Uid, address: Address): void
  unwatch(uid: Uid): void
  /** For all peers from now on. Their silence so far goes on to count; what was learnt of their rhythm does not. */
  setHeartbeat(heartbeat: HeartbeatOptions): void
  /** Raises a `beat` for every heartbeat from a watched peer, until it is switched off. When nobody reads, some are left out. */
  recordBeats(on: boolean): void
  /** Dials `uid` afresh, beside any link it has, and reports `probed` once. */
  probe(uid: Uid, address: Address): void
  /** Never delivers from or to this incarnation again; tells it why, if it is linked. */
  quarantine(uid: Uid, reason: QuarantineReason): void
  /** Delivers at once what has arrived and not been handed to the sink, so that a timer never overtakes it. */
  drain(): void
  peers(): readonly PeerStatus[]
  counters(): TransportCounters
  /** New certificates, for connections from now on. Rejected by transports without TLS, with `ERR_SKEIN_INVALID_OPTION`. */
  setTls?(tls: TlsOptions): void
  /** Says goodbye on every link, drains, closes. Idempotent; no event follows. */
  close(): Promise<void>
}
