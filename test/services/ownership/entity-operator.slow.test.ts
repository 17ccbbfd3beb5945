/** `cluster.operator.entities(name)` on whole nodes in virtual time. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { type Cluster, dispatch, message, on } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const add = message<number, number>('add')
const expire = message<number, void>('expire')

async function threeNodes() {
  const run = await testCluster({ nodes: 3, snapshots: 'replicated' })
  onTestFinished(() => run.close())
  const done = <T>(call: Promise<T>) => run.advanceUntil(call)
  const collect = async <T>(items: AsyncIterable<T>) => {
    const list: T[] = []
    for await (const item of items) list.push(item)
    return list
  }
  return { run, node: run.nodes[0], done, all: <T>(items: AsyncIterable<T>) => done(collect(items)) }
}

function ordersOn(node: Cluster, name = 'orders', shards = 2, fired: string[] = []) {
  return node.sharded(name, {
    shards,
    state: { cents: 0, coupon: 'new' } as { cents: number; coupon?: string | undefined },
    schema: z.object({ cents: z.number(), coupon: z.string().optional() }),
    version: 2,
    migrate: (old) => old as never,
    alarm: (_order, { id }) => void fired.push(`${name}/${id}`),
    handle: dispatch(
      on(add, (cents, order) => (order.cents += cents)),
      on(expire, (afterMs, order, context) => {
        delete order.coupon
        context.setAlarm({ afterMs })
      }),
    ),
  })
}

test('an import under another shard count keeps the version, alarm and deleted fields through a crash', async () => {
  const { run, node, done, all } = await threeNodes()
  const [host, fired] = [run.nodes[1], [] as string[]]
  const orders = ordersOn(host, 'orders', 2, fired)
  ordersOn(host, 'copies', 5, fired)
  for (const id of 'ab') await done(orders.entity(id).request(expire, 60_000))
  await run.advance(1000)
  const [source, copy] = [node.operator.entities('orders'), node.operator.entities('copies')]
  expect(await done(copy.import(source.export()))).toBe(2)
  expect([await done(copy.delete('b')), await done(copy.delete('b'))]).toEqual([true, false])
  const original = await done(source.show('a'))
  expect(original).toEqual({
    id: 'a',
    state: { cents: 0 },
    version: 2,
    alarmAtMs: expect.any(Number),
    deletedFields: ['coupon'],
    declaredFields: expect.any(String),
  })
  ordersOn(await run.restart(host), 'copies', 5, fired)
  expect(await all(copy.export())).toEqual([original])
  expect(await all(copy.list())).toEqual([{ id: 'a', isRunning: false }])
  await run.advance(60_000)
  expect(fired).toEqual(['copies/a'])
})

test('a state that fails its schema can be shown and repaired, and replaces a running instance', async () => {
  const { node, done } = await threeNodes()
  const order = ordersOn(node).entity('a')
  const stored = node.operator.entities('orders')
  await done(order.request(add, 1))
  const invalid = { id: 'a', state: { cents: '5' }, version: 2 }
  await done(stored.import([invalid]))
  await expect(done(order.request(add, 1))).rejects.toMatchObject({ maybeHandled: false })
  expect(node.operator.faults()).toHaveLength(1)
  expect(await done(stored.show('a'))).toEqual(invalid)
  await done(stored.import([invalid, { ...invalid, state: { cents: 5 } }]))
  expect(node.operator.faults()).toEqual([])
  expect(await done(order.request(add, 1))).toBe(6)
  await done(stored.delete('a'))
  expect(await done(stored.show('a'))).toBeUndefined()
  expect(await done(order.request(add, 1))).toBe(1)
})

test('an export has each entity once, although its shard moves between pages', async () => {
  const { run, node, done, all } = await threeNodes()
  const first = ordersOn(node)
  const stored = node.operator.entities('orders')
  const ids = Array.from({ length: 300 }, (_, n) => `o${n}`)
  await done(stored.import(ids.map((id) => ({ id, state: { coupon: 'x'.repeat(1000) } }))))
  const rest = stored.export() as AsyncGenerator<{ id: string }>
  const { value: head } = await done(rest.next())
  ordersOn(run.nodes[1])
  await done(first.close())
  const exported = [head, ...(await all(rest))].map(({ id }) => id)
  expect([...exported].sort()).toEqual(ids.sort())
  expect((await all(stored.list({ after: exported[199] }))).map(({ id }) => id)).toEqual(exported.slice(200))
})

test('hand-written snapshots keep their bytes', async () => {
  const { node, done } = await threeNodes()
  const raw = node.sharded('raw', {
    shards: 1,
    remember: true,
    factory: (_id, _context, kept) => ({ handle: () => kept, snapshot: () => kept ?? null }),
  })
  const stored = node.operator.entities('raw')
  for (const text of ['{"n":9007199254740993}', '{ "n": 1 }', '"\xff"', 'null', '{"__proto__":1}']) {
    const bytes = Buffer.from(text, 'latin1')
    await done(stored.import([{ id: 'a', base64: bytes.toString('base64') }]))
    await done(stored.import([{ ...JSON.parse(JSON.stringify(await done(stored.show('a')))), id: 'b' }]))
    expect(Buffer.from(await done(raw.entity('b').request('')))).toEqual(bytes)
  }
})

test('a deletion that has timed out behind a hung handler does not happen later', async () => {
  const { run, node, done } = await threeNodes()
  const slow = node.sharded('slow', { shards: 1, state: {}, handle: () => run.sleep(70_000) })
  const stored = node.operator.entities('slow')
  await done(stored.import([{ id: 'a', state: { n: 1 } }]))
  slow.entity('a').send('')
  await expect(done(stored.delete('a'))).rejects.toMatchObject({ code: 'ERR_SKEIN_TIMEOUT' })
  await run.advance(20_000)
  expect(await done(stored.show('a'))).toMatchObject({ state: { n: 1 } })
})

test('a deletion reports the state that the messages ahead of it have saved', async () => {
  const { run, node, done } = await threeNodes()
  const slow = node.sharded('slow', {
    shards: 1,
    state: { n: 0 },
    handle: dispatch(on(add, (n, state) => run.sleep(1000).then(() => (state.n += n)))),
  })
  await done(slow.entity('a').request(add, 0))
  slow.entity('a').send(add, 1)
  expect(await done(node.operator.entities('slow').delete('a'))).toBe(true)
})

test('an import converts every path in dateFields, or refuses the line', async () => {
  const { node, done } = await threeNodes()
  node.sharded('rides', { shards: 1, state: {}, handle() {} })
  const stored = node.operator.entities('rides')
  const importing = (at: unknown) => done(stored.import([{ id: 'a', state: { at }, dateFields: [['at']] }]))
  const at = '2030-03-04T11:30:00.000Z'
  for (const given of [
    new Date(at),
    '2030-03-04T11:30Z',
    '2030-03-04T12:30:00,0001+01',
    '20300304T0600-0530',
  ]) {
    await importing(given)
    expect(await done(stored.show('a'))).toEqual({ id: 'a', state: { at }, dateFields: [['at']] })
  }
  for (const given of [
    '2030-03-04T11:30',
    '2030-03-04',
    '2030-02-30T11:30Z',
    '2030-03-04T25:30Z',
    7,
    null,
    undefined,
  ])
    await expect(importing(given)).rejects.toThrow(/a time with an offset.* in state.at/)
})

test('what cannot be stored is refused', async () => {
  const { node, done } = await threeNodes()
  expect(() => node.operator.entities('rooms')).toThrow(/singleton or job that a member has started/)
  node.sharded('rooms', { shards: 1, factory: () => ({ handle() {} }) })
  const importing = (entity: object) => done(node.operator.entities('rooms').import([{ id: 'a', ...entity }]))
  await expect(importing({ state: {} })).rejects.toThrow(/have no saved state/)
  await expect(importing({})).rejects.toThrow(/either state or base64/)
  await expect(importing({ base64: '?' })).rejects.toThrow(/Base64/)
  await expect(importing({ state: {}, alarm: 1 })).rejects.toThrow(/entity.alarm/)
  await expect(importing({ state: { at: new Map() } })).rejects.toThrow(/state.at/)
})

test('an export has the current states of running entities, and they survive a crash', async () => {
  const { run, node, done, all } = await threeNodes()
  const roomsOn = (host: Cluster) =>
    host.sharded('rooms', {
      shards: 1,
      remember: true,
      intervalMs: 3_600_000,
      factory: (_id, _context, kept) => ({
        handle: (bytes) => {
          kept = bytes
        },
        snapshot: async () => kept ?? null,
      }),
    })
  const rooms = roomsOn(run.nodes[1])
  const expected = [...'abcde'].map((id) => ({ id, state: id.repeat(20_000) }))
  for (const { id, state } of expected) await done(rooms.entity(id).request(JSON.stringify(state)))
  await run.advance(1000)
  const stored = node.operator.entities('rooms')
  expect(await all(stored.export())).toEqual(expected)
  roomsOn(await run.restart(run.nodes[1]))
  expect(await all(stored.export())).toEqual(expected)
})

test('without autoSave, show waits for the current handler unless it hangs', async () => {
  const { run, node, done } = await threeNodes()
  const slow = node.sharded('slow', {
    shards: 1,
    state: { n: 0 },
    autoSave: false,
    handle: dispatch(
      on(add, (n, state) => {
        state.n += n
        return run.sleep(n).then(() => n)
      }),
    ),
  })
  await done(slow.entity('a').request(add, 0))
  for (const ms of [1000, 20_000]) {
    slow.entity('a').send(add, ms)
    expect(await done(node.operator.entities('slow').show('a'))).toMatchObject({ state: { n: 1000 } })
  }
  await run.advance(20_000)
})

test('a typed state of the wrong kind is refused before any write, unless migrate converts it', async () => {
  const { node, done, all } = await threeNodes()
  node.sharded('counts', { shards: 2, state: { n: 0 }, version: 1, migrate: (n) => ({ n }), handle() {} })
  const stored = node.operator.entities('counts')
  const wholeBatch = { id: 'a', state: { note: 'x'.repeat(2 ** 20) } }
  for (const wrong of [
    { state: null },
    { state: '{}' },
    { state: [] },
    { base64: 'AA==' },
    { state: 5, version: 2 },
  ])
    await expect(done(stored.import([wholeBatch, { id: 'b', version: 1, ...wrong }]))).rejects.toThrow(
      /can load/,
    )
  await expect(done(stored.import(new Set([{ id: 'b', version: 1, state: 5 }])))).rejects.toThrow(
    /kind Number/,
  )
  expect(await all(stored.list())).toEqual([])
  expect(await done(stored.import([{ id: 'b', state: 5 }]))).toBe(1)
})

test('a singleton and a job count as one entity each, and an import repairs and restarts them', async () => {
  const { run, node, done, all } = await threeNodes()
  const declare = (owner: Cluster) => {
    owner.singleton('till', {
      state: { cents: 0 },
      schema: z.object({ cents: z.number() }),
      autoSave: false,
      handle: dispatch(on(add, (cents, till) => (till.cents += cents))),
    })
    owner.host('job', {
      create: () => ({ text: '' }),
      snapshot: ({ text }) => Buffer.from(text),
      restore: (bytes) => ({ text: Buffer.from(bytes).toString() }),
      handle: (job) => job.text,
    })
  }
  declare(run.nodes[2]!)
  await done(node.unit('till').request(add, 5))
  await done(node.unit('job').request(''))
  const [till, job] = [node.operator.entities('till'), node.operator.entities('job')]
  const exported = await all(till.export())
  expect(exported).toMatchObject([{ id: 'till', state: { cents: 5 } }])
  await expect(done(till.import([{ id: 'other', state: {} }]))).rejects.toThrow('its only id is "till"')
  await expect(done(till.import([{ id: 'till', state: [] }]))).rejects.toThrow('of the kind Array')
  await expect(done(till.delete('till'))).rejects.toThrow('cannot be deleted')
  await done(till.import([{ id: 'till', state: { cents: 'invalid' } }]))
  await done(till.import(exported))
  await done(job.import([{ id: 'job', base64: btoa('restored') }]))
  expect(Buffer.from(await done(node.unit('job').request(''))).toString()).toBe('restored')
  declare(await run.restart(run.nodes[2]!))
  expect(await done(node.unit('till').request(add, 1))).toBe(6)
})

test('an export reads several shards at once', async () => {
  const run = await testCluster({ nodes: 2, latency: { minMs: 20, maxMs: 20 } })
  onTestFinished(() => run.close())
  const [host, caller] = run.nodes
  const orders = ordersOn(host, 'orders', 32)
  const ids = Array.from({ length: 100 }, (_, i) => `order-${i}`)
  await run.advanceUntil(Promise.all(ids.map((id) => orders.entity(id).request(add, 1))))
  await run.advance(2000)
  const [startMs, exported] = [run.nowMs, [] as string[]]
  const read = async () => {
    for await (const { id } of caller.operator.entities('orders').export()) exported.push(id)
  }
  await run.advanceUntil(read())
  expect(exported.sort()).toEqual(ids.sort())
  // Virtual time: a round trip takes 40 ms.
  expect(run.nowMs - startMs).toBeLessThan(16 * 40)
})
