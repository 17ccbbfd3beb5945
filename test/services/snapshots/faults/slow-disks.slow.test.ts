/** P2: a disk that is much slower than its peers is named, and replaced if that costs no copy. */
import { expect, test } from 'vitest'
import type { Cluster } from '../../../../src/node/index.js'
import type { TestClusterOptions } from '../../../../src/node/subpaths/testing.js'
import { diskOf } from '../../../../src/node/test-cluster/test-process.js'
import { valuesOn } from './values.js'

const SLOW_MS = 400

/** One shard, so that its owner knows only three disks at first. */
async function deploy(count: number, options?: TestClusterOptions) {
  const all = await valuesOn(count, 1, options)
  const { test } = all
  const { owner } = await all.set(test.nodes[0]!, 'first')
  const holders = () => {
    const nodeIds = owner.snapshots!.holders!('values#0')!
    return test.nodes.filter(({ self }) => nodeIds.includes(self.nodeId))
  }
  const setDelay = (nodes: readonly Cluster[], ms?: number) => {
    for (const node of nodes) diskOf(node)!.writeDelay = ms === undefined ? undefined : () => test.sleep(ms)
  }
  /** Saves twice a second, and returns the median time of the last five saves. */
  const saveFor = async (forMs: number) => {
    const times: number[] = []
    for (const endMs = test.nowMs + forMs; test.nowMs < endMs; await test.advance(500)) {
      times.push((await all.set(owner, `${test.nowMs}`)).ms)
      expect(holders().length).toBeGreaterThanOrEqual(3)
    }
    return times.slice(-5).sort((a, b) => a - b)[2]!
  }
  const named = () => {
    const list = /failing disk of (.*)/.exec(owner.explain().snapshots!.why)?.[1] ?? ''
    return test.nodes.filter(({ self }) => list.includes(self.nodeId)).map(({ self }) => self.nodeId)
  }
  await saveFor(3000)
  const peers = holders().filter((node) => node !== owner)
  return { ...all, owner, peers, holders, setDelay, saveFor, named }
}

const idsOf = (nodes: readonly Cluster[]) => nodes.map(({ self }) => self.nodeId)

test.each(['a holder', 'the owner', 'both holders'])(
  'among five, a slow disk on %s is replaced and named until it recovers',
  async (where) => {
    await using all = await deploy(5)
    const { owner, peers, holders, setDelay, saveFor, named } = all
    const slow = where === 'the owner' ? [owner] : where === 'a holder' ? peers.slice(1) : peers
    const before = idsOf(holders())
    setDelay(slow, SLOW_MS)
    expect(await saveFor(20_000)).toBeLessThan(50)
    expect(named()).toEqual(idsOf(slow))
    expect(holders().some((node) => slow.includes(node))).toBe(false)
    setDelay(slow)
    await saveFor(30_000)
    expect([named(), idsOf(holders())]).toEqual([[], before])
  },
)

test('among three, a slow disk is named, and keeps its copy', async () => {
  await using all = await deploy(3)
  const slow = all.peers.slice(1)
  all.setDelay(slow, SLOW_MS)
  expect(await all.saveFor(15_000)).toBeGreaterThanOrEqual(SLOW_MS)
  expect(all.named()).toEqual(idsOf(slow))
})

test('the only disk in its zone keeps its copy', async () => {
  await using all = await deploy(4, { each: (index) => ({ zone: index === 3 ? 'far' : 'near' }) })
  const slow = all.test.nodes.slice(3)
  all.setDelay(slow, SLOW_MS)
  expect(await all.saveFor(15_000)).toBeGreaterThanOrEqual(SLOW_MS)
  expect(all.named()).toEqual(idsOf(slow))
})

test('a slow disk takes the copy again if its replacement fails', async () => {
  await using all = await deploy(4)
  const { test, owner, peers } = all
  all.setDelay(peers.slice(1), SLOW_MS)
  expect(await all.saveFor(10_000)).toBeLessThan(50)
  test.failDisk(test.nodes.find((node) => node !== owner && !peers.includes(node))!, 'full')
  expect(await all.saveFor(10_000)).toBeGreaterThanOrEqual(SLOW_MS)
})

test.each(['equally slow disks', 'a distant member'])('%s causes no avoidance', async (what) => {
  await using all = await deploy(5)
  const { test, owner, peers, holders } = all
  const before = idsOf(holders())
  if (what === 'equally slow disks') all.setDelay(test.nodes, SLOW_MS)
  else test.network.setLatency(owner.self.address, peers[0]!.self.address, { minMs: 150, maxMs: 150 })
  expect(await all.saveFor(15_000)).toBeGreaterThanOrEqual(150)
  expect([all.named(), idsOf(holders())]).toEqual([[], before])
})
