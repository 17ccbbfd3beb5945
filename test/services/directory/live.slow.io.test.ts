/** Real nodes: the directory spreads, and a nodeId stays with its owner. */
import { afterEach, expect, test } from 'vitest'
import { type Cluster, createTransport, type JoinOptions, joinCluster } from '../../../src/node/index.js'
import { encodeMessage } from '../../../src/services/directory/codec.js'
import { QUICK } from '../../cluster/support.js'
import { folderForTest } from '../../support/folders.js'
import { waitFor } from '../../support/wait.js'

const open: Cluster[] = []

async function join(
  nodeId: string,
  seeds: readonly Cluster[],
  more: Partial<JoinOptions> = {},
): Promise<Cluster> {
  const cluster = await joinCluster({
    name: 'directory',
    listen: '127.0.0.1:0',
    nodeId,
    ...QUICK,
    ...(seeds.length === 0 ? {} : { seeds: seeds.map(({ self }) => self.address) }),
    ...more,
  })
  open.push(cluster)
  return cluster
}

afterEach(async () => {
  await Promise.all(open.splice(0).map((cluster) => cluster.close()))
})

test('a write reaches all members and joiners, with one notification each', async () => {
  const a = await join('a', [])
  const b = await join('b', [a])
  const heard: unknown[] = []
  b.directory.onChange(({ key, value, version, author }) => heard.push([key, value, version, author]))
  a.directory.put('unit/x', { nodeId: 'a' })
  a.directory.put('gone', 1)
  await waitFor(() => b.directory.get('gone') !== undefined)
  b.directory.remove('gone')
  expect(b.directory.get('gone')).toBeUndefined()
  await waitFor(() => a.directory.get('gone') === undefined)
  const c = await join('c', [a])
  await waitFor(() => c.directory.get('unit/x') !== undefined)
  expect(c.directory.list('')).toEqual([{ key: 'unit/x', value: { nodeId: 'a' }, version: 1, author: 'a' }])
  expect(heard).toEqual([
    ['unit/x', { nodeId: 'a' }, 1, 'a'],
    ['gone', 1, 1, 'a'],
    ['gone', undefined, 2, 'b'],
  ])
})

test('a non-member cannot write', async () => {
  const a = await join('a', [])
  a.directory.put('key/x', 'mine')
  const stranger = await createTransport({ name: 'directory', listen: '127.0.0.1:0' })
  try {
    const record = { key: 'key/x', version: 9, author: 'z', value: 'yours' }
    const records = [{ record, text: '"yours"', removedForMs: 0 }]
    const words = encodeMessage({ type: 'records', digest: 0n, records, part: 'news' })
    stranger.send(a.self.address, 'skein:directory', words)
    await waitFor(() => a.counters()['directoryRefused'] === 1)
    expect(a.directory.get('key/x')?.value).toBe('mine')
  } finally {
    await stranger.close()
  }
})

/** Collects the reported refusals, with reporter and impostor. */
function refusals(clusters: readonly Cluster[]): string[] {
  const reported: string[] = []
  for (const cluster of clusters)
    cluster.on('impostorRefused', ({ node, by }) =>
      reported.push(`${cluster.self.nodeId}: ${node.nodeId} by ${by.nodeId}`),
    )
  return reported
}

test('an impostor is refused even if the owner is down, and the owner can change address', async () => {
  const nodeSecret = 'the secret of node x'
  const a = await join('a', [])
  const b = await join('b', [a])
  const x = await join('x', [a], { nodeSecret })
  await waitFor(() => b.knownNodes().some(({ nodeId, isBound }) => nodeId === 'x' && isBound))
  const reported = refusals([a, b, x])
  const disturbed: string[] = []
  for (const cluster of [a, b])
    for (const type of ['unreachable', 'memberDowned', 'memberRemoved'] as const)
      cluster.on(type, () => disturbed.push(type))

  await expect(join('x', [a], { nodeSecret: 'the secret of somebody' })).rejects.toMatchObject({
    code: 'ERR_SKEIN_IDENTITY',
  })
  await waitFor(() => reported.length === 3)
  expect(reported.sort()).toEqual(['a: x by a', 'b: x by a', 'x: x by a'])
  expect(disturbed).toEqual([])

  // The owner has stopped, and the contacted member has only just joined.
  await x.close()
  a.down(x.self)
  await waitFor(() => b.state.members.length === 2)
  const fresh = await join('fresh', [b])
  await expect(join('x', [fresh])).rejects.toMatchObject({ code: 'ERR_SKEIN_IDENTITY' })
  expect(a.knownNodes().find(({ nodeId }) => nodeId === 'x')).toMatchObject({
    uid: x.self.uid,
    status: 'gone',
  })
  const back = await join('x', [fresh], { nodeSecret })
  expect(back.self.address).not.toEqual(x.self.address)
  await waitFor(() => a.knownNodes().some(({ uid, status }) => uid === back.self.uid && status === 'up'))
})

test('records and nodeId bindings survive a full restart', async () => {
  const dataDir = folderForTest()
  const a = await join('a', [], { dataDir })
  const x = await join('x', [a], { nodeSecret: 'the secret of node x' })
  x.directory.put('unit/job', { nodeId: 'x' })
  a.directory.put('gone', 1)
  a.directory.remove('gone')
  await waitFor(() => a.directory.get('unit/job') !== undefined && a.knownNodes().length === 2)
  await Promise.all([a, x].map((cluster) => cluster.close()))
  const again = await join('a', [], { dataDir })
  expect(again.directory.get('unit/job')).toMatchObject({ version: 1, author: 'x' })
  expect(again.directory.get('gone')).toBeUndefined()
  expect(again.knownNodes()).toMatchObject([
    { nodeId: 'a', status: 'up', isBound: false },
    { nodeId: 'x', uid: x.self.uid, status: 'gone', isBound: true, units: ['job'] },
  ])
  await expect(join('x', [again])).rejects.toMatchObject({ code: 'ERR_SKEIN_IDENTITY' })
})
