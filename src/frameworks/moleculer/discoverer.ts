/** Tells a broker which others live, from what the cluster knows. It sends no heartbeats. */
import { Discoverers } from 'moleculer'
import { InvalidOptionError } from '../../options/invalid-option.js'
import type { KnownBrokers } from './brokers.js'
import { BROKERS_OF } from './transporter.js'

type Base = InstanceType<typeof Discoverers.Base>

/**
 * The `registry.discoverer` of a broker whose transporter is a `SkeinTransporter`; with another one the broker is not made:
 * `ERR_SKEIN_INVALID_OPTION`. Takes the options of moleculer's discoverers.
 */
export class SkeinDiscoverer extends Discoverers.Base {
  /** Undefined where the broker has no transporter, as in tests of its services. */
  #brokers: KnownBrokers | undefined

  override init(registry: Parameters<Base['init']>[0]): void {
    super.init(registry)
    if (!this.transit) return
    this.#brokers = BROKERS_OF.get(this.transit.tx)
    if (this.#brokers !== undefined) return
    const expected = 'a SkeinTransporter, since the discoverer is a SkeinDiscoverer'
    throw new InvalidOptionError('transporter', this.transit.tx.constructor.name, expected)
  }

  async discoverNode(nodeID: string): Promise<void> {
    await this.transit?.discoverNode(nodeID)
  }

  /** Called once the transporter is connected. */
  async discoverAllNodes(): Promise<void> {
    const brokers = this.#brokers
    if (brokers === undefined) return
    brokers.listener = {
      onFound: (nodeID) => void this.discoverNode(nodeID),
      onLost: (nodeID) => this.remoteNodeDisconnected(nodeID, true),
    }
    const alive = [...brokers.all].filter(([, { isAlive }]) => isAlive)
    await Promise.all(alive.map(([nodeID]) => this.discoverNode(nodeID)))
  }

  async sendLocalNodeInfo(nodeID?: string): Promise<void> {
    await this.transit?.sendNodeInfo(this.broker.getLocalNodeInfo(), nodeID)
  }

  override processRemoteNodeInfo(nodeID: string, payload: object): ReturnType<Base['processRemoteNodeInfo']> {
    // Nothing would take back the word of one that is lost already. It is asked again when it is found.
    if (this.#brokers?.all.get(nodeID)?.isAlive !== true) return this.registry.nodes.get(nodeID)
    const node = super.processRemoteNodeInfo(nodeID, payload)
    node.cpu ??= 0
    return node
  }

  override remoteNodeDisconnected(nodeID: string, isUnexpected: boolean): void {
    const node = this.registry.nodes.get(nodeID)
    if (node === undefined || node.local) return
    // Offline nodes are forgotten by this time.
    node.lastHeartbeatTime = Math.round(process.uptime())
    super.remoteNodeDisconnected(nodeID, isUnexpected)
  }

  /** Silence says nothing: the cluster does. */
  override checkRemoteNodes(): void {}

  /** In place of a heartbeat, it makes up for packets that were lost. As long as none is, it sends nothing. */
  override async sendHeartbeat(): Promise<void> {
    this.#brokers?.review()
    for (const [nodeID, broker] of this.#brokers?.all ?? []) {
      if (!broker.isAlive) continue
      const node = this.registry.nodes.get(nodeID)
      if (!node?.available) void this.discoverNode(nodeID)
      // The strategy `CpuUsage` would never again try a node that was last heard under load.
      else if (!broker.isHeard && !node.local) node.cpu = 0
      if (broker.isBehind) void this.sendLocalNodeInfo(nodeID)
      broker.isHeard = false
      broker.isBehind = false
    }
  }
}
