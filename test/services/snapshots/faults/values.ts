/** Nodes in virtual time that keep values on their own disks, in entities and in a hosted unit. */
import { type Cluster, keepMajority, type Sharded, type UnitContext } from '../../../../src/node/index.js'
import type { TestClusterOptions } from '../../../../src/node/subpaths/testing.js'
import { testCluster } from '../../../support/test-cluster.js'

export type Kind = 'entity' | 'hosted'

export async function valuesOn(count: number, shards: number, options: TestClusterOptions = {}) {
  const entities = new Map<Cluster, Sharded>()
  const faults: string[] = []
  const setup = (node: Cluster) => {
    const open = (kept?: Uint8Array) => ({ value: `${Buffer.from(kept ?? [])}` })
    /** An empty message only reads. */
    const handle = async (state: { value: string }, bytes: Uint8Array, context: UnitContext) => {
      if (bytes.length > 0) {
        state.value = `${Buffer.from(bytes)}`
        await context.save()
      }
      return JSON.stringify({ owner: node.self.nodeId, value: state.value })
    }
    const snapshot = ({ value }: { value: string }) => Buffer.from(value)
    node.on('storageFault', ({ fault }) => faults.push(`${node.self.nodeId}: ${fault}`))
    node.host('hosted', { create: () => open(), restore: open, snapshot, handle })
    const sharded = node.sharded('values', {
      shards,
      remember: true,
      factory: (_id, context, kept) => {
        const state = open(kept)
        return { handle: (bytes) => handle(state, bytes, context), snapshot: () => snapshot(state) }
      },
    })
    entities.set(node, sharded)
  }
  const downing = keepMajority({ stableAfterMs: 7000 })
  const test = await testCluster(count, { snapshots: 'replicated', rejoin: true, downing, setup, ...options })
  /** Sets a value through `from`. Resolves with the owner, its value and the virtual time that it took. */
  async function set(from: Cluster, value: string, id = 'one', kind: Kind = 'entity') {
    const sinceMs = test.nowMs
    const unit = kind === 'entity' ? entities.get(from)!.entity(id) : from.unit('hosted')
    const answer = await test.advanceUntil(unit.request(value, { timeoutMs: 60_000, idempotent: true }))
    const found: { owner: string; value: string } = JSON.parse(`${Buffer.from(answer)}`)
    const owner = test.nodes.find(({ self }) => self.nodeId === found.owner)!
    return { owner, value: found.value, ms: test.nowMs - sinceMs }
  }
  return { test, set, faults, [Symbol.asyncDispose]: () => test.close() }
}
