/** Allocates node addresses: one loopback IP address per node on Linux, one port per node elsewhere. */
import { freePorts } from '../live/free-ports.js'
import type { HostNetwork } from '../live/host-network.js'
import type { NodePlace } from './host-protocol.js'

/** The range of the second address byte, chosen at random so that concurrent tests rarely collide. */
const BLOCK_MIN = 16
const BLOCK_MAX = 254

export class Places {
  private count = 0

  private constructor(private readonly listenAt: (side: number, number: number) => string) {}

  /** Uses the addresses of `network`, if given. */
  static async open(network: HostNetwork | undefined, portsMax: number): Promise<Places> {
    const ports = await freePorts(process.platform === 'linux' ? 1 : portsMax)
    if (network !== undefined)
      return new Places((side, number) => `${network.address(side, number)}:${ports[0]}`)
    if (process.platform !== 'linux') return new Places((_, number) => `127.0.0.1:${ports[number]}`)
    const block = BLOCK_MIN + Math.floor(Math.random() * (BLOCK_MAX - BLOCK_MIN + 1))
    return new Places((_, number) => `127.${block}.${(number + 1) >> 8}.${(number + 1) & 255}:${ports[0]}`)
  }

  /** Allocates unused node ids and addresses. */
  take(side: number, count: number): readonly NodePlace[] {
    return Array.from({ length: count }, () => {
      const number = this.count++
      return { nodeId: `node-${number}`, listen: this.listenAt(side, number) }
    })
  }
}
