/** P2: the writer keeps an index entry current after its last save was rejected. */
import { expect, test } from 'vitest'
import type { Cluster } from '../../../../src/node/index.js'
import { testCluster } from '../../../support/test-cluster.js'

const UNIT = 'job'

/** The first node has saved `acknowledged`. */
async function savedAmong(nodes: number) {
  const run = await testCluster({ nodes, snapshots: 'replicated' })
  const claimOn = (node: Cluster, fence: number) =>
    run.advanceUntil(node.snapshots!.claim(UNIT, node.self, fence))
  const writer = run.nodes[0]!
  const claim = await claimOn(writer, 1)
  const save = (text: string) => run.advanceUntil(claim.save(Buffer.from(text)))
  await save('acknowledged')
  const holders = run.nodes.filter(({ self }) => writer.snapshots!.holders!(UNIT)!.includes(self.nodeId))
  const leave = (leavers: readonly Cluster[]) =>
    run.advanceUntil(Promise.all(leavers.map(async (node) => (await node.shutdown()).reason)))
  const restored = async () => `${Buffer.from((await claimOn(run.running.at(-1)!, 9)).snapshot!.bytes)}`
  return { run, writer, holders, claimOn, save, leave, restored, [Symbol.asyncDispose]: () => run.close() }
}

test('all machines are replaced at once after a save was fenced by an owner that never saves', async () => {
  await using all = await savedAmong(3)
  const { run, holders } = all
  await all.claimOn(holders[1]!, 2)
  await expect(all.save('rejected')).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
  await Promise.all(holders.map(() => run.add()))
  expect(await all.leave(holders)).toEqual(['left', 'left', 'left'])
  expect(await all.restored()).toBe('acknowledged')
})

test('all machines are replaced in turn after every disk has refused a save', async () => {
  await using all = await savedAmong(3)
  const { run, holders } = all
  for (const node of holders) run.failDisk(node, 'full')
  await expect(all.save('rejected')).rejects.toMatchObject({ code: 'ERR_SKEIN_STORAGE' })
  for (const node of holders) run.repairDisk(node)
  for (const node of holders.toReversed()) {
    await run.add()
    expect(await all.leave([node])).toEqual(['left'])
  }
  expect(await all.restored()).toBe('acknowledged')
})

test.each([5, 14])(
  'the writer indexes a rejected save that its own disk lacks: %i members',
  async (nodes) => {
    await using all = await savedAmong(nodes)
    const { run, writer, holders } = all
    // This disk misses the next claim, and so it accepts the fenced save.
    const unfenced = holders[1]!
    run.failDisk(unfenced, 'full')
    await all.claimOn(writer, 2)
    run.repairDisk(unfenced)
    await expect(all.save('rejected')).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
    run.failDisk(writer, 'full')
    expect(await all.leave([holders[2]!])).toEqual(['left'])
    await run.advance(2000)
    const others = writer.snapshots!.holders!(UNIT)!.filter(
      (id) => !holders.some((one) => one.self.nodeId === id),
    )
    expect(others).toHaveLength(2)
    expect(await all.leave([writer, unfenced])).toEqual(['left', 'left'])
    expect(await all.restored()).toBe('rejected')
  },
)
