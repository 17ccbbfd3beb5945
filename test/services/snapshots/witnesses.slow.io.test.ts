/** The quorums that saves and claims need. */

import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { keepMajority } from '../../../src/node/index.js'
import { SNAPSHOT_LIMITS } from '../../../src/services/snapshots/limits.js'
import { STORAGE_LIMITS } from '../../../src/services/storage/limits.js'
import { folderForTest } from '../../support/folders.js'
import { ownerOf, start } from './nodes.js'
import { bytes, textOf } from './store-contract.js'

async function three(stableAfterMs: number) {
  const folder = folderForTest()
  const place = (nodeId: string) => ({
    nodeId,
    dataDir: join(folder, nodeId),
    downing: keepMajority({ stableAfterMs }),
  })
  const a = await start(place('a'))
  const [b, c] = await Promise.all([start({ ...place('b'), seed: a }), start({ ...place('c'), seed: a })])
  await expect.poll(() => a.state.members.map(({ status }) => status).join()).toBe('up,up,up')
  const claim = await a.snapshots.claim('job', ownerOf(a))
  await claim.save(bytes('first'))
  return { a, b, c, claim, folder }
}

test('a majority can save, and knows the holders when the save resolves', async () => {
  // An unreachable member is not awaited.
  const { copyTimeoutMs } = SNAPSHOT_LIMITS
  SNAPSHOT_LIMITS.copyTimeoutMs = 600_000
  onTestFinished(() => void Object.assign(SNAPSHOT_LIMITS, { copyTimeoutMs }))
  const { b, c, claim } = await three(600_000)
  await c.close()
  await claim.save(bytes('second'))
  expect(b.snapshots.holders?.('job')).toEqual(['a', 'b'])
})

test('a minority can neither save nor claim', async () => {
  const { a, b, c, claim } = await three(1000)
  await Promise.all([new Promise((resolve) => a.once('unreachable', resolve)), b.close(), c.close()])
  await Promise.all([
    expect(claim.save(bytes('alone'))).rejects.toThrow('snapshot 2 of unit job is not acknowledged'),
    expect(a.snapshots.claim('other', ownerOf(a))).rejects.toThrow('unit other was not claimed'),
  ])
  expect(a.snapshots.holders?.('job')).toEqual(['a', 'b', 'c'])
})

test('a disk stays a holder across changes of nodeId', async () => {
  const dataDir = folderForTest()
  const lives = STORAGE_LIMITS.formerNames + 3
  let port = 0
  for (let life = 0; life < lives; life++) {
    // Only the last one moves: with a new name and address it may be a copy of the disk, and waits 15 s for the original.
    if (life === lives - 1) port = 0
    const node = await start({ nodeId: `life-${life}`, dataDir, host: '127.0.0.61', port })
    port = node.self.address.port
    const claim = await node.snapshots.claim('job', ownerOf(node))
    if (life === 0) await claim.save(bytes('kept'))
    else expect(textOf(claim.snapshot?.bytes)).toBe('kept')
    await node.leave()
    await node.closed
  }
})

test('members without a disk store the index, but no save needs them', async () => {
  const downing = () => keepMajority({ stableAfterMs: 1000 })
  const a = await start({ nodeId: 'a', dataDir: folderForTest(), downing: downing() })
  const others = await Promise.all(['b', 'c'].map((nodeId) => start({ nodeId, seed: a, downing: downing() })))
  await expect.poll(() => a.state.members.map(({ status }) => status).join()).toBe('up,up,up')
  const [job, other] = await Promise.all(['job', 'other'].map((unit) => a.snapshots.claim(unit, ownerOf(a))))
  await job?.save(bytes('first'))
  expect(others.some(({ directory }) => directory.get('kept/job') !== undefined)).toBe(true)
  for (const node of others) void node.close()
  await expect(other?.save(bytes('alone'))).resolves.toBeDefined()
})

test('members with unreadable disks still answer from the index', async () => {
  const { a, folder } = await three(1000)
  for (const nodeId of ['b', 'c']) {
    await rm(join(folder, nodeId, 'snapshots'), { recursive: true })
    await writeFile(join(folder, nodeId, 'snapshots'), 'no folder')
  }
  const claim = await a.snapshots.claim('job', ownerOf(a))
  expect(textOf(claim.snapshot?.bytes)).toBe('first')
})
