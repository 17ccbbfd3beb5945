/**
 * The moleculer discoverer, which derives broker availability from cluster membership instead of heartbeats.
 */

import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import type { KnownBrokers } from './brokers.js'
import { Discoverers } from './library.js'
import { BROKERS_OF } from './transporter.js'

type Base = InstanceType<typeof Discoverers.Base>

/**
 * The `registry.discoverer` of a moleculer broker. It accepts moleculer's discoverer options. The broker must
 * use a `SkeinTransporter`; otherwise its constructor throws `ERR_SKEIN_INVALID_OPTION`.
 */
export class SkeinDiscoverer extends Discoverers.Base {
  /** Undefined if the broker has no transporter, as in unit tests of services. */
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
      onFound: (nodeID) => {
        void this.discoverNode(nodeID)
        // If the broker has moved, the reply to its own DISCOVER may have gone to its previous member.
        void this.sendLocalNodeInfo(nodeID)
      },
      onLost: (nodeID) => this.remoteNodeDisconnected(nodeID, true),
    }
    const alive = [...brokers.all].filter(([, { isAlive }]) => isAlive)
    await Promise.all(alive.map(([nodeID]) => this.discoverNode(nodeID)))
  }

  async sendLocalNodeInfo(nodeID?: string): Promise<void> {
    await this.transit?.sendNodeInfo(this.broker.getLocalNodeInfo(), nodeID)
  }

  override processRemoteNodeInfo(nodeID: string, payload: object): ReturnType<Base['processRemoteNodeInfo']> {
    // Ignore late INFO from a lost broker, or it would stay available forever. It is rediscovered when it
    // returns.
    if (this.#brokers?.all.get(nodeID)?.isAlive !== true) return this.registry.nodes.get(nodeID)
    const node = super.processRemoteNodeInfo(nodeID, payload)
    node.cpu ??= 0
    return node
  }

  override remoteNodeDisconnected(nodeID: string, isUnexpected: boolean): void {
    const node = this.registry.nodes.get(nodeID)
    if (node === undefined || node.local) return
    // moleculer expires offline nodes relative to this timestamp.
    node.lastHeartbeatTime = Math.round(process.uptime())
    super.remoteNodeDisconnected(nodeID, isUnexpected)
  }

  /** Disables moleculer's heartbeat timeout. The cluster's failure detector replaces it. */
  override checkRemoteNodes(): void {}

  /** Repairs the effects of lost packets at each heartbeat interval. It sends nothing if none were lost. */
  override async sendHeartbeat(): Promise<void> {
    this.#brokers?.review()
    for (const [nodeID, broker] of this.#brokers?.all ?? []) {
      if (!broker.isAlive) continue
      const node = this.registry.nodes.get(nodeID)
      if (!node?.available) void this.discoverNode(nodeID)
      // Reset a stale load figure, or the `CpuUsage` strategy would never choose that node again.
      else if (!broker.isHeard && !node.local) node.cpu = 0
      if (broker.mayHaveMissedPacket) void this.sendLocalNodeInfo(nodeID)
      broker.isHeard = false
      broker.mayHaveMissedPacket = false
    }
  }
}
