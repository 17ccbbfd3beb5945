/** A service and a library each have their own copy of the built package, as in a monorepo. */
import { cpSync, symlinkSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import type * as Discovery from '../../src/discovery/index.js'
import * as service from '../../src/node/index.js'
import type { TestCluster } from '../../src/node/subpaths/testing.js'
import { collectCluster } from '../../src/operate/metrics/index.js'
import type { diskSnapshots } from '../../src/services/snapshots/index.js'
import { ROOT } from '../repo/source/tree.js'
import { errorOf } from '../support/errors.js'
import { folderForFile, folderForTest } from '../support/folders.js'
import { testCluster } from '../support/test-cluster.js'

const copy = folderForFile()
for (const part of ['package.json', 'dist/entries'])
  cpSync(join(ROOT, part), join(copy, part), { recursive: true })
symlinkSync(join(ROOT, 'node_modules'), join(copy, 'node_modules'))
const fromCopy = createRequire(join(copy, 'index.js'))
const library: typeof service = fromCopy('skein')

const validate = (value: unknown) =>
  typeof value === 'number' ? { value } : { issues: [{ message: 'no number' }] }
const add = library.message<number, number, number, number>('add', {
  input: { '~standard': { version: 1, validate } },
})
const peek = library.message<null, boolean>('peek')

let cluster: TestCluster<2>
let counters: service.Sharded

beforeAll(async () => {
  cluster = await testCluster(2, { downing: library.keepMajority() })
  counters = cluster.nodes[0].sharded('counters', {
    shards: 1,
    state: { count: 0 },
    handle: library.dispatch(
      library.on(add, (n, state) => (state.count += n)),
      library.on(peek, (_, state) => Object.isFrozen(state), { readOnly: true }),
    ),
  })
})

afterAll(() => cluster.close())

test('instanceof recognises the errors of the other copy, and tells their classes apart', async () => {
  expect(library.SkeinError).not.toBe(service.SkeinError)
  const error = await errorOf(() => library.message('t', { encoding: 'xml' as never }))
  class OwnError extends service.SkeinError {}
  const classes = [service.SkeinError, service.InvalidOptionError, service.CodecError, OwnError]
  expect(classes.map((type) => error instanceof type)).toEqual([true, true, false, false])
  const own = new OwnError('ERR_SKEIN_CLOSED', 'closed')
  expect([OwnError, library.SkeinError].map((type) => own instanceof type)).toEqual([true, true])
  for (const other of [new Error('plain'), null, 'text']) expect(other).not.toBeInstanceOf(service.SkeinError)
  const { DiscoveryError }: typeof Discovery = fromCopy('skein/discovery')
  expect(new DiscoveryError('dns', 'refused', 'no')).toBeInstanceOf(service.SkeinError)
})

test('a dispatch of the other copy refuses invalid and unknown messages, and keeps readOnly', async () => {
  const entity = counters.entity('x')
  expect(await cluster.advanceUntil(entity.request(add, 2))).toBe(2)
  for (const type of [add, service.message('unknown')])
    expect(
      await cluster.advanceUntil(errorOf(entity.request(type as typeof add, 'two' as never))),
    ).toMatchObject({
      code: 'ERR_SKEIN_INVALID_MESSAGE',
      maybeHandled: false,
    })
  expect(await cluster.advanceUntil(entity.request(peek, null))).toBe(true)
})

test('the environment adjusts a strategy of the other copy', () => {
  const env = { SKEIN_CLUSTER: 'c', SKEIN_LISTEN: '127.0.0.1:0', SKEIN_STABLE_AFTER_MS: '7000' }
  const { downing } = service.optionsFromEnv(env, { downing: library.staticQuorum({ quorumSize: 2 }) })
  expect(downing).toMatchObject({ name: 'staticQuorum', stableAfterMs: 7000, settings: { quorumSize: 2 } })
})

test('both copies collect into one registry, with the message types of the other', async () => {
  const [a, b] = cluster.nodes
  const ours = collectCluster(a)
  const theirs = (fromCopy('skein/prometheus').collectCluster as typeof collectCluster)(b, {
    registry: ours.registry,
  })
  onTestFinished(() => void [ours.stop(), theirs.stop()])
  const proxy = await cluster.advanceUntil(b.shardedProxy('counters'))
  await cluster.advanceUntil(proxy.entity('y').request(add, 1))
  const text = await ours.registry.metrics()
  expect(text.match(/^skein_ready\{/gm)).toHaveLength(2)
  expect(text).not.toContain('_BYTES')
  expect(text).toContain('"add"')
})

test('a folder that one copy has locked is refused by the other, which leaves the lock file alone', async () => {
  const options = { name: 'c', listen: '127.0.0.1:0', transport: 'net', dataDir: folderForTest() } as const
  await using _first = await service.joinCluster(options)
  expect(await errorOf(library.joinCluster(options))).toMatchObject({
    code: 'ERR_SKEIN_STORAGE',
    cause: { message: 'this process already has it open' },
  })
})

test('a store of the other copy keeps the state of an entity', async () => {
  const snapshots = (fromCopy('skein/snapshots').diskSnapshots as typeof diskSnapshots)(folderForTest())
  for (const expected of [1, 2]) {
    await using node = await service.joinCluster({
      name: 'c',
      listen: '127.0.0.1:0',
      transport: 'net',
      snapshots,
    })
    const stored = node.sharded('stored', {
      shards: 1,
      state: { count: 0 },
      handle: service.dispatch(service.on(add, (n, state) => (state.count += n))),
    })
    expect(await stored.entity('x').request(add, 1)).toBe(expected)
  }
})
