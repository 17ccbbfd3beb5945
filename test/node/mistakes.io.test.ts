/** The error for a likely mistake says what to write instead. `mistakes-compiler` covers the types. */
import { expect, test } from 'vitest'
import { dispatch, joinCluster, message, on } from '../../src/node/index.js'
import { memoryNetwork } from '../../src/node/subpaths/testing.js'
import { errorOf } from '../support/errors.js'
import { testCluster } from '../support/test-cluster.js'

const handle = dispatch(on(message('bid'), () => {})) as never

test.each([
  [[], 'use await shardedProxy(name)'],
  [[{ shards: 8 }], 'use await shardedProxy(name)'],
  [[handle], 'pass { state, handle }'],
  [[{ state: {} }, handle], 'in the same options as state'],
])('sharded() with the arguments %j names the remedy', async (args, remedy) => {
  await using test = await testCluster(1)
  const [node] = test.nodes
  expect(() => Reflect.apply(node.sharded, node, ['lots', ...args])).toThrow(remedy)
})

test('an object that is published to a topic of bytes names the typed form', async () => {
  await using test = await testCluster(1)
  expect(() => test.nodes[0].topic('bids').publish({ cents: 1 } as never)).toThrow('topic(message("bids"))')
})

test('a state without storage names the options that provide it', async () => {
  await using node = await joinCluster({
    name: 'a',
    listen: '10.0.0.1:1',
    transport: memoryNetwork().transport,
  })
  const error = await errorOf(() => node.sharded('carts', { state: {}, handle }))
  expect(error).toMatchObject({ code: 'ERR_SKEIN_INVALID_OPTION', path: 'snapshot', value: 'carts' })
  expect(error.message).toMatch(/^"carts" needs storage for its state: pass dataDir or snapshots/)
  expect(error.stack).toContain(error.message)
  const factory = (_id: string, _context: unknown, _kept: unknown) => ({ handle: () => {} })
  expect(() => node.sharded('rooms', { factory })).toThrow('remember: false')
})
