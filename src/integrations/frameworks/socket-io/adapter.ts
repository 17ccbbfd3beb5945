/**
 * The adapter of one Socket.IO namespace. The base class serves most requests from other servers. Outgoing
 * requests are implemented here, because the base class only counts responses and would wait for a dead
 * server until the timeout.
 *
 * `server-group.ts` tracks the other servers and carries the messages. `recovery.ts` stores the sessions and
 * broadcasts for connection state recovery.
 */

import type { BroadcastOptions, ClusterMessage, ClusterResponse, Session } from 'socket.io-adapter'
import type { Uid } from '../../../base/address.js'
import { bindContext } from '../../../base/platform/async-context.js'
import type { Stamp } from './packet-log.js'
import { Adapter, ClusterAdapter, MessageType } from './protocol.js'
import {
  type Archive,
  type Claim,
  type EventPacket,
  isRecoverable,
  Recovery,
  randomId,
  type SessionState,
} from './recovery.js'
import type { AdapterMessage, GroupAdapter, ServerGroup } from './server-group.js'

type Answer = NonNullable<AdapterMessage['data']>

type AckFlags = { readonly timeout?: number; readonly expectSingleResponse?: true }

/** Collects the responses to a request that was sent to all other servers. */
interface Collector {
  /** Handles one response. Returns true if it was that server's last. */
  onResponse(type: MessageType, answer: Answer, from: Uid): boolean
  /** The server has finished responding or is gone. */
  onServerDone?(server: Uid): void
  /** Called once, when all servers have finished or the request fails. */
  onEnd(error?: unknown): void
}

interface PendingRequest {
  readonly collector: Collector
  readonly missing: Set<Uid>
  readonly timer: NodeJS.Timeout
}

const RESPONSE_TYPES: readonly MessageType[] = [
  MessageType.RESTORE_SESSION_RESPONSE,
  MessageType.FETCH_SOCKETS_RESPONSE,
  MessageType.SERVER_SIDE_EMIT_RESPONSE,
  MessageType.BROADCAST_CLIENT_COUNT,
  MessageType.BROADCAST_ACK,
]

/** Unique per process, so that a late response cannot match a request of a recreated namespace. */
let lastRequestId = 0

export class SkeinAdapter extends ClusterAdapter implements GroupAdapter {
  readonly #group: ServerGroup
  readonly #timeoutMs: number
  readonly #pendingRequests = new Map<string, PendingRequest>()
  /** Undefined unless the server enables `connectionStateRecovery`. */
  readonly #recovery: Recovery | undefined
  readonly #origin = randomId()
  #sequence = 0

  constructor(namespace: unknown, group: ServerGroup, timeoutMs: number) {
    super(namespace)
    this.#group = group
    this.#timeoutMs = timeoutMs
    const recovery = this.nsp.server.opts?.connectionStateRecovery
    this.#recovery = recovery ? new Recovery(recovery.maxDisconnectionDuration) : undefined
    group.add(this)
  }

  override close(): void {
    const { successor } = this.#group
    if (successor !== undefined)
      for (const archive of this.#recovery?.handOver() ?? [])
        this.#group.answer(successor, this.nsp.name, {
          type: MessageType.HAND_OVER_SESSIONS,
          data: { archive },
        })
    this.#group.remove(this)
    this.stopWaitingExceptFor(new Set())
  }

  override serverCount(): Promise<number> {
    return Promise.resolve(1 + this.#group.answering.size)
  }

  // The base class applies these four locally only after an await, which would let `socket.emit` overtake
  // `io.emit`.

  override async broadcast(packet: EventPacket, options: BroadcastOptions): Promise<void> {
    // Stamp even without local recovery: a process that only emits need not have that option.
    const isStamped = !options.flags?.local && isRecoverable(packet, options)
    const stamp: Stamp | undefined = isStamped ? [this.#origin, ++this.#sequence, Date.now()] : undefined
    this.#publishUnlessLocal(MessageType.BROADCAST, { packet, stamp }, options)
    this.#broadcastLocally(packet, options, stamp)
  }

  override addSockets(options: BroadcastOptions, rooms: string[]): Promise<void> {
    this.#publishUnlessLocal(MessageType.SOCKETS_JOIN, { rooms }, options)
    return super.addSockets(withLocalFlag(options), rooms)
  }

  override delSockets(options: BroadcastOptions, rooms: string[]): Promise<void> {
    this.#publishUnlessLocal(MessageType.SOCKETS_LEAVE, { rooms }, options)
    return super.delSockets(withLocalFlag(options), rooms)
  }

  override disconnectSockets(options: BroadcastOptions, close: boolean): Promise<void> {
    this.#publishUnlessLocal(MessageType.DISCONNECT_SOCKETS, { close }, options)
    return super.disconnectSockets(withLocalFlag(options), close)
  }

  override async fetchSockets(options: BroadcastOptions): Promise<unknown[]> {
    const own = super.fetchSockets(withLocalFlag(options))
    if (options.flags?.local) return own
    const lists: unknown[][] = []
    await new Promise<void>((resolve, reject) => {
      this.#requestFromAll(
        MessageType.FETCH_SOCKETS,
        { opts: toWireOptions(options) },
        options.flags?.timeout,
        {
          onResponse: (_, { sockets }) => lists.push(sockets as unknown[]) > 0,
          onEnd: (error) => (error === undefined ? resolve() : reject(error)),
        },
      )
    })
    return [await own, ...lists].flat()
  }

  override async serverSideEmit(packet: unknown[]): Promise<void> {
    const ack = packet.at(-1)
    if (typeof ack !== 'function') return super.serverSideEmit(packet)
    const responses: unknown[] = []
    this.#requestFromAll(MessageType.SERVER_SIDE_EMIT, { packet: packet.slice(0, -1) }, undefined, {
      onResponse: (_, answer) => responses.push(answer['packet']) > 0,
      onEnd: bindContext((error) => ack(error ?? null, responses)),
    })
  }

  /**
   * Socket.IO waits for a client count from each of `serverCount()` servers, then for that many
   * acknowledgements. To avoid waiting for a dead server, its count is reported only when it has finished or
   * is gone, as the number of acknowledgements actually received.
   */
  override broadcastWithAck(
    packet: unknown,
    options: BroadcastOptions,
    onCount: (clientCount: number) => void,
    ack: (response: unknown) => void,
  ): void {
    if (options.flags?.local) for (const _ of this.#group.answering) onCount(0)
    else this.#gatherAcks(packet, options, bindContext(onCount), bindContext(ack))
    // A request to one absent client must time out. With no other server, withhold the local count to achieve
    // that.
    const { expectSingleResponse } = (options.flags ?? {}) as AckFlags
    const needsClient = expectSingleResponse && this.#group.answering.size === 0
    const onOwnCount = (count: number) => {
      if (count > 0 || !needsClient) onCount(count)
    }
    super.broadcastWithAck(packet, withLocalFlag(options), onOwnCount, ack)
  }

  override persistSession(session: SessionState): void {
    this.#recovery?.persist(session)
  }

  /** Resolves with null if the session cannot be recovered, which Socket.IO expects but does not declare. */
  override async restoreSession(pid: string, offset: string): Promise<Session> {
    let claim = this.#recovery?.claim(pid, offset)
    if (claim === undefined)
      claim = (await this.#claimRemotely(pid, offset)) ?? this.#recovery?.claim(pid, offset)
    return (claim ? this.#recovery?.resume(claim) : null) as Session
  }

  /** Asks all other servers for a session. A closing server may hand it over to this one in the meantime. */
  #claimRemotely(pid: string, offset: string): Promise<Claim | null> {
    return new Promise((resolve) => {
      this.#requestFromAll(MessageType.RESTORE_SESSION, { pid, offset }, undefined, {
        onResponse(_, { claim }) {
          if (claim !== undefined) resolve(claim as Claim | null)
          return true
        },
        onEnd: () => resolve(null),
      })
    })
  }

  #broadcastLocally(packet: EventPacket, options: BroadcastOptions, stamp: Stamp | undefined): void {
    const recovery = isRecoverable(packet, options) ? this.#recovery : undefined
    Adapter.prototype.broadcast.call(this, recovery?.record(packet, options, stamp) ?? packet, options)
  }

  receive({ type, data }: AdapterMessage, from: Uid): void {
    const requestId = data?.requestId
    if (type === MessageType.ADAPTER_CLOSE) {
      for (const id of requestId === undefined ? [...this.#pendingRequests.keys()] : [requestId])
        this.#stopWaitingFor(id, from)
    } else if (type === MessageType.RESPONSE_FAILURE) {
      const error = new Error(`another server cannot send its response: ${data!['failure']}`)
      if (this.#pendingRequests.get(requestId!)?.missing.has(from)) this.#endRequest(requestId!, error)
    } else if (RESPONSE_TYPES.includes(type)) {
      const open = this.#pendingRequests.get(requestId!)
      if (open?.missing.has(from) && open.collector.onResponse(type, data!, from))
        this.#stopWaitingFor(requestId!, from)
    } else if (type === MessageType.BROADCAST && requestId === undefined) {
      const { rooms, except, flags } = data!['opts'] as Required<ReturnType<typeof toWireOptions>>
      const options = { rooms: new Set(rooms), except: new Set(except), flags: flags ?? {} }
      this.#broadcastLocally(data!['packet'] as EventPacket, options, data!['stamp'] as Stamp | undefined)
    } else if (type === MessageType.RESTORE_SESSION) {
      const claim = this.#recovery?.claim(data!['pid'] as string, data!['offset'] as string)
      this.#group.answer(from, this.nsp.name, {
        type: MessageType.RESTORE_SESSION_RESPONSE,
        data: { requestId, claim },
      })
    } else if (type === MessageType.HAND_OVER_SESSIONS) {
      this.#recovery?.inherit(data!['archive'] as Archive)
    } else this.onMessage({ type, data, uid: from, nsp: this.nsp.name } as ClusterMessage)
  }

  /**
   * Stops waiting for every server that is not in `servers`. A request that then awaits no server completes
   * with the responses that it has.
   */
  stopWaitingExceptFor(servers: ReadonlySet<Uid>): void {
    for (const [id, { missing }] of [...this.#pendingRequests])
      for (const server of [...missing]) if (!servers.has(server)) this.#stopWaitingFor(id, server)
  }

  protected override doPublish(message: ClusterMessage): Promise<string> {
    this.#group.publish(this.nsp.name, message)
    // Broadcasts do not use this method, so no offset is needed.
    return Promise.resolve('')
  }

  protected override doPublishResponse(to: Uid, response: ClusterResponse): Promise<void> {
    this.#group.answer(to, this.nsp.name, response)
    return Promise.resolve()
  }

  #publishUnlessLocal(type: MessageType, data: object, options: BroadcastOptions): void {
    if (!options.flags?.local)
      this.#group.publish(this.nsp.name, { type, data: { ...data, opts: toWireOptions(options) } })
  }

  #gatherAcks(
    packet: unknown,
    options: BroadcastOptions,
    onCount: (clientCount: number) => void,
    ack: (response: unknown) => void,
  ): void {
    const { timeout, expectSingleResponse } = options.flags as AckFlags
    const expected = new Map<Uid, number>()
    const received = new Map<Uid, number>()
    // For a request to one client, withhold the counts until it responds. Otherwise silence would look like
    // success.
    let withheld = expectSingleResponse ? 0 : undefined
    this.#requestFromAll(MessageType.BROADCAST, { packet, opts: toWireOptions(options) }, timeout, {
      onResponse(type, answer, from) {
        if (type === MessageType.BROADCAST_CLIENT_COUNT) expected.set(from, answer['clientCount'] as number)
        else {
          received.set(from, (received.get(from) ?? 0) + 1)
          ack(answer['packet'])
        }
        return expected.get(from) === (received.get(from) ?? 0)
      },
      onServerDone(server) {
        if (withheld !== undefined && received.size === 0) {
          withheld += 1
          return
        }
        onCount(received.get(server) ?? 0)
        for (; withheld; withheld -= 1) onCount(0)
      },
      onEnd() {},
    })
  }

  /** Sends a request to the other servers, and passes the responses of the available ones to `collector`. */
  #requestFromAll(
    type: MessageType,
    data: object,
    timeoutMs: number | undefined,
    collector: Collector,
  ): void {
    const requestId = String(++lastRequestId)
    const missing = new Set(this.#group.answering)
    const expected = missing.size
    // The wording matches that of the Redis adapters.
    const onTimeout = () =>
      this.#endRequest(
        requestId,
        new Error(`timeout reached: only ${expected - missing.size} responses received out of ${expected}`),
      )
    const timer = setTimeout(onTimeout, timeoutMs || this.#timeoutMs)
    this.#pendingRequests.set(requestId, { collector, missing, timer })
    this.#group.publish(this.nsp.name, { type, data: { ...data, requestId } }, (error) => {
      // Ignore a failure for a server that is not awaited. Socket.IO cannot fail a broadcast early.
      const { peer } = error as { peer?: { uid: Uid } }
      const isNotAwaited = peer !== undefined && !missing.has(peer.uid)
      if (isNotAwaited || type === MessageType.BROADCAST) this.#group.report(error, this.nsp.name)
      else this.#endRequest(requestId, error)
    })
    if (missing.size === 0) this.#endRequest(requestId)
  }

  #stopWaitingFor(requestId: string, server: Uid): void {
    const open = this.#pendingRequests.get(requestId)
    if (open === undefined || !open.missing.delete(server)) return
    open.collector.onServerDone?.(server)
    if (open.missing.size === 0) this.#endRequest(requestId)
  }

  #endRequest(requestId: string, error?: unknown): void {
    const open = this.#pendingRequests.get(requestId)
    if (open === undefined) return
    this.#pendingRequests.delete(requestId)
    clearTimeout(open.timer)
    open.collector.onEnd(error)
  }
}

function withLocalFlag(options: BroadcastOptions): BroadcastOptions {
  return { ...options, flags: { ...options.flags, local: true } }
}

function toWireOptions({ rooms, except = new Set(), flags }: BroadcastOptions) {
  return { rooms: [...rooms], except: [...except], flags }
}
