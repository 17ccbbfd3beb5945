/**
 * The moleculer transporter, which sends one broker's packets through a skein node. Each broker registers its
 * nodeID in the cluster's registry, and `brokers.ts` maps nodeIDs to members. Packets go directly to those
 * members, in order.
 */
import type { Uid } from '../../../base/address.js'
import { SkeinError } from '../../../base/errors.js'
import { text } from '../../../base/options/checks.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { processWide } from '../../../base/platform/process-wide.js'
import { describeOptions } from '../../../cluster/options/describe.js'
import { type JoinOptions, joinCluster } from '../../../node/join-cluster.js'
import type { Cluster } from '../../../node/skein-node.js'
import { type ClusterSource, isClusterSource } from '../cluster-option.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'
import { receivePackets, sendPacket } from '../packets.js'
import { KnownBrokers } from './brokers.js'
import { Errors, Transporters } from './library.js'

type Base = InstanceType<typeof Transporters.Base>

interface OutgoingPacket {
  readonly type: string
  readonly target?: string | null
  readonly payload: { readonly id: string; readonly error?: { readonly type?: string } }
}

/** The `type` of the error that a caller gets in place of a response that could not be sent. */
const RESPONSE_NOT_SENT = 'RESPONSE_NOT_SENT'

/** Gives the discoverer access to its transporter's broker table. */
export const BROKERS_OF = processWide('moleculerBrokers', new WeakMap<object, KnownBrokers>())

/**
 * Events that affect availability. Registry changes are not enough, since a broker can be known only by its
 * packets.
 */
const AVAILABILITY_EVENTS = [
  'unreachable',
  'reachable',
  'memberDowned',
  'memberRemoved',
  'rejoining',
  'rejoined',
] as const

/**
 * The `transporter` of a moleculer broker. Given `joinCluster` options, it owns a node that joins when the
 * broker starts, and leaves when the broker stops. Given an existing node, it leaves that node running. Throws
 * `ERR_SKEIN_INVALID_OPTION`.
 *
 * ```js
 * transporter: new SkeinTransporter({ name: 'shop', listen: '10.0.0.1:7355', seeds, secret })
 * ```
 */
export class SkeinTransporter extends Transporters.Base {
  // Kept out of `opts`, which the `$node.options` action exposes, because the options can contain the secret.
  readonly #source: JoinOptions | ClusterSource
  readonly #brokers = new KnownBrokers()
  #topic = ''
  #nodeID = Buffer.alloc(0)
  #cluster: Cluster | undefined
  #joining: { readonly stop: AbortController; readonly node: PromiseLike<Cluster> } | undefined
  #cleanups: (() => void)[] = []

  constructor(cluster: JoinOptions | ClusterSource) {
    super({})
    // The result is unused: this call throws for invalid options now, before `connect` needs them.
    if (!isClusterSource(cluster)) describeOptions(cluster)
    this.#source = cluster
    BROKERS_OF.set(this, this.#brokers)
  }

  /** The node, while the broker is connected. */
  get cluster(): Cluster | undefined {
    return this.#cluster
  }

  override init(...given: Parameters<Base['init']>): void {
    super.init(...given)
    const { namespace } = this.broker
    this.#topic = `moleculer/${namespace ? text(LIMITS.nameBytesMax)(namespace, 'namespace') : ''}`
    this.#nodeID = Buffer.from(text(LIMITS.nodeIdBytesMax)(this.nodeID, 'nodeID'))
  }

  /** Joins the cluster. If this rejects, moleculer logs the error and retries after 5 s. */
  async connect(): Promise<void> {
    const stop = new AbortController()
    this.#joining ??= { stop, node: this.#join(stop.signal) }
    const joining = this.#joining
    try {
      const cluster = await joining.node
      if (joining.stop.signal.aborted) return
      this.#attach(cluster)
    } catch (error) {
      if (joining.stop.signal.aborted) return
      await this.disconnect()
      throw error
    }
    await this.onConnected()
  }

  async disconnect(): Promise<void> {
    const joining = this.#joining
    this.#joining = undefined
    joining?.stop.abort()
    // Do not report the other brokers as lost to services that have already stopped.
    this.#brokers.listener = undefined
    this.#detach()
    if (joining === undefined || isClusterSource(this.#source)) return
    // `connect` has already reported a failed join.
    await joining.node.then(
      (cluster) => cluster.shutdown(),
      () => {},
    )
  }

  /** Does nothing: one topic carries the whole namespace, and senders address each broker directly. */
  subscribe(): Promise<void> {
    return Promise.resolve()
  }

  /** Never called: moleculer balances by itself. */
  subscribeBalancedRequest(): Promise<void> {
    return Promise.resolve()
  }

  /** Never called: moleculer balances by itself. */
  subscribeBalancedEvent(): Promise<void> {
    return Promise.resolve()
  }

  /**
   * Sends a packet. It resolves once the packet is in the outbox, which applies back-pressure to streams.
   */
  async send(_topic: string, data: Buffer, meta: Record<string, unknown>): Promise<void> {
    const packet = meta['packet'] as OutgoingPacket
    try {
      await this.#send(packet, data)
    } catch (error) {
      this.#failCall(packet, error as SkeinError)
      throw error
    }
  }

  /** moleculer only logs a failed send, and calls have no timeout by default, so the caller would wait forever. */
  #failCall({ type, target, payload }: OutgoingPacket, { message, code }: SkeinError): void {
    if (type === 'REQ') {
      this.transit.pendingRequests.get(payload.id)?.reject(new Errors.MoleculerError(message, 500, code))
      this.transit.removePendingRequest(payload.id)
    } else if (type === 'RES' && payload.error?.type !== RESPONSE_NOT_SENT) {
      const error = {
        name: 'MoleculerError',
        message,
        code: 500,
        type: RESPONSE_NOT_SENT,
        nodeID: this.nodeID,
      }
      const failure = { id: payload.id, meta: {}, headers: {}, success: false, data: null, error }
      // If this fails too, the caller is gone. moleculer logs the original error.
      this.publish({ type, target, payload: failure } as never).catch(() => {})
    }
  }

  #send({ type, target }: OutgoingPacket, data: Buffer): Promise<unknown> {
    const cluster = this.#cluster
    if (cluster === undefined)
      throw new SkeinError('ERR_SKEIN_CLOSED', `the broker is not connected; a packet ${type} was not sent`)
    const cpu = this.broker.registry.nodes.localNode?.cpu ?? 0
    const frame = encodeBrokerFrame(type, cpu, this.#nodeID, data)
    if (!target) return this.#sendToAll(cluster, frame)
    const uid = target === this.nodeID ? cluster.self.uid : this.#brokers.all.get(target)?.uid
    if (uid === undefined) {
      const why = `no member runs the broker ${JSON.stringify(target)}; a packet ${type} was not sent`
      throw new SkeinError('ERR_SKEIN_NOT_MEMBER', why, { retryable: true })
    }
    return this.#sendTo(cluster, uid, frame)
  }

  #join(stop: AbortSignal): PromiseLike<Cluster> {
    const source = this.#source
    if (isClusterSource(source)) return Promise.resolve(source)
    const signal = source.signal ? AbortSignal.any([stop, source.signal]) : stop
    return joinCluster({ ...source, signal })
  }

  #attach(cluster: Cluster): void {
    const { registry } = cluster
    const topic = this.#topic
    if (registry.find(topic).some(({ member }) => member.uid === cluster.self.uid))
      throw new InvalidOptionError(
        'namespace',
        this.broker.namespace,
        'one that no other broker of this node has',
      )
    const update = () => this.#brokers.update(cluster.state, registry.find(topic))
    this.#cleanups = [
      registry.register(topic, { metadata: { nodeID: this.nodeID, instanceID: this.broker.instanceID } }),
      receivePackets(cluster, topic, {
        deliver: (bytes, from) => this.#receiveFrame(cluster, bytes, from.uid),
        onError: (error) => this.logger.warn('Invalid incoming packet.', error),
      }),
      registry.subscribe(topic, update),
      ...AVAILABILITY_EVENTS.map((type) => cluster.on(type, update, {})),
      cluster.on('deadLetter', ({ peer }) => this.#noteLoss(peer.uid), {}),
      cluster.on('closed', ({ reason }) => this.#onClosed(reason), {}),
    ]
    this.#cluster = cluster
    update()
  }

  #detach(): void {
    this.connected = false
    this.#cluster = undefined
    for (const end of this.#cleanups.splice(0)) end()
    this.#brokers.reset()
  }

  #onClosed(reason: string): void {
    this.logger.error(`The skein node has ended (${reason}): restart this broker to reconnect it.`)
    this.#detach()
    this.broker.broadcastLocal('$transporter.disconnected', { graceFul: false })
  }

  #receiveFrame(cluster: Cluster, bytes: Uint8Array, from: Uid): void {
    const { command, cpu, nodeID, data } = decodeBrokerFrame(bytes)
    if (command === 'DISCONNECT') {
      if (this.#brokers.forget(nodeID, from)) this.receive(command, data)
      // Another member may already have registered this nodeID.
      return this.#brokers.update(cluster.state, cluster.registry.find(this.#topic))
    }
    if (from !== cluster.self.uid) this.#brokers.heardFrom(nodeID, from, cluster.state)
    const node = this.broker.registry.nodes.get(nodeID)
    if (node !== undefined && !node.local) node.cpu = cpu
    this.receive(command, data)
  }

  /** Includes unreachable brokers, whose packets wait for up to `unreachableTimeoutMs`. */
  #sendToAll(cluster: Cluster, frame: Uint8Array): Promise<unknown> {
    const sends = [...this.#brokers.all.values()].map(({ uid, isAlive }) => {
      const sent = this.#sendTo(cluster, uid, frame)
      // An unreachable broker must not hold up the sender.
      return isAlive ? sent : void sent.catch((error) => this.logger.warn('Unable to send a packet.', error))
    })
    return Promise.all(sends)
  }

  async #sendTo(cluster: Cluster, uid: Uid, frame: Uint8Array): Promise<void> {
    try {
      await sendPacket(cluster, uid, this.#topic, frame)
    } catch (error) {
      this.#noteLoss(uid)
      throw error
    }
  }

  #noteLoss(uid: Uid): void {
    for (const broker of this.#brokers.all.values()) if (broker.uid === uid) broker.mayHaveMissedPacket = true
  }
}

// The wire format of a moleculer packet: its command, the sender's CPU load and nodeID, and the serialized
// data.

/** The index is the wire value, so append only. */
const COMMANDS = ['EVENT', 'REQ', 'RES', 'DISCOVER', 'INFO', 'DISCONNECT', 'HEARTBEAT', 'PING', 'PONG']
const HEAD_BYTES = 3

interface BrokerFrame {
  readonly command: string
  /** CPU load in percent. */
  readonly cpu: number
  readonly nodeID: string
  readonly data: Buffer
}

function encodeBrokerFrame(command: string, cpu: number, nodeID: Buffer, data: Buffer): Buffer {
  const number = COMMANDS.indexOf(command)
  if (number < 0) throw new RangeError(`moleculer has no packet ${JSON.stringify(command)}; nothing was sent`)
  const frame = Buffer.allocUnsafe(HEAD_BYTES + nodeID.length + data.length)
  frame[0] = number
  frame[1] = cpu
  frame[2] = nodeID.length
  frame.set(nodeID, HEAD_BYTES)
  frame.set(data, HEAD_BYTES + nodeID.length)
  return frame
}

/** Decodes a copy of `bytes`, because serializers and middlewares retain their input. */
function decodeBrokerFrame(bytes: Uint8Array): BrokerFrame {
  const frame = Buffer.from(bytes)
  const command = COMMANDS[frame[0]!]
  const dataAt = HEAD_BYTES + frame[2]!
  if (command === undefined || !(dataAt <= frame.length))
    throw new RangeError('ignored a message that is not a moleculer packet')
  const nodeID = frame.toString('utf8', HEAD_BYTES, dataAt)
  return { command, cpu: frame[1]!, nodeID, data: frame.subarray(dataAt) }
}
