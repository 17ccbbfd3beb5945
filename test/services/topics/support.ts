/** Starts complete nodes in one process. */
import { joinCluster } from '../../../src/node/join-cluster.js'
import type { Cluster } from '../../../src/node/skein-node.js'
import { Nodes, statuses } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'

export const bytesOf = (text: string) => new TextEncoder().encode(text)
export const textOf = (bytes: Uint8Array) => new TextDecoder().decode(bytes)

export class ToolNodes {
  readonly #nodes = new Nodes('memory')
  readonly #open: Cluster[] = []

  get network() {
    return this.#nodes.network
  }

  async join(nodeId: string, seeds: readonly Cluster[] = [], options = {}): Promise<Cluster> {
    const node = await joinCluster({ ...this.#nodes.options(seeds), nodeId, ...options })
    this.#open.push(node)
    return node
  }

  /** `count` nodes, named n1, n2, ..., all up everywhere. */
  async form(count: number, options = {}): Promise<Cluster[]> {
    const first = await this.join('n1', [], options)
    const rest = Array.from({ length: count - 1 }, (_, at) => this.join(`n${at + 2}`, [first], options))
    const all = [first, ...(await Promise.all(rest))]
    await waitFor(() => all.every(({ state }) => statuses(state) === Array(count).fill('up').join()))
    return all
  }

  async end(): Promise<void> {
    await Promise.all(this.#open.splice(0).map((node) => node.close()))
  }
}
