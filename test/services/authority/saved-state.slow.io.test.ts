/** Real nodes with real disks: no order of stops and starts loses an acknowledged write. */

import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  type Arbiter,
  type Cluster,
  type DowningStrategy,
  joinCluster,
  keepMajority,
  manual,
} from '../../../src/node/index.js'
import { memoryArbiter } from '../../../src/node/subpaths/testing.js'
import { folderForTest } from '../../support/folders.js'

const text = (bytes: Uint8Array | undefined) => Buffer.from(bytes ?? []).toString()
const eventually = (check: () => unknown) => vi.waitUntil(check, { timeout: 50_000 })

async function journal(downing: DowningStrategy, arbiter?: Arbiter) {
  const folder = folderForTest()
  return async (nodeId: string, seed?: Cluster) => {
    const options = { name: 'journal', nodeId, listen: '127.0.0.1:0', dataDir: join(folder, nodeId), downing }
    const node = await joinCluster({
      ...options,
      arbiter,
      seeds: seed && [seed.self.address],
      seedNodeTimeoutMs: 1000,
    })
    onTestFinished(() => node.close())
    const journals = node.sharded('journals', {
      shards: 1,
      remember: true,
      factory: (_id, context, saved) => {
        let entries = text(saved)
        const handle = async (entry: Uint8Array) => {
          entries += text(entry)
          await context.save()
          return entries
        }
        return { handle, snapshot: () => Buffer.from(entries) }
      },
    })
    return { node, append: (entry: string) => journals.entity('one').request(entry).then(text) }
  }
}

/** `a` leaves first and starts first. Meanwhile `b` has saved more. */
async function staleStart(downing: DowningStrategy) {
  const start = await journal(downing)
  const a = await start('a')
  const b = await start('b', a.node)
  await b.append('1')
  await a.node.leave()
  await b.append('2')
  await b.node.leave()
  const stale = await start('a')
  await eventually(() => stale.node.explain().authority?.wait)
  expect(stale.node.explain().authority?.wait?.missing).toMatchObject([{ nodeId: 'b' }])
  return { start, stale }
}

const STRATEGIES = [keepMajority(), manual()]

test.each(STRATEGIES)(
  'under $name, a stale node that starts first waits for the newer state',
  async (downing) => {
    const { start, stale } = await staleStart(downing)
    const appended = stale.append('3')
    await start('b', stale.node)
    expect(await appended).toBe('123')
  },
)

test.each(STRATEGIES)('under $name, found() continues from the older state', async (downing) => {
  const { stale } = await staleStart(downing)
  expect(stale.node.found()).toBe(true)
  expect(await stale.append('3')).toBe('13')
})

test('with an arbiter, persisted units are refused unless there is an external store', async () => {
  const start = await journal(keepMajority(), memoryArbiter())
  await expect(start('a')).rejects.toThrow('With an arbiter')
})
