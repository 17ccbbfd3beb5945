/** The handle of a running node, as users see it. `MemberNode` implements it. */
import type { WhatIf } from '../core/downing/decide-all.js'
import type { ClusterState, Member } from '../core/model/model.js'
import type { Troubles } from '../core/view/troubles.js'
import type { Answers, RequestAllOptions } from '../messaging/broadcast/answers.js'
import type { Payload } from '../messaging/bytes.js'
import type { Fixed, Sendable } from '../messaging/codecs/message-type.js'
import type { Interceptor } from '../messaging/dispatch/interceptors.js'
import type { MessageHeaders } from '../messaging/headers.js'
import type { Messaging } from '../messaging/messaging.js'
import type { ListenOptions, Registration } from '../messaging/registration.js'
import type { Router } from '../messaging/routing/router.js'
import type { RouterOptions } from '../messaging/routing/router-options.js'
import type { CertificateOptions, DataLane, PeerStatus } from '../transport/transport.js'
import type { DeathWatchHandle, WatchOptions } from './death-watches.js'
import type { DetectionReport } from './detection/report.js'
import type { ClusterExplanation } from './diagnostics/explanation.js'
import type { Health } from './diagnostics/health.js'
import type { BeatListener } from './diagnostics/heartbeat-recorder.js'
import type { Closed, EventOf, ShellEventType, StreamItem } from './events/events.js'
import type { ExitTask } from './lifecycle/exit-tasks.js'
import type { NodeReference } from './messaging/member-lookup.js'
import type { Operator } from './operator.js'
import type { WaitOptions } from './waits.js'

export interface EventsOptions {
  /** Unread items an iterator holds before it is ended with `ERR_SKEIN_EVENTS_OVERFLOW`. Default 10_000. */
  readonly bufferMax?: number | undefined
  /** Ends the iterator when it fires, as leaving the loop would. */
  readonly signal?: AbortSignal | undefined
}

export interface LeaveOptions {
  /** How long to wait for the removal. Default 30_000. */
  readonly timeoutMs?: number | undefined
}

export interface ShutdownOptions {
  /** How long to try to leave before the node is closed; 0 closes it at once. Default 20_000. */
  readonly timeoutMs?: number | undefined
}

export interface SendToAllOptions {
  /** Only members with this role. */
  readonly role?: string | undefined
  /** This node too. Default false. */
  readonly includeSelf?: boolean | undefined
  /** Texts that travel beside the message. */
  readonly headers?: MessageHeaders | undefined
}

/**
 * It stays the same while incarnations of the node come and go (`rejoin`): what was registered goes on. From the event `rejoining` to `rejoined` there
 * are no members, and what takes one throws `ERR_SKEIN_NOT_MEMBER`, which is `retryable`.
 */
export interface Membership extends Messaging<NodeReference>, AsyncDisposable, EventTarget {
  /** This node, as a member. */
  readonly self: Member
  /** The cluster as this node sees it: immutable, and the same object until something changes. */
  readonly state: ClusterState
  /**
   * Resolves with the state as soon as `predicate` holds for it: now, or after a change. Rejects with what it throws, `ERR_SKEIN_TIMEOUT`, `_ABORTED` or `_CLOSED`.
   *
   * ```ts
   * await cluster.until((state) => state.members.length >= 3, { timeoutMs: 10_000 })
   * ```
   */
  until(predicate: (state: ClusterState) => unknown, options?: WaitOptions): Promise<ClusterState>
  /** Whether this node is to be given work, and why not: what `/health/ready` answers, for a server of one's own. */
  health(): Health
  /** For those who run or measure a cluster. */
  readonly operator: Operator
  /** Why the cluster is as it is: who blocks convergence, who accuses whom, what the downing strategy waits for. */
  explain(): ClusterExplanation
  /** @deprecated `cluster.operator.troubles()` */
  troubles(): Troubles
  /** How crashes are detected: what was asked for, what is set, and what it achieves, with what other thresholds would have done. */
  detection(): DetectionReport
  /** @deprecated `cluster.operator.whatIf()` */
  whatIf(): readonly WhatIf[]
  /** Resolves when the node has ended and does not come back, with the reason. Never rejects. */
  readonly closed: Promise<Closed>

  /**
   * A snapshot, then every later event in order. Ends when the node has closed; iterators are independent, and
   * leaving the loop unsubscribes. Throws `ERR_SKEIN_EVENTS_OVERFLOW` into a reader that falls behind.
   */
  events(options?: EventsOptions): AsyncIterableIterator<StreamItem, undefined> & Disposable

  /** Calls `listener` for every later event of this type: until the signal fires, or what this returns is called or disposed. */
  on<T extends ShellEventType>(
    type: T,
    listener: (event: EventOf<T>) => void,
    options: ListenOptions,
  ): Registration
  /**
   * Calls `listener` for every later event of this type, until `off`. An error it throws is logged and thrown again from a
   * task of its own (`uncaughtException`); the node and other listeners are unaffected.
   */
  on<T extends ShellEventType>(type: T, listener: (event: EventOf<T>) => void): this
  /** Resolves with the next event of this type. Rejects with `ERR_SKEIN_TIMEOUT`, `_ABORTED` or `_CLOSED`. */
  once<T extends ShellEventType>(type: T, options?: WaitOptions): Promise<EventOf<T>>
  /** Calls `listener` for the next event of this type. */
  once<T extends ShellEventType>(type: T, listener: (event: EventOf<T>) => void): this
  /** Takes a listener away. */
  off<T extends ShellEventType>(type: T, listener: (event: EventOf<T>) => void): this

  /** Puts `interceptor` around every message, request and stream that goes out or comes in; the first one is the outermost. Returns what takes it away. */
  use(interceptor: Interceptor, options?: ListenOptions): Registration

  /**
   * Declares a member down: it is removed for good and quarantined. Irrevocable for that incarnation; its nodeId may
   * come back as a new one. The word spreads by itself; `memberRemoved` tells when it is done.
   *
   * Throws `ERR_SKEIN_NOT_MEMBER`, `ERR_SKEIN_CLOSED`.
   */
  down(node: NodeReference): void

  /**
   * An operator's word to the survivors of a lost majority: the members in reach go on without `nodes`, however few they are, and are a
   * cluster of their own from then on. `nodes` must be all that cannot be reached, as `state.unreachable` has them.
   *
   * Throws `ERR_SKEIN_NOT_MEMBER`, `ERR_SKEIN_CLOSED`, `ERR_SKEIN_INVALID_OPTION`.
   */
  goOnWithout(nodes: readonly NodeReference[]): void

  /**
   * An operator's word to a node that is in no cluster, and waits for others before it founds one (event `foundingWaits`): it founds one now. Only
   * where no cluster of this name can be running: else there are two until they meet. False where this node does not look for a cluster: nothing was done.
   */
  found(): boolean

  /**
   * The end of a service: leaves, and closes if that takes longer than `timeoutMs`. Resolves with how the node has ended, `left` or not, and never rejects.
   * May be called at any time, and again. Throws `ERR_SKEIN_INVALID_OPTION` at once.
   *
   * ```ts
   * process.once('SIGTERM', () => cluster.shutdown())
   * ```
   */
  shutdown(options?: ShutdownOptions): Promise<Closed>

  /**
   * Leaves gracefully: resolves once this node is removed and closed. Nobody is quarantined. Called again, it
   * waits for the same removal; on a closed node it resolves at once. Requests and streams that it has taken are answered first, within the 10 s
   * that `beforeExit` has; so a handler that awaits this waits for itself.
   *
   * Rejects with `ERR_SKEIN_LEAVE_TIMEOUT` (still leaving), `ERR_SKEIN_CLOSED` (ended otherwise meanwhile).
   */
  leave(options?: LeaveOptions): Promise<void>
  /** Asks another member to leave, and waits for its removal. Rejects with `ERR_SKEIN_NOT_MEMBER` too. */
  leave(node: NodeReference, options?: LeaveOptions): Promise<void>

  /**
   * Quarantines a member as seen from here: this node never exchanges anything with that incarnation again, and tells it so; it
   * must restart to come back. Membership is not touched: it becomes unreachable, and `down` or the strategy ends it.
   * Throws `ERR_SKEIN_NOT_MEMBER`, `ERR_SKEIN_CLOSED`, `ERR_SKEIN_INVALID_OPTION` (of this node itself).
   */
  quarantine(node: NodeReference): void

  /**
   * Tells of the end of another member: its goodbye, its removal or, with `failAfterMs`, its silence. Being unreachable alone
   * never fires it. Watches are independent of each other. Throws `ERR_SKEIN_NOT_MEMBER`, `ERR_SKEIN_CLOSED`, `ERR_SKEIN_INVALID_OPTION`.
   */
  watch(node: NodeReference, options?: WatchOptions): DeathWatchHandle

  /**
   * What this node tells of itself from now on, in place of what it told before: `member.metadata` everywhere, and a
   * `metadataChanged` event. At most 32 pairs, 1 KiB. Throws `ERR_SKEIN_INVALID_OPTION`, `ERR_SKEIN_CLOSED`.
   */
  setMetadata(metadata: Readonly<Record<string, string>>): void

  /**
   * A `broadcast` event on every member, this one included, once each; also on those that this node has no connection to.
   * Carried by gossip, so at most 512 bytes, and at most 16 in ten seconds: for news, not for data; `sendToAll` sends
   * data. Throws `ERR_SKEIN_BROADCASTS_FULL`, `ERR_SKEIN_INVALID_OPTION`, `ERR_SKEIN_CLOSED`.
   */
  broadcast(name: string, bytes: Payload): void

  /**
   * Prepares to shut down the whole cluster: from now on nobody joins or comes up. `state.shutdown` is `ready`, and the event
   * `shutdownReady`, once every member knows; then all may leave in any order. There is no way back but a new cluster.
   */
  prepareShutdown(): void

  /**
   * Runs `task` when this node is exiting, before it is removed: the cluster waits for it, at most 10 s. Returns what takes
   * it back.
   */
  beforeExit(task: ExitTask): Registration
  /** The same; what `task` returns or resolves with is ignored. */
  beforeExit(task: () => unknown): Registration

  /** Closes abruptly: peers see this node become unreachable, and it stays a member until it is down. Idempotent. */
  close(): Promise<void>

  /** Sends a value of a `message()` type to every other member that is up and reachable; returns and throws as for bytes. */
  sendToAll<Given>(type: Sendable<Given>, value: Fixed<Given>, options?: SendToAllOptions): number
  /**
   * Sends to every other member that is up and reachable, and returns to how many. Fire and forget: of a member that there is no room for a dead letter
   * tells. Throws `ERR_SKEIN_INVALID_OPTION`, `ERR_SKEIN_FRAME_TOO_LARGE`, `ERR_SKEIN_CLOSED`; then nothing was sent.
   */
  sendToAll(topic: string, bytes: Payload, options?: SendToAllOptions): number
  /** Asks every member with a value of a `message()` type; the answers are values. Else as for bytes. */
  requestAll<Given, Out>(
    type: Sendable<Given, Out>,
    value: Fixed<Given>,
    options?: RequestAllOptions,
  ): Answers<Out>
  /**
   * Asks every member that is up or weakly up, this one too, and gives the answers as they come; in the end `silent` says who gave none, and why. Throws
   * `ERR_SKEIN_INVALID_OPTION`, `_FRAME_TOO_LARGE`, `_NOT_MEMBER`, `_CLOSED`; then nobody was asked.
   *
   * ```ts
   * const answers = cluster.requestAll('load', '', { role: 'worker', timeoutMs: 1000 })
   * for await (const { member, value } of answers) console.log(member.nodeId, text(value))
   * for (const { member, reason } of answers.silent) console.log(member.nodeId, reason)
   * ```
   */
  requestAll(topic: string, bytes: Payload, options?: RequestAllOptions): Answers
  /** Sends and asks whoever of a role can be reached. Throws `ERR_SKEIN_INVALID_OPTION`. */
  router(role: string, options?: RouterOptions): Router
  /** New certificates for connections from now on; with `tls` only, else throws `ERR_SKEIN_INVALID_OPTION`. */
  setTls(tls: CertificateOptions): void

  /** What the transport knows of each peer; empty once closed. */
  peers(): readonly PeerStatus[]

  /** What waits in this node's outboxes, to all peers together: not written yet, or on the data lanes not acknowledged. */
  queuedBytes(): Readonly<Record<'control' | DataLane, number>>

  /** @deprecated `cluster.operator.recordBeats(listener)` */
  recordBeats(listener: BeatListener): () => void

  /**
   * Monotonic counters: the transport's own, `badInput.<reason>`, `events.<type>`, `effects.<type>`,
   * `messagesDropped.<reason>`, `deadLetters.<reason>`, `quarantined.<reason>`, `downingDecisions.<decision>`,
   * `eventListenerErrors`, `eventStreamOverflows`, `gossipIn` and `gossipOut` (membership messages; `messagesIn` and `messagesOut` are the
   * application's), and `joinMs`: how long this node took to become a member.
   */
  counters(): Readonly<Record<string, number>>
}
