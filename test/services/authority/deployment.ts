/** Real nodes in virtual time that run a singleton and take locks, and record who holds what. */
import { expect } from 'vitest'
import type { Cluster } from '../../../src/node/index.js'
import type { TestCluster, TestClusterOptions } from '../../../src/node/subpaths/testing.js'
import { testCluster } from '../../support/test-cluster.js'

interface Holding {
  readonly name: string
  readonly node: Cluster
  readonly fence: number
  readonly signal: AbortSignal
}

/** Makes the nodes durable voters. Without it, they have no disks. */
export const DISKS = { dataDir: 'data' } as const

export async function deploy<Count extends number>(count: Count, options: TestClusterOptions = {}) {
  const holdings: Holding[] = []
  const faults: string[] = []
  const histories: string[] = []
  const expired: string[] = []
  const hold = (next: Holding, test: Pick<TestCluster, 'running'>) => {
    for (const { name, node, fence, signal } of holdings) {
      if (name !== next.name) continue
      const works = !signal.aborted && test.running.includes(node) && node.explain().authority?.hasLease
      if (works) faults.push(`${node.self.nodeId} and ${next.node.self.nodeId} both hold ${name}`)
      if (fence >= next.fence) faults.push(`the fence of ${name} fell`)
    }
    holdings.push(next)
  }
  const setup = (node: Cluster, test: TestCluster) => {
    node.on('historyStarted', ({ reason }) => histories.push(reason))
    node.on('leaseExpired', () => expired.push(node.self.nodeId))
    node.singleton('job', {
      run: ({ fence, signal }) => hold({ name: 'job', node, fence, signal }, test),
      handle: () => node.self.nodeId,
    })
  }
  const test = await testCluster(count, { dataDir: false, joinTimeoutMs: 300_000, setup, ...options })
  const owners = () =>
    holdings.flatMap(({ name, node, signal }) =>
      name === 'job' && !signal.aborted && test.running.includes(node) ? node.self.nodeId : [],
    )
  await test.advanceUntil(() => owners().length === 1)
  return {
    test,
    /** The reason of each history that has started. */
    histories,
    /** The nodes that have lost a lease. */
    expired,
    /** Overlapping holders and falling fences. */
    faults,
    /** The running nodes whose singleton has not been aborted. */
    owners,
    async lock(node: Cluster) {
      const lock = await test.advanceUntil(node.lock('lock'))
      hold({ name: 'lock', node, fence: lock.fence, signal: lock.signal }, test)
      return lock
    },
    /** Resolves with the virtual time until the singleton runs on that node. */
    async failoverMs(to: Cluster) {
      const sinceMs = test.nowMs
      await test.advanceUntil(() => owners().includes(to.self.nodeId))
      return test.nowMs - sinceMs
    },
    /** Restarts nodes side by side, with the first three as seeds. */
    restart(...nodes: readonly Cluster[]) {
      const seeds = (test.nodes as readonly Cluster[]).slice(0, 3).map(({ self }) => self.address)
      return Promise.all(nodes.map((node) => test.restart(node, { seeds })))
    },
    async [Symbol.asyncDispose]() {
      await test.close()
      expect(faults).toEqual([])
    },
  }
}
