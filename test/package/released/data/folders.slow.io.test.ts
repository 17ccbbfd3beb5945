/**
 * Opens the `dataDir`s that each release has written. Never edit an archive. The nodes use a network in memory,
 * because the folders name the addresses of their former members.
 */
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, type TestContext, test } from 'vitest'
import {
  type Cluster,
  dispatch,
  type JoinOptions,
  joinCluster,
  keepMajority,
  manual,
  message,
  on,
} from '../../../../src/node/index.js'
import { memoryNetwork } from '../../../../src/node/subpaths/testing.js'
import { folderForFile } from '../../../support/folders.js'
import { PREVIOUS_RELEASE } from '../previous.js'

const HERE = fileURLToPath(new URL('.', import.meta.url))

function releasesWith(kind: string): string[] {
  return readdirSync(HERE).flatMap((name) => new RegExp(`^${kind}-(.+)\\.tar\\.gz$`).exec(name)?.[1] ?? [])
}

/** Unpacks an archive. `troubles` collects the events of its nodes that would show a loss. */
function unpack(archive: string, { onTestFinished }: TestContext) {
  const [folder, { transport }] = [folderForFile(), memoryNetwork()]
  execFileSync('tar', ['-xzf', join(HERE, `${archive}.tar.gz`), '-C', folder])
  const troubles: unknown[] = []
  const setup = (node: Cluster) => {
    for (const type of ['storageFault', 'snapshotMissing', 'snapshotConflict', 'unitFailed'] as const)
      node.on(type, (event) => void troubles.push(event))
  }
  async function start(options: Omit<JoinOptions, 'name'>): Promise<Cluster> {
    const node = await joinCluster({
      name: 'kept',
      transport,
      ...options,
      setup: (created) => {
        setup(created)
        return options.setup?.(created)
      },
    })
    onTestFinished(() => node.close())
    return node
  }
  /** Starts the three members of a quorum at their former addresses. */
  function startThree(firstPort: number, more: Pick<JoinOptions, 'setup'> = {}): Promise<Cluster[]> {
    const seeds = [0, 1, 2].map((i) => `127.0.0.1:${firstPort + i}`)
    return Promise.all(
      seeds.map((listen, i) =>
        start({
          nodeId: `n${i}`,
          listen,
          seeds,
          dataDir: join(folder, `n${i}`),
          downing: keepMajority(),
          ...more,
        }),
      ),
    )
  }
  return { folder, troubles, start, startThree }
}

const indexes = (length: number) => Array.from({ length }, (_, i) => i)

test('every release has a stored folder', () => {
  const minor = Number(PREVIOUS_RELEASE.version.split('.')[1])
  expect(releasesWith('stopped')).toEqual(expect.arrayContaining(indexes(minor).map((i) => `0.${i + 1}.0`)))
})

const counter = {
  create: () => ({ count: 0 }),
  snapshot: ({ count }: { count: number }) => Uint8Array.of(count),
  restore: ([count]: Uint8Array) => ({ count: count as number }),
  handle: (state: { count: number }) => Uint8Array.of(++state.count),
}

/** The folder has a hosted job at 7, an entity at 5, and three pending session messages. */
test.concurrent.for(releasesWith('stopped'))(
  'a stopped node of %s has its job, entity and outbox, also after another restart',
  async (release, context) => {
    const { folder, troubles, start } = unpack(`stopped-${release}`, context)
    const [listen, jobs] = ['127.0.0.1:7355', [] as number[]]
    for (const life of [1, 2]) {
      const node = await start({ nodeId: 'a', listen, dataDir: join(folder, 'kept'), downing: manual() })
      const orders = node.host('orders', counter)
      expect([...(await node.unit('orders').request(Uint8Array.of()))]).toEqual([7 + life])
      await orders.save()
      const carts = node.sharded('carts', {
        shards: 4,
        remember: true,
        factory: (_id, _context, kept) => {
          const state = { count: kept?.[0] ?? 0 }
          return { handle: () => counter.handle(state), snapshot: () => counter.snapshot(state) }
        },
      })
      expect([...(await carts.entity('cart-42').request(Uint8Array.of()))]).toEqual([5 + life])
      const session = await node.session('b', { durable: 'jobs' })
      const receiver = await start({
        nodeId: 'b',
        listen: '127.0.0.1:7356',
        seeds: [listen],
        downing: manual(),
        setup: (created) => void created.handle('job', ([job]) => void jobs.push(job as number)),
      })
      await session.flushed()
      expect([jobs, troubles]).toEqual([[1, 2, 3], []])
      await receiver.leave()
      await node.leave()
    }
  },
)

/** The folders have 40 counters at 2, as text. The file `fence` has the token of the last lock. */
test.concurrent.for(releasesWith('quorum'))(
  'a crashed quorum of %s continues its history, its entities and its fencing tokens',
  async (release, context) => {
    const { folder, troubles, startThree } = unpack(`quorum-${release}`, context)
    const nodes = await startThree(17_951, {
      setup: (node) => void node.on('historyStarted', (event) => void troubles.push(event)),
    })
    const [carts] = nodes.map((node) =>
      node.sharded('carts', {
        shards: 4,
        remember: true,
        factory: (_id, _context, kept = Uint8Array.of()) => ({ handle: () => kept, snapshot: () => kept }),
      }),
    )
    const counts = await Promise.all(indexes(40).map((i) => carts!.entity(`cart-${i}`).request('')))
    expect(counts.map((bytes) => Buffer.from(bytes).toString())).toEqual(Array(40).fill('2'))
    const { fence } = await nodes[0]!.lock('kept')
    expect(fence).toBeGreaterThan(Number(readFileSync(join(folder, 'fence'), 'utf8')))
    expect(troubles).toEqual([])
  },
)

const read = message<void, unknown>('read')

/** Each unit has added a, b and c, the last two as changes in the log. Every fifth entity was then deleted. */
test.concurrent.for(releasesWith('typed'))(
  'a crashed quorum of %s has the latest typed states in both encodings',
  async (release, context) => {
    const { troubles, startThree } = unpack(`typed-${release}`, context)
    const state = { items: [] as string[] }
    const [units] = (await startThree(17_961)).map((node) => ({
      singleton: node.singleton('one', { state, handle: dispatch(on(read, (_, { items }) => items)) }),
      json: node.sharded('json', { shards: 4, state, handle: dispatch(on(read, (_, { items }) => items)) }),
      structured: node.sharded('structured', {
        shards: 4,
        encoding: 'structured',
        state: () => ({ dates: new Map<string, Date>() }),
        handle: dispatch(on(read, (_, { dates }) => [...dates].map(([key, date]) => key + date.getTime()))),
      }),
    }))
    const statesOf = (name: 'json' | 'structured') =>
      Promise.all(indexes(40).map((i) => units![name].entity(`käse/${i}`).request(read)))
    const unlessDeleted = (state: string[]) => indexes(40).map((i) => (i % 5 === 0 ? [] : state))
    expect(await units!.singleton.request(read)).toEqual(['a', 'b', 'c'])
    expect(await statesOf('json')).toEqual(unlessDeleted(['a', 'b', 'c']))
    expect(await statesOf('structured')).toEqual(unlessDeleted(['a7', 'b7', 'c7']))
    expect(troubles).toEqual([])
  },
)

/** Each entity has counted to 2, and has deleted the field `coupon`. The name `versioned` had version 3. */
test.concurrent.for(releasesWith('versioned'))(
  'a crashed node of %s has its state versions, alarms and deleted fields',
  async (release, context) => {
    const { folder, troubles, start } = unpack(`versioned-${release}`, context)
    const node = await start({
      nodeId: 'a',
      listen: '127.0.0.1:17971',
      dataDir: folder,
      downing: keepMajority(),
    })
    const migrate = (stored: object, from: number) => ({ ...stored, from }) as never
    for (const [name, options, migrated] of [
      ['json', {}, {}],
      ['structured', { encoding: 'structured' }, {}],
      ['versioned', { version: 4, migrate }, { from: 3 }],
    ] as const) {
      const group = node.sharded(name, {
        shards: 2,
        state: { count: 0, coupon: 'new', isAdded: true },
        handle: dispatch(on(read, (_, state, entity) => [state, Number(entity.getAlarm() ?? 0)])),
        alarm() {},
        ...options,
      })
      const state = { count: 2, isAdded: true, ...migrated }
      expect(await group.entity('alarm-false').request(read)).toEqual([state, 0])
      expect(await group.entity('alarm-true').request(read)).toEqual([state, Date.UTC(2099, 0, 1)])
    }
    expect(troubles).toEqual([])
  },
)

/** Each ride has two dates, a text that looks like a date, and has deleted the nested field `pets`. */
test.concurrent.for(releasesWith('dated'))(
  'a crashed node of %s has the dates and the nested fields of its JSON states',
  async (release, context) => {
    const { folder, troubles, start } = unpack(`dated-${release}`, context)
    const node = await start({ nodeId: 'a', listen: '127.0.0.1:17972', dataDir: folder })
    const rides = node.sharded('rides', {
      shards: 2,
      state: { pickupAt: null, stops: [], limits: { seats: 4, pets: 1, bags: 2 } },
      handle: dispatch(on(read, (_, ride) => ride, { readOnly: true })),
    })
    for (const i of indexes(4))
      expect(await rides.entity(`r${i}`).request(read)).toEqual({
        pickupAt: new Date(i * 1000),
        stops: [{ at: new Date(i * 1000 + 1) }],
        limits: { seats: 4, bags: 2 },
        note: '2027-01-09T11:30:00.000Z',
      })
    expect(troubles).toEqual([])
  },
)
