/**
 * Connects one Socket.IO server to the others with the same key. The registry has one entry per server, not
 * per namespace, because dynamic namespaces can number in the thousands.
 */
import type { Uid } from '../../../base/address.js'
import { isSkeinError } from '../../../base/errors.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { warnProcess } from '../../../base/options/log-boundary.js'
import { textOf } from '../../../messaging/failures.js'
import type { Cluster } from '../../../node/skein-node.js'
import type { Offer } from '../../../services/topics/registry.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'
import { receivePackets, sendPacket } from '../packets.js'
import { canAnswer } from '../presence.js'
import { decodePacket, encodePacket } from './packet-codec.js'
import { MessageType } from './protocol.js'

/**
 * A message of Socket.IO's cluster adapter. `ADAPTER_CLOSE` also answers a request for a namespace that a
 * server does not have.
 */
export interface AdapterMessage {
  readonly type: MessageType
  readonly data?: { readonly requestId?: string | undefined; readonly [field: string]: unknown } | undefined
}

/** The adapter of one namespace. */
export interface GroupAdapter {
  readonly nsp: { readonly name: string; readonly server: unknown }
  receive(message: AdapterMessage, from: Uid): void
  /** Stops waiting for responses from any server that is not in `servers`. */
  stopWaitingExceptFor(servers: ReadonlySet<Uid>): void
  listenerCount(event: 'error'): number
  emit(event: 'error', error: unknown): unknown
}

const REQUEST_TYPES: readonly MessageType[] = [
  MessageType.BROADCAST,
  MessageType.FETCH_SOCKETS,
  MessageType.SERVER_SIDE_EMIT,
  MessageType.RESTORE_SESSION,
]

/** The responses whose request fails without them. */
const REQUIRED_TYPES: readonly MessageType[] = [
  MessageType.FETCH_SOCKETS_RESPONSE,
  MessageType.SERVER_SIDE_EMIT_RESPONSE,
]

export class ServerGroup {
  readonly #cluster: Cluster
  readonly #key: string
  /** The message topic, which is also the registry key. */
  readonly #topic: string
  readonly #adapters = new Map<string, GroupAdapter>()
  #cleanups: (() => void)[] = []
  readonly #servers: ServerList
  #warnedAtMs = Number.NEGATIVE_INFINITY

  constructor(cluster: Cluster, key: string) {
    this.#cluster = cluster
    this.#key = key
    this.#topic = `socket.io/${key}`
    this.#servers = new ServerList(cluster, this.#topic, () => {
      for (const adapter of this.#adapters.values()) adapter.stopWaitingExceptFor(this.answering)
    })
  }

  /** The other servers that can be expected to respond. */
  get answering(): ReadonlySet<Uid> {
    return this.#servers.current.answering
  }

  /** The server to inherit this one's sessions. The youngest is the last to be replaced in a rolling deploy. */
  get successor(): Uid | undefined {
    return [...this.answering]
      .filter((uid) => !this.#servers.greetings.has(uid))
      .sort()
      .at(-1)
  }

  add(adapter: GroupAdapter): void {
    const [first] = this.#adapters.values()
    if (first === undefined) this.#open()
    else if (first.nsp.server !== adapter.nsp.server) throw this.#keyTakenError()
    this.#adapters.set(adapter.nsp.name, adapter)
  }

  remove(adapter: GroupAdapter): void {
    const { name } = adapter.nsp
    if (this.#adapters.get(name) !== adapter) return
    this.#adapters.delete(name)
    // If the node has closed, the other servers learn that from the cluster.
    this.publish(
      name,
      { type: MessageType.ADAPTER_CLOSE, data: { isLast: this.#adapters.size === 0 } },
      (error) => {
        if (!isSkeinError(error) || error.code !== 'ERR_SKEIN_CLOSED') this.report(error, name)
      },
    )
    if (this.#adapters.size === 0) for (const end of this.#cleanups.splice(0)) end()
  }

  /**
   * Sends a message to all other servers. A failure for one server does not affect the others. A message to a
   * member whose greeting is unanswered (see `ServerList`) is held until the member proves to be a
   * server.
   */
  publish(
    namespace: string,
    { type, data }: AdapterMessage,
    onError = (error: unknown) => this.report(error, namespace),
  ): void {
    const { all } = this.#servers.current
    let bytes: Uint8Array
    try {
      if (all.length === 0) return
      bytes = encodePacket([type, namespace, data])
    } catch (error) {
      return onError(error)
    }
    for (const uid of all) {
      const greeting = this.#servers.greetings.get(uid)
      if (greeting === undefined) this.#send(uid, bytes, onError)
      else void greeting.then((isServer) => isServer && this.#send(uid, bytes, onError))
    }
  }

  #send(to: Uid, bytes: Uint8Array, onError: (error: unknown) => void): void {
    try {
      sendPacket(this.#cluster, to, this.#topic, bytes)?.catch(onError)
    } catch (error) {
      onError(error)
    }
  }

  answer(to: Uid, namespace: string, { type, data }: AdapterMessage): void {
    const fail = (error: unknown) => {
      this.report(error, namespace)
      const isOfValue = !isSkeinError(error) || error.code === 'ERR_SKEIN_FRAME_TOO_LARGE'
      if (!isOfValue || !REQUIRED_TYPES.includes(type)) return
      const failure = { requestId: data?.requestId, failure: textOf(error) }
      this.answer(to, namespace, { type: MessageType.RESPONSE_FAILURE, data: failure })
    }
    try {
      this.#send(to, encodePacket([type, namespace, data]), fail)
    } catch (error) {
      fail(error)
    }
  }

  /**
   * Emits an error on the namespace's adapter, or else on the main adapter. Without a listener, it becomes a
   * warning. At most one warning is emitted per `LIMITS.warningMs`.
   */
  report(error: unknown, namespace = '/'): void {
    for (const name of [namespace, '/']) {
      const adapter = this.#adapters.get(name)
      if (adapter !== undefined && adapter.listenerCount('error') > 0)
        return void adapter.emit('error', error)
    }
    if (performance.now() - this.#warnedAtMs < LIMITS.warningMs) return
    this.#warnedAtMs = performance.now()
    const detail = `Socket.IO namespace ${namespace}. To receive every error: io.of('/').adapter.on('error', …)`
    warnProcess(String(error), undefined, [detail])
  }

  #open(): void {
    const { registry, self } = this.#cluster
    if (registry.find(this.#topic).some(({ member }) => member.uid === self.uid)) throw this.#keyTakenError()
    this.#cleanups = [
      ...this.#servers.open(),
      receivePackets(this.#cluster, this.#topic, {
        deliver: (bytes, from) => this.#receive(bytes, from.uid),
        onError: (error) => this.report(error),
      }),
    ]
  }

  #keyTakenError(): InvalidOptionError {
    const expected =
      'a key that no other Socket.IO server of this node has: close that one, or choose another'
    return new InvalidOptionError('key', this.#key, expected)
  }

  #receive(bytes: Uint8Array, from: Uid): void {
    const [type, namespace, data] = decodePacket(bytes) as [MessageType, string, AdapterMessage['data']]
    if (type === MessageType.GREETING) return this.#servers.add(from)
    if (type === MessageType.ADAPTER_CLOSE && data?.['isLast'] === true) this.#servers.remove(from)
    const adapter = this.#adapters.get(namespace)
    const requestId = data?.requestId
    if (adapter !== undefined) adapter.receive({ type, data }, from)
    else if (requestId !== undefined && REQUEST_TYPES.includes(type))
      this.answer(from, namespace, { type: MessageType.ADAPTER_CLOSE, data: { requestId } })
  }
}

interface Servers {
  /** Includes unreachable servers. Their messages stay queued, so a short partition loses nothing. */
  readonly all: readonly Uid[]
  /** The servers that can be expected to respond. */
  readonly answering: ReadonlySet<Uid>
}

/**
 * Tracks the other Socket.IO servers with one key. The registry lists them, but it reaches a node only some
 * time after the node has joined. A starting server therefore also greets every member, and treats each as a
 * server until it has replied or `greetingTimeoutMs` has passed. Both sides then know each other at once, and
 * early emits are not lost.
 */
class ServerList {
  /** Unanswered greetings. Each resolves with whether the member runs a server, and never rejects. */
  readonly greetings = new Map<Uid, Promise<boolean>>()
  /** Servers known only from a greeting, with the timer that expires them. */
  readonly #unregistered = new Map<Uid, NodeJS.Timeout>()
  #cached: (Servers & { readonly offers: readonly Offer[] }) | undefined

  constructor(
    private readonly cluster: Cluster,
    private readonly topic: string,
    private readonly onChange: () => void,
  ) {}

  /** Registers this server and greets the members. Returns the cleanup functions. */
  open(): (() => void)[] {
    const { cluster, topic } = this
    const cleanups = [
      cluster.registry.register(topic),
      cluster.registry.subscribe(topic, this.onChange),
      // A server can be created before its node has joined, and outlives a rejoin.
      cluster.on('memberUp', ({ member }) => member.uid === cluster.self.uid && this.#greetAll(), {}),
      cluster.beforeExit(async () => void (await Promise.all(this.greetings.values()))),
    ]
    this.#greetAll()
    return cleanups
  }

  get current(): Servers {
    const offers = this.cluster.registry.find(this.topic)
    if (this.#cached?.offers === offers) return this.#cached
    const registered = offers.map(({ member }) => member.uid)
    for (const uid of registered) this.#forgetUnregistered(uid)
    const uids = new Set([...registered, ...this.#unregistered.keys(), ...this.greetings.keys()])
    const { self, members } = this.cluster.state
    const others = members.filter(({ uid, status }) => uids.has(uid) && uid !== self.uid && status !== 'down')
    const answering = new Set(others.filter(canAnswer).map(({ uid }) => uid))
    this.#cached = { offers, all: others.map(({ uid }) => uid), answering }
    return this.#cached
  }

  /** Counts a member as a server until its registration arrives. */
  add(uid: Uid): void {
    this.#forgetUnregistered(uid)
    if (!this.#isRegistered(uid))
      this.#unregistered.set(uid, setTimeout(() => this.remove(uid), LIMITS.registrationMs).unref())
    this.#cached = undefined
  }

  /** Undoes `add`. A registered server stays until its registration is withdrawn. */
  remove(uid: Uid): void {
    this.#forgetUnregistered(uid)
    this.#cached = undefined
    this.onChange()
  }

  #forgetUnregistered(uid: Uid): void {
    clearTimeout(this.#unregistered.get(uid))
    this.#unregistered.delete(uid)
  }

  #isRegistered(uid: Uid): boolean {
    return this.cluster.registry.find(this.topic).some(({ member }) => member.uid === uid)
  }

  #greetAll(): void {
    const { self, members } = this.cluster.state
    for (const { uid } of members.filter(canAnswer))
      if (uid !== self.uid && !this.greetings.has(uid)) this.#greet(uid)
    this.#cached = undefined
  }

  #greet(uid: Uid): void {
    const isServer = this.cluster
      .request(uid, this.topic, encodePacket([MessageType.GREETING, '']), {
        timeoutMs: LIMITS.greetingTimeoutMs,
      })
      .then(
        () => true,
        () => this.#isRegistered(uid) || this.#unregistered.has(uid),
      )
    // A registered server is greeted only so that it learns of this one. Its messages need not be held.
    if (this.#isRegistered(uid)) return
    this.greetings.set(uid, isServer)
    // The held messages are later callbacks of the same promise, so no direct send can overtake them.
    void isServer.then((result) => {
      this.greetings.delete(uid)
      if (result) this.add(uid)
      else this.remove(uid)
    })
  }
}
