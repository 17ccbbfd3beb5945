/** The public membership and messaging API of a node. `MemberNode` implements it. */
import type { ClusterState, Member } from '../membership/model/model.js'
import type { Answers, RequestAllOptions } from '../messaging/broadcast/answers.js'
import type { Payload } from '../messaging/bytes.js'
import type { Fixed, Sendable } from '../messaging/codecs/message-type.js'
import type { Interceptor } from '../messaging/dispatch/interceptors.js'
import type { RouterTarget, TransportRouterOptions } from '../messaging/instances/targets.js'
import type { Messaging } from '../messaging/messaging.js'
import type { ListenOptions, Registration } from '../messaging/registration.js'
import type { Router } from '../messaging/routing/router.js'
import type { RoleRouterOptions, RouterOptions } from '../messaging/routing/router-options.js'
import type { CertificateOptions, DataLane, PeerStatus } from '../transport/transport.js'
import type { DeathWatchHandle, WatchOptions } from './death-watches.js'
import type { DetectionReport } from './detection/report.js'
import type { ClusterExplanation } from './diagnostics/explanation.js'
import type { Health } from './diagnostics/health.js'
import type { Closed, EventOf, ShellEventType, StreamItem } from './events/events.js'
import type { NodeReference } from './messaging/member-lookup.js'
import type { Operator } from './operator.js'
import type {
  EventsOptions,
  LeaveOptions,
  SendToAllOptions,
  ShutdownOptions,
} from './options/method-options.js'
import type { WaitOptions } from './waits.js'

/**
 * A running node. The object and its registrations stay valid across a `rejoin`. Between the `rejoining` and
 * `rejoined` events, calls that need a member throw a retryable `ERR_SKEIN_NOT_MEMBER`.
 */
export interface Membership extends Messaging<NodeReference>, AsyncDisposable, EventTarget {
  /** This node, as a member. */
  readonly self: Member
  /** The cluster as this node sees it: immutable, and the same object until something changes. */
  readonly state: ClusterState
  /** Short for `state.members`: all members, including this node and unreachable ones. */
  readonly members: readonly Member[]
  /**
   * Resolves with the state once `predicate` returns true. It is evaluated now and after each change. Rejects
   * with the predicate's error, `ERR_SKEIN_TIMEOUT`, `ERR_SKEIN_ABORTED` or `ERR_SKEIN_CLOSED`.
   *
   * ```ts
   * await cluster.until((state) => state.members.length >= 3, { timeoutMs: 10_000 })
   * ```
   */
  until(predicate: (state: ClusterState) => unknown, options?: WaitOptions): Promise<ClusterState>
  /** Returns this node's readiness, like `/health/ready`. Use it in your own health endpoint. */
  health(): Health
  /** Diagnostics for operators and benchmarks. */
  readonly operator: Operator
  /** Explains the current state: convergence blockers, suspicions and pending downing decisions. */
  explain(): ClusterExplanation
  /** Returns the targets, settings and measured accuracy of failure detection. */
  detection(): DetectionReport
  /** Resolves with the reason once the node has stopped permanently. Never rejects. */
  readonly closed: Promise<Closed>

  /**
   * Yields a snapshot of the state, then all later events in order, until the node closes. Leaving the loop
   * unsubscribes. The iterator throws `ERR_SKEIN_EVENTS_OVERFLOW` if its reader falls too far behind.
   */
  events(options?: EventsOptions): AsyncIterableIterator<StreamItem, undefined> & Disposable

  /**
   * Calls `listener` for each event of this type, until the signal aborts or the result is called or
   * disposed.
   */
  on<T extends ShellEventType>(
    type: T,
    listener: (event: EventOf<T>) => void,
    options: ListenOptions,
  ): Registration
  /**
   * Calls `listener` for each event of this type, until `off`. If it throws, the error is logged and rethrown
   * as an uncaught exception, which by default ends the process. Other listeners still get the event.
   */
  on<T extends ShellEventType>(type: T, listener: (event: EventOf<T>) => void): this
  /** Resolves with the next event of this type. Rejects with `ERR_SKEIN_TIMEOUT`, `_ABORTED` or `_CLOSED`. */
  once<T extends ShellEventType>(type: T, options?: WaitOptions): Promise<EventOf<T>>
  /** Calls `listener` for the next event of this type. */
  once<T extends ShellEventType>(type: T, listener: (event: EventOf<T>) => void): this
  /** Removes a listener. */
  off<T extends ShellEventType>(type: T, listener: (event: EventOf<T>) => void): this

  /**
   * Adds middleware for all inbound and outbound messages, requests and streams. The first interceptor is the
   * outermost. Returns a function that removes it.
   */
  use(interceptor: Interceptor, options?: ListenOptions): Registration

  /**
   * Marks a member as down. That incarnation is permanently removed and quarantined, but the node can join
   * again as a new one. `memberRemoved` reports completion.
   *
   * Throws `ERR_SKEIN_NOT_MEMBER` or `ERR_SKEIN_CLOSED`.
   */
  down(node: NodeReference): void

  /**
   * Forces the reachable members to continue as a new cluster after losing their majority. `nodes` must match
   * `state.unreachable`. This causes split brain if those nodes are still running.
   *
   * Throws `ERR_SKEIN_NOT_MEMBER`, `ERR_SKEIN_CLOSED` or `ERR_SKEIN_INVALID_OPTION`.
   */
  goOnWithout(nodes: readonly NodeReference[]): void

  /**
   * Overrides a wait for missing nodes. A node that waits to form a cluster (`foundingWaits`) forms one now.
   * A member that waits for a quorum (`authorityWaits`) starts a new history with the present members.
   *
   * Call it only if the missing nodes are stopped for good. Otherwise units and locks can have two owners,
   * and writes can be lost. Returns false, and does nothing, if the node is in no wait that can be
   * overridden. If the missing voters are unreachable members, use `goOnWithout`.
   */
  found(): boolean

  /**
   * Leaves gracefully, or closes abruptly after `timeoutMs`. Resolves with the outcome and never rejects. It
   * can be called at any time, and repeatedly. Throws `ERR_SKEIN_INVALID_OPTION` synchronously.
   *
   * ```ts
   * process.on('SIGTERM', () => cluster.shutdown())
   * ```
   */
  shutdown(options?: ShutdownOptions): Promise<Closed>

  /**
   * Leaves gracefully, and resolves once this node is removed and closed. Idempotent. Accepted requests and
   * streams finish first, within the time limit of `beforeExit`, so do not await this in a handler.
   *
   * Rejects with `ERR_SKEIN_LEAVE_TIMEOUT` if the node is still leaving, or with `ERR_SKEIN_CLOSED` if it
   * stopped for another reason.
   */
  leave(options?: LeaveOptions): Promise<void>
  /** Asks another member to leave, and waits for its removal. Rejects with `ERR_SKEIN_NOT_MEMBER` too. */
  leave(node: NodeReference, options?: LeaveOptions): Promise<void>

  /**
   * Permanently stops all communication between this node and the member's incarnation, and notifies the
   * member. It becomes unreachable, but stays a member until it is downed.
   *
   * Throws `ERR_SKEIN_NOT_MEMBER`, `ERR_SKEIN_CLOSED`, or `ERR_SKEIN_INVALID_OPTION` for this node itself.
   */
  quarantine(node: NodeReference): void

  /**
   * Watches for another member's exit or removal. Unreachability counts only with `failAfterMs`.
   *
   * Throws `ERR_SKEIN_NOT_MEMBER`, `ERR_SKEIN_CLOSED` or `ERR_SKEIN_INVALID_OPTION`.
   */
  watch(node: NodeReference, options?: WatchOptions): DeathWatchHandle

  /**
   * Replaces this node's metadata (at most 32 pairs and 1 KiB). All members update `member.metadata` and emit
   * `metadataChanged`. Throws `ERR_SKEIN_INVALID_OPTION` or `ERR_SKEIN_CLOSED`.
   */
  setMetadata(metadata: Readonly<Record<string, string>>): void

  /**
   * Emits one `broadcast` event on every member that it reaches before it expires, including this one. It
   * spreads by gossip, so it needs no direct connection, but is limited to 512 bytes and to 16 broadcasts in
   * 10 s. Use `sendToAll` for more.
   *
   * Throws `ERR_SKEIN_BROADCASTS_FULL`, `ERR_SKEIN_INVALID_OPTION` or `ERR_SKEIN_CLOSED`.
   */
  broadcast(name: string, bytes: Payload): void

  /**
   * Prepares a shutdown of the whole cluster: no more members join or come up. After `shutdownReady`
   * (`state.shutdown` is `ready`), members may leave in any order. This cannot be undone.
   */
  prepareShutdown(): void

  /**
   * Runs `task` when this node exits gracefully. Accepted requests have finished or are overdue by then, and
   * units and locks still work. The node waits for it until 55% of the shutdown timeout has passed, 11 s by
   * default. Returns a function that unregisters the task.
   */
  beforeExit(task: ExitTask): Registration
  /** Runs `task` when this node exits gracefully, and ignores its result. */
  beforeExit(task: () => unknown): Registration

  /** Closes abruptly: peers see this node become unreachable, and it stays a member until it is down. Idempotent. */
  close(): Promise<void>

  /** Sends a typed message to every other member that is up and reachable. Returns their number. */
  sendToAll<Given>(type: Sendable<Given>, value: Fixed<Given>, options?: SendToAllOptions): number
  /**
   * Sends to every other member that is up and reachable, and returns the number of messages queued. A full
   * outbox causes a `deadLetter` event for that member.
   *
   * Throws `ERR_SKEIN_INVALID_OPTION`, `ERR_SKEIN_FRAME_TOO_LARGE` or `ERR_SKEIN_CLOSED` before sending.
   */
  sendToAll(topic: string, bytes: Payload, options?: SendToAllOptions): number
  /** Sends a typed request to every member, and yields the decoded responses. */
  requestAll<Given, Out>(
    type: Sendable<Given, Out>,
    value: Fixed<Given>,
    options?: RequestAllOptions,
  ): Answers<Out>
  /**
   * Sends a request to every member that is up or weakly up, including this one, and yields responses as they
   * arrive. The loop then throws if a member has failed; `collect()` does not. Throws `ERR_SKEIN_INVALID_OPTION`,
   * `_FRAME_TOO_LARGE`, `_NOT_MEMBER` or `_CLOSED` before sending.
   *
   * ```ts
   * const answers = cluster.requestAll('load', '', { role: 'worker', timeoutMs: 1000 })
   * for await (const { member, value } of answers) console.log(member.nodeId, text(value))
   * ```
   */
  requestAll(topic: string, bytes: Payload, options?: RequestAllOptions): Answers
  /** Creates a load balancer over all reachable members, including this node. */
  router(options?: RoleRouterOptions): Router
  /** Creates a load balancer over the reachable members with `role`. Throws `ERR_SKEIN_INVALID_OPTION`. */
  router(role: string, options?: RouterOptions): Router
  /**
   * Creates a load balancer over the instances of a service without a cluster, as `MessageTransport.router` does. A
   * string such as `pricing:7355` could be a role, so pass a host without a dot as `{ host, port }`.
   */
  router(targets: RouterTarget, options?: TransportRouterOptions): Router
  /**
   * Replaces the certificates for new connections. Requires the `tls` option. If `ca` loses an authority or `crl`
   * changes, it also ends the existing connections. Valid peers reconnect, and lose no call.
   *
   * Throws `ERR_SKEIN_INVALID_OPTION`, and keeps the old certificate, if the new one is expired, not yet
   * valid, not for the advertised host or not signed by `ca`. A fault that the old one shares is only
   * reported.
   */
  setTls(tls: CertificateOptions): void

  /** Returns the transport's status of each peer. Empty once closed. */
  peers(): readonly PeerStatus[]

  /** Returns the outbound bytes for all peers that are unwritten or, on data lanes, unacknowledged. */
  queuedBytes(): Readonly<Record<'control' | DataLane | 'system', number>>

  /**
   * Returns monotonic counters:
   * - those of the transport, and `badInput.<reason>`;
   * - `work.*`: the steps, messages and gossip entries of the membership protocol;
   * - `events.<type>`, `effects.<type>`, `eventListenerErrors` and `eventStreamOverflows`;
   * - `messagesDropped.<reason>`, `deadLetters.<reason>`, `quarantined.<reason>`,
   *   `downingDecisions.<decision>`;
   * - `gossipIn` and `gossipOut` for membership, `messagesIn` and `messagesOut` for the application;
   * - `joinMs`, the time that this node took to join.
   */
  counters(): Readonly<Record<string, number>>
}

// The result lets a new promise's `resolve` fit both `resolve()` and `server.close(resolve)`.
export type ExitTask = () => Promise<void | Error> | void
