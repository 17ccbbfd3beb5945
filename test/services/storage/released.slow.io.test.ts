/** Opens a `dataDir` of 0.1.0 with a unit at 7, an entity at 5, and three pending session messages. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { manual } from '../../../src/core/downing/strategies/manual.js'
import { formatAddress } from '../../../src/core/model/address.js'
import { joinCluster } from '../../../src/node/join-cluster.js'
import { folderForTest } from '../../support/folders.js'

const RELEASED = fileURLToPath(new URL('./released/data-dir.tar.gz', import.meta.url))

const counter = {
  create: () => ({ count: 0 }),
  snapshot: ({ count }: { count: number }) => Uint8Array.of(count),
  restore: ([count]: Uint8Array) => ({ count: count as number }),
  handle: (state: { count: number }) => {
    state.count += 1
    return Uint8Array.of(state.count)
  },
}

test('data of 0.1.0 opens, and survives another restart', async () => {
  const folder = folderForTest()
  execFileSync('tar', ['-xzf', RELEASED, '-C', folder])
  const common = { name: 'kept', listen: '127.0.0.1:0', downing: manual() }
  const jobs: number[] = []
  for (const life of [1, 2]) {
    const node = await joinCluster({ ...common, nodeId: 'a', dataDir: join(folder, 'kept') })
    onTestFinished(() => node.close())
    const faults: string[] = []
    node.on('storageFault', ({ fault }) => faults.push(fault))
    const orders = node.host('orders', counter)
    expect(await node.unit('orders').request(Uint8Array.of())).toEqual(Uint8Array.of(7 + life))
    await orders.save()
    const carts = node.sharded('carts', {
      shards: 4,
      remember: true,
      factory: (_id, _context, kept) => {
        const state = { count: kept?.[0] ?? 0 }
        return { handle: () => counter.handle(state), snapshot: () => counter.snapshot(state) }
      },
    })
    expect(await carts.entity('cart-42').request(Uint8Array.of())).toEqual(Uint8Array.of(5 + life))
    const session = await node.session('b', { reliable: true, durable: 'jobs' })
    const other = await joinCluster({
      ...common,
      nodeId: 'b',
      seeds: [formatAddress(node.self.address)],
      messaging: { handlers: { job: ([job]) => void jobs.push(job as number) } },
    })
    onTestFinished(() => other.close())
    await session.flushed()
    expect(jobs).toEqual([1, 2, 3])
    expect(faults).toEqual([])
    await other.leave()
    await node.leave()
  }
})
