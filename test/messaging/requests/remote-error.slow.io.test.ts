/** The caller gets the name, code and message of a handler's error, and nothing else unless the node opts in. */

import { inspect } from 'node:util'
import { expect, it } from 'vitest'
import { z } from 'zod'
import { remoteCause } from '../../../src/messaging/remote-error.js'
import { isSkeinError, message } from '../../../src/node/index.js'
import { nodesOf } from '../../integrations/frameworks/support.js'
import { errorOf } from '../../support/errors.js'
import { ends } from '../live-ends.js'

const IDENTITY = { name: 'StockError', code: 'SOLD_OUT', message: 'no pears left' }

function failInWarehouse(): never {
  throw Object.assign(new Error(), IDENTITY, {
    status: 409,
    password: 'hunter2',
    count: 1n,
    dump: Array(9000).fill(0),
  })
}

it('requests, streams, entities and requestAll all carry the identity, and no more', async () => {
  const { nodes } = await nodesOf(5)
  const [a, b] = nodes
  for (const node of nodes) node.handle('buy', failInWarehouse)
  b.handle('later', async () => failInWarehouse())
  b.handleStream('buy', failInWarehouse)
  const stock = b.sharded('stock', { shards: 1, factory: () => ({ handle: failInWarehouse }) })
  const { silent } = await a.requestAll('buy', '', { directMax: 0 }).collect()
  const errors = [
    await errorOf(() => a.request(b.self, 'buy', '')),
    await errorOf(() => a.request(b.self, 'later', '')),
    await errorOf(() => a.stream(b.self, 'buy').sent),
    await errorOf(() => stock.entity('pears').request('')),
    ...silent.map(({ error }) => error),
  ]
  expect(errors).toHaveLength(9)
  for (const error of errors) {
    expect(error).toMatchObject({ code: 'ERR_SKEIN_REMOTE_ERROR', cause: IDENTITY })
    expect(inspect(error)).not.toMatch(/hunter2|status|failInWarehouse/)
  }
})

it('a remote error has no stack frames, and other errors keep theirs', async () => {
  const { a, b, to } = await ends('cluster')
  b.handle('buy', failInWarehouse)
  expect((await errorOf(() => a.request(to, 'buy', ''))).stack).toMatch(/no pears left\s*$/)
  expect(new Error().stack).toContain('remote-error')
})

it('errorProperties adds the listed properties that fit and can be JSON', async () => {
  const { a, b, to } = await ends('cluster', { errorProperties: ['dump', 'count', 'status', 'stack'] })
  b.handle('buy', failInWarehouse)
  const { cause } = await errorOf(() => a.request(to, 'buy', ''))
  expect(cause).toMatchObject({ ...IDENTITY, status: 409, stack: expect.stringContaining('failInWarehouse') })
  expect(inspect(cause)).not.toMatch(/hunter2|dump|count:/)
})

it.each([
  [new Error('plain'), { name: 'Error', message: 'plain' }],
  [
    { code: 11_000, message: 'duplicate key' },
    { code: 11_000, message: 'duplicate key' },
  ],
  [{ code: '"'.repeat(1990), message: 'escaped twice' }, { code: '"'.repeat(1990) }],
  [null, { name: 'Error', message: 'null' }],
])('any thrown value becomes a cause: %#', async (thrown, cause) => {
  const { a, b, to } = await ends('cluster')
  b.handle('t', () => Promise.reject(thrown))
  await expect(a.request(to, 't', '')).rejects.toMatchObject({ cause })
})

it.each(['{', 'null', '"text"', '{"__proto__":null,"toString":1,"name":5}'])(
  'malformed details are ignored: %s',
  (error) => {
    expect(String(remoteCause('why', { error }))).toBe('Error: why')
  },
)

it('the identity survives any number of hops, unless a handler throws an error of its own', async () => {
  const [a, b] = (await nodesOf(2, { messaging: { errorProperties: ['status'] } })).nodes
  const hop = message<number, void>('hop')
  const stock = b.sharded('stock', { shards: 1, factory: () => ({ handle: failInWarehouse }) })
  b.handle(hop, async (left) => {
    await (left === 0 ? stock.entity('pears').request('') : a.request(b.self, hop, left - 1))
  })
  b.handle('wrap', () =>
    a.request(b.self, hop, 0).catch((cause) => {
      throw Object.assign(new Error('no order', { cause }), { code: 'REJECTED' })
    }),
  )
  await expect(a.request(b.self, hop, 40)).rejects.toMatchObject({ cause: { ...IDENTITY, status: 409 } })
  await expect(a.request(b.self, 'wrap', '')).rejects.toMatchObject({ cause: { code: 'REJECTED' } })
})

it('isSkeinError narrows by code, and still works as a callback', async () => {
  const [a] = (await nodesOf(1)).nodes
  const buy = message('buy', { input: z.object({ count: z.number().min(1) }) })
  a.handle(buy, failInWarehouse)
  const errors: unknown[] = await Promise.all(
    [0, 1].map((count) => errorOf(() => a.request(a.self, buy, { count }))),
  )
  const meanings = errors.map((error) => {
    if (isSkeinError(error, 'ERR_SKEIN_REMOTE_ERROR')) return error.cause?.code
    return isSkeinError(error, 'ERR_SKEIN_INVALID_MESSAGE') && error.issues[0]?.path
  })
  expect(meanings).toEqual([['count'], 'SOLD_OUT'])
  expect(errors.filter(isSkeinError).map(({ maybeHandled }) => maybeHandled)).toEqual([false, true])
})
