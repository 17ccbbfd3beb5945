/** Hung user code, changed shard counts and proxies, on whole nodes in virtual time. */
import { expect, test } from 'vitest'
import type { Cluster, ShardedOptions } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const never = () => new Promise<never>(() => {})
const text = (bytes: Uint8Array | undefined) => Buffer.from(bytes ?? []).toString()

/** Counters. The entity `bad` hangs in the given place. */
function counters(node: Cluster, options: Partial<ShardedOptions> = {}, hangsIn = '') {
  const factory: ShardedOptions['factory'] = async (id, context, saved) => {
    const pass = (place: string) => (id === 'bad' && place === hangsIn ? never() : Promise.resolve())
    let count = Number(text(saved))
    await pass('factory')
    return {
      handle: async () => {
        await pass('handler')
        count += 1
        await context.save()
        return `${count}`
      },
      snapshot: () => pass('snapshot').then(() => Buffer.from(`${count}`)),
      stop: () => pass('stop'),
    }
  }
  return node.sharded('counters', { shards: 1, remember: true, factory, ...options })
}

function abandonedOn(node: Cluster): string[] {
  const units: string[] = []
  node.on('unitFailed', ({ unit, error }) => `${error}`.includes('abandoned') && units.push(unit))
  return units
}

test.each(['factory', 'handler', 'snapshot', 'stop'])(
  'a hung %s does not keep its neighbour from moving',
  async (place) => {
    await using cluster = await testCluster(2)
    const [a, b] = cluster.nodes
    const [first, abandoned] = [counters(a, {}, place), abandonedOn(a)]
    await cluster.advanceUntil(first.entity('good').request(''))
    first.entity('bad').send('')
    await cluster.advance(100)
    const second = counters(b, {}, place)
    await cluster.advanceUntil(first.close(), { timeoutMs: 13_000 })
    expect(text(await cluster.advanceUntil(second.entity('good').request('', { timeoutMs: 5000 })))).toBe('2')
    expect(abandoned).toEqual([expect.stringContaining('bad')])
  },
)

test.each([
  [undefined, 'done'],
  [5000, 'ERR_SKEIN_REMOTE_ERROR'],
])(
  'with abandonAfterMs %s, a slow handler that blocks no other entity ends with %s',
  async (abandonAfterMs, outcome) => {
    await using cluster = await testCluster(1)
    const factory = () => ({ handle: () => cluster.sleep(25_000).then(() => 'done') })
    const slow = cluster.nodes[0].sharded('slow', { shards: 1, factory, abandonAfterMs })
    const answer = slow
      .entity('one')
      .request('')
      .then(text, ({ code }) => code)
    await cluster.advance(100)
    void slow.close()
    expect(await cluster.advanceUntil(answer)).toBe(outcome)
  },
)

test.each([
  [undefined, 20_000],
  [1000, 3000],
])(
  'with abandonAfterMs %s, a singleton that never stops delays the shutdown by under %i ms',
  async (abandonAfterMs, timeoutMs) => {
    await using cluster = await testCluster(2)
    const [a, b] = cluster.nodes
    const abandoned = abandonedOn(a)
    const [first, second] = [a, b].map((node) =>
      node.singleton('job', { run: node === a ? never : () => {}, abandonAfterMs }),
    )
    await cluster.advanceUntil(() => first?.isRunning)
    expect(await cluster.advanceUntil(a.shutdown(), { timeoutMs })).toMatchObject({ reason: 'left' })
    await cluster.advanceUntil(() => second?.isRunning, { timeoutMs: 1000 })
    expect(abandoned).toEqual(['job'])
  },
)

test.each([
  [() => Promise.reject(new Error('no database')), 'no database'],
  [never, 'did not start within'],
])('the caller of a unit that cannot start is told why (%#)', async (create, cause) => {
  await using cluster = await testCluster(2)
  const [a, b] = cluster.nodes
  a.host('job', { create, restore: create, snapshot: () => new Uint8Array(), abandonAfterMs: 100 })
  const failure = {
    code: 'ERR_SKEIN_REMOTE_ERROR',
    maybeHandled: false,
    message: expect.stringContaining(cause),
  }
  await expect(cluster.advanceUntil(b.unit('job').request('', { timeoutMs: 3000 }))).rejects.toMatchObject(
    failure,
  )
})

test.each([
  [8, true],
  [2, true],
  [8, false],
  [2, false],
])(
  'entities saved in 4 shards are refused with %i, and stay intact (count recorded: %s)',
  async (shards, isRecorded) => {
    await using cluster = await testCluster(1)
    let [node] = cluster.nodes
    const incrementAll = (shards: number) => {
      const all = counters(node, { shards })
      const increment = (_: unknown, id: number) =>
        all.entity(`${id}`).request('', { timeoutMs: 1000 }).then(text, String)
      return cluster.advanceUntil(Promise.all(Array.from({ length: 40 }, increment)))
    }
    await incrementAll(4)
    // Releases before 0.3.0 did not write this record.
    if (!isRecorded) await (await node.snapshots!.claim('counters#shards', node.self)).discard()
    node = await cluster.restart(node)
    for (const answer of await incrementAll(shards))
      expect(answer).toMatch(new RegExp(`shards is ${shards}.*shards: 4`))
    node = await cluster.restart(node)
    expect(new Set(await incrementAll(4))).toEqual(new Set(['2']))
  },
)

test('a proxy reaches entities without hosting them, and delivers what it sent before its node leaves', async () => {
  await using cluster = await testCluster(2)
  const [a, b] = cluster.nodes
  await expect(cluster.advanceUntil(b.shardedProxy('counters', { timeoutMs: 100 }))).rejects.toThrow(
    'no member has started',
  )
  const hosted = counters(a, { shards: 5 })
  const proxy = await cluster.advanceUntil(b.shardedProxy('counters'))
  await expect(b.shardedProxy('counters', { shards: 6 })).rejects.toThrow('expected 5')
  for (let sent = 0; sent < 50; sent++) proxy.entity('one').send('')
  await cluster.advanceUntil(b.leave())
  expect(text(await cluster.advanceUntil(hosted.entity('one').request('')))).toBe('51')
  expect(hosted.shardsHere).toBe(5)
})
