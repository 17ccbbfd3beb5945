import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { createClient, createClientPool, createCluster, createSentinel } from 'redis'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { dispatch, joinCluster, message, on } from '../../../src/node/index.js'
import { claimantOf, withClaimant } from '../../../src/services/snapshots/model/claimant.js'
import { redisSnapshots } from '../../../src/services/snapshots/object/redis-snapshots.js'
import type { SnapshotStore } from '../../../src/services/snapshots/snapshot-store.js'
import { silent } from '../../../src/transport/network-options.js'
import { reservePorts } from '../../support/ports.js'
import { ownerOf } from './backends.js'
import { contentsOf, Workload } from './changes/workload.js'
import { storeContract } from './store-contract.js'

const isMissing = spawnSync('redis-server', ['--version']).error !== undefined
if (isMissing && process.env['CI'] === undefined)
  process.stderr.write('redis-server is not installed: snapshots in Redis are NOT TESTED\n')

test('cluster, sentinel and legacy clients of redis are rejected at once', () => {
  const sentinelRootNodes = [{ host: '127.0.0.1', port: 1 }]
  for (const client of [
    createCluster({ rootNodes: [] }),
    createSentinel({ name: 'a', sentinelRootNodes }),
    createClient().legacy(),
  ])
    expect(() => redisSnapshots(client as never)).toThrow(/createClient/)
})

const NEW_NODE = { directory: { get: () => undefined, put: () => {} }, acceptsOlder: false }

describe.skipIf(isMissing && process.env['CI'] === undefined)('a real server', () => {
  let end = async (): Promise<void> => {}
  let url = ''
  let signalServer = (_signal: NodeJS.Signals): void => {}
  let grounds = 0

  beforeAll(async () => {
    const folder = await mkdtemp(join(tmpdir(), 'skein-redis-'))
    const [port] = await reservePorts(1)
    const flags = ['--bind', '127.0.0.1', '--port', `${port}`, '--dir', folder, '--save', '']
    const durable = ['--appendonly', 'yes', '--appendfsync', 'always']
    const server = spawn('redis-server', [...flags, ...durable], { stdio: ['ignore', 'pipe', 'inherit'] })
    signalServer = (signal) => void server.kill(signal)
    end = async () => {
      server.kill()
      await once(server, 'exit')
      await rm(folder, { recursive: true })
    }
    await new Promise<void>((resolve, reject) => {
      server.once('exit', () => reject(new Error('redis-server has ended')))
      server.stdout.on('data', (lines) => `${lines}`.includes('Ready to accept') && resolve())
    })
    url = `redis://127.0.0.1:${port}`
  })
  afterAll(() => end())

  const connect = async (
    options: { keyPrefix?: string | Buffer; username?: string; password?: string } = {},
  ) => {
    const client = createClient({ url, ...options })
    await client.connect()
    onTestFinished(() => client.destroy())
    return client
  }

  storeContract('Redis', async () => {
    grounds += 1
    const prefix = `test${grounds}/`
    return async () => redisSnapshots(await connect(), { prefix })
  })

  const connectIoRedis = async (enableAutoPipelining = false) => {
    const client = new Redis(url, {
      lazyConnect: true,
      keyPrefix: 'app:',
      stringNumbers: true,
      enableAutoPipelining,
    })
    await client.connect()
    onTestFinished(() => client.disconnect())
    return client
  }
  const clients = [
    ['redis', connect],
    ['ioredis', connectIoRedis],
    ['prefixed-redis', () => connect({ keyPrefix: Buffer.from('app:') })],
    ['pipelined-ioredis', () => connectIoRedis(true)],
  ] as const

  storeContract('ioredis', async () => {
    grounds += 1
    const prefix = `test${grounds}/`
    return async () => redisSnapshots(await connectIoRedis(), { prefix })
  })

  test.each(clients)('times out on a paused server with %s, and recovers', async (name, open) => {
    const [client, prefix] = [await open(), `paused-${name}/`]
    const store = redisSnapshots(client, { prefix, timeoutMs: 20 })
    const owner = { nodeId: 'a', uid: '0000000000000001' }
    signalServer('SIGSTOP')
    onTestFinished(() => signalServer('SIGCONT'))
    const timedOut = { code: 'ERR_SKEIN_STORAGE', message: expect.stringContaining('did not answer') }
    await expect(store.claim('job', owner)).rejects.toMatchObject(timedOut)
    await expect(store.history('job')).rejects.toMatchObject(timedOut)
    signalServer('SIGCONT')
    expect((await redisSnapshots(client, { prefix }).claim('job', owner)).fence).toBe(1)
  })

  /** Claims a unit for `cluster`, and saves that name. Returns the previous state and the warnings. */
  async function visit(store: SnapshotStore, cluster: string) {
    const warnings: string[] = []
    const claim = await store.claim(
      'job',
      withClaimant(ownerOf('a'), {
        ...NEW_NODE,
        cluster,
        warn: (kind) => void warnings.push(kind),
      }),
    )
    await claim.save(Buffer.from(cluster))
    return [Buffer.from(claim.snapshot?.bytes ?? []).toString(), ...warnings]
  }

  test('a keyPrefix separates clusters, also in a pool and under an ACL', async () => {
    const [admin, prefix] = [await connect(), 'apart/']
    await admin.aclSetUser('confined', ['on', '>password', '~one:*', '+@all'])
    const pool = createClientPool({ url, keyPrefix: 'two:' })
    await pool.connect()
    onTestFinished(() => pool.destroy())
    const one = redisSnapshots(
      await connect({ keyPrefix: 'one:', username: 'confined', password: 'password' }),
      { prefix },
    )
    const two = redisSnapshots(pool, { prefix })
    expect([await visit(one, 'one'), await visit(two, 'two'), await visit(one, 'one')]).toEqual([
      [''],
      [''],
      ['one'],
    ])
    expect(await admin.keys(`${prefix}*`)).toEqual([])
  })

  test('a unit of an earlier release keeps its keys until they are renamed', async () => {
    const [admin, prefix] = [await connect(), 'earlier/']
    const open = async (keyPrefix: string) => redisSnapshots(await connect({ keyPrefix }), { prefix })
    const earlier = await (await open('')).claim('job', ownerOf('b'))
    await earlier.save(Buffer.from('old'))
    expect(await (await open('one:')).history('job')).toHaveLength(1)
    expect(await visit(await open('one:'), 'one')).toEqual(['old', 'unprefixedKeys'])
    await expect(earlier.save(Buffer.from('late'))).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
    expect(await visit(await open('two:'), 'two')).toEqual([''])
    expect(await visit(await open('one:'), 'one')).toEqual(['one', 'unprefixedKeys'])
    for (const key of await admin.keys(`${prefix}*`)) await admin.rename(key, `one:${key}`)
    expect(await visit(await open('one:'), 'one')).toEqual(['one'])
  })

  /** One node of 0.4.0 has stopped, and one has crashed with changes. Their client had the keyPrefix `shop:`. */
  test('the entities that 0.4.0 has stored open under its keyPrefix, also after they have changed', async () => {
    const admin = await connect()
    const stored = new URL('../../package/released/data/redis-0.4.0.json', import.meta.url)
    const hashes: Record<string, Record<string, string>> = JSON.parse(await readFile(stored, 'utf8'))
    for (const [key, fields] of Object.entries(hashes))
      for (const [field, base64] of Object.entries(fields))
        await admin.hSet(key, field, Buffer.from(base64, 'base64'))
    const add = message<string, string>('add')
    for (const added of ['d', 'de']) {
      const snapshots = redisSnapshots(await connect({ keyPrefix: 'shop:' }))
      await using node = await joinCluster({ name: 'kept', listen: '127.0.0.1:0', snapshots, logger: silent })
      for (const name of ['stopped', 'crashed']) {
        const group = node.sharded(name, {
          shards: 2,
          state: { items: [] as string[] },
          handle: dispatch(
            on(add, (item, { items }) => {
              items.push(item)
              return items.join('')
            }),
          ),
        })
        for (const id of ['anna', 'ben', 'cleo'])
          expect(await group.entity(id).request(add, added.at(-1)!)).toBe(`${id}bc${added}`)
      }
    }
  })

  test('reports a state that an earlier release has stored after a rollback', async () => {
    const open = async (keyPrefix: string) =>
      redisSnapshots(await connect({ keyPrefix }), { prefix: 'back/' })
    await visit(await open('one:'), 'one')
    await (await (await open('')).claim('job', ownerOf('b'))).save(Buffer.from('old'))
    expect(await visit(await open('one:'), 'one')).toEqual(['one', 'twoStates'])
  })

  test("an application's own claim describes its node until that closes", async () => {
    const snapshots = redisSnapshots(await connect(), { prefix: 'direct/' })
    const node = await joinCluster({ name: 'one', listen: '127.0.0.1:0', snapshots, logger: silent })
    onTestFinished(() => node.close())
    const owner = { ...node.self }
    await node.snapshots?.claim('job', owner)
    await node.close()
    expect(claimantOf(owner)).toBeUndefined()
    await expect(visit(snapshots, 'two')).rejects.toThrow('belongs to the cluster "one"')
  })

  test.each(clients)("refuses another cluster's unit with %s, until it is named", async (name, open) => {
    const prefix = `shared-${name}/`
    const store = redisSnapshots(await open(), { prefix })
    await visit(store, 'one')
    await expect(visit(store, 'two')).rejects.toThrow('formerCluster: "one"')
    const reader = withClaimant(ownerOf('a'), { ...NEW_NODE, cluster: 'two', warn: () => {} })
    await expect(store.history('job', reader)).rejects.toThrow('formerCluster: "one"')
    expect(await visit(redisSnapshots(await open(), { prefix, formerCluster: 'one' }), 'two')).toEqual([
      'one',
    ])
    expect(await visit(store, 'two')).toEqual(['two'])
  })

  const SYNCED = { appendonly: 'yes', appendfsync: 'always', 'no-appendfsync-on-rewrite': 'no' }
  const sync = async (admin: Awaited<ReturnType<typeof connect>>) => {
    await admin.configSet({ ...SYNCED, 'rdb-key-save-delay': '0' })
    const idle = /aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/
    await expect.poll(() => admin.info('persistence'), { timeout: 20_000 }).toMatch(idle)
  }

  // This must be the first rewrite of the server.
  test('refuses claims until the first rewrite of the append-only file has ended', async () => {
    const admin = await connect()
    const claim = () => redisSnapshots(admin, { prefix: 'rewrite/' }).claim('job', ownerOf('a'))
    await admin.set('slow', 'key')
    await admin.configSet({ appendonly: 'no', 'rdb-key-save-delay': '60000000' })
    await admin.configSet(SYNCED)
    await expect(claim()).rejects.toThrow('first rewrite')
    await admin.configSet({ appendonly: 'no' })
    await sync(admin)
    await admin.configSet({ 'rdb-key-save-delay': '60000000' })
    await admin.bgRewriteAof()
    expect((await claim()).fence).toBe(1)
    await admin.configSet({ appendonly: 'no' })
    await sync(admin)
  })

  test('tells lost data from a new keyPrefix', async () => {
    const prefixes = new Map<string, string>()
    const directory = { get: (key: string) => prefixes.get(key), put: prefixes.set.bind(prefixes) }
    const owner = withClaimant(ownerOf('a'), { ...NEW_NODE, directory, cluster: 'one', warn: () => {} })
    const claim = async (keyPrefix: string) =>
      redisSnapshots(await connect({ keyPrefix })).claim('lost', owner)
    const admin = await connect()
    await claim('first:')
    await admin.del(await admin.keys('first:*'))
    await expect(claim('first:')).rejects.toThrow('has lost the data')
    expect((await claim('second:')).fence).toBe(1)
  })

  test.each(clients)('refuses claims with %s while Redis does not sync its writes', async (name, open) => {
    const [admin, client, prefix] = [await connect(), await open(), `unsynced-${name}/`]
    onTestFinished(() => sync(admin))
    const claim = (acceptUnsyncedWrites?: boolean) =>
      redisSnapshots(client, { prefix, acceptUnsyncedWrites }).claim('job', ownerOf('a'))
    const lossy = { appendfsync: 'everysec', 'no-appendfsync-on-rewrite': 'yes', appendonly: 'no' }
    for (const [i, [setting, value]] of Object.entries(lossy).entries()) {
      await admin.configSet({ ...SYNCED, [setting]: value })
      await expect(claim()).rejects.toThrow(
        new RegExp(`${setting} ${value}.*CONFIG SET.*acceptUnsyncedWrites`),
      )
      expect((await claim(true)).fence).toBe(i + 1)
    }
  })

  test('uses INFO if CONFIG is denied, and refuses a Redis that shows neither', async () => {
    const admin = await connect()
    onTestFinished(() => sync(admin))
    const claimWithout = async (...denied: string[]) => {
      await admin.aclSetUser('managed', ['reset', 'on', '>word', '~*', '+@all', ...denied])
      const client = await connect({ username: 'managed', password: 'word' })
      return redisSnapshots(client, { prefix: 'managed/' }).claim('job', ownerOf('a'))
    }
    expect((await claimWithout('-config')).fence).toBe(1)
    await expect(claimWithout('-config', '-info')).rejects.toThrow('allow INFO')
    await admin.configSet({ appendonly: 'no' })
    await expect(claimWithout('-config')).rejects.toThrow('appendonly no')
  })

  const contentsIn = async (store: SnapshotStore) =>
    (await store.history('shard')).map(({ bytes }) => contentsOf(bytes))

  test.each(clients)('stores changes, compacts them and fences them with %s', async (name, open) => {
    const [admin, prefix] = [await connect(), `changes-${name}/`]
    const [store, other] = [
      redisSnapshots(await open(), { prefix }),
      redisSnapshots(await open(), { prefix }),
    ]
    const [work, claim] = [new Workload(1, 20, 8000), await store.claim('shard', ownerOf('a'))]
    const received = async () => Number(/total_net_input_bytes:(\d+)/.exec(await admin.info('stats'))?.[1])
    const before = await received()
    await work.save(claim, 199)
    const previous = work.contents
    await work.save(claim)
    const latest = work.contents
    expect(((await received()) - before) / 200).toBeLessThan(20_000)
    expect(await contentsIn(other)).toEqual([latest, previous])
    const [key] = await admin.keys(`*${prefix}*unit.json`)
    expect(await admin.hLen(key!)).toBeLessThan(60)

    const next = await other.claim('shard', ownerOf('b'))
    await expect(work.save(claim)).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
    expect(contentsOf(next.snapshot?.bytes)).toEqual(latest)
    await work.save(next, 3)
    expect(await contentsIn(store)).toEqual([work.contents, expect.anything(), latest])
    await next.discard()
    expect([await admin.keys(`*${prefix}*.*.*`), await admin.hLen(key!)]).toEqual([[key], 2])
  })

  test('a lost write causes a full snapshot, and a damaged change stops the claim', async () => {
    const client = await connect()
    const store = redisSnapshots(client, { prefix: 'lossy/' })
    const [work, claim] = [new Workload(), await store.claim('shard', ownerOf('a'))]
    await work.save(claim, 3)
    const [key] = (await client.keys('lossy/*unit.json')) as [string]
    await client.copy(key, 'replica')
    await work.save(claim, 2)
    await client.rename('replica', key)
    await work.save(claim, 3)
    expect((await contentsIn(store))[0]).toEqual(work.contents)
    await client.hSet(key, `1.${ownerOf('a').uid}:7`, 'damaged')
    await expect(store.claim('shard', ownerOf('b'))).rejects.toThrow('damaged or missing')
  })

  test('no change builds on a compaction that Redis has lost', async () => {
    const client = await connect()
    const store = redisSnapshots(client, { prefix: 'upload/' })
    const [work, claim] = [new Workload(1, 20, 8000), await store.claim('shard', ownerOf('a'))]
    const [key] = (await client.keys('upload/*')) as [string]
    let version = 0
    while (!(await client.hGet(key, 'bytes'))?.includes('compacting')) version = await work.save(claim)
    const object = key.replace('unit.json', `1.${ownerOf('a').uid}.${version}.snapshot`)
    await expect.poll(() => client.del(object)).toBe(1)
    await work.save(claim, 3)
    expect((await contentsIn(store))[0]).toEqual(work.contents)
  })

  test('a shutdown writes no saved state again', async () => {
    const client = await connect()
    const snapshots = redisSnapshots(client, { prefix: 'stop/' })
    await using node = await joinCluster({ name: 'one', listen: '127.0.0.1:0', snapshots, logger: silent })
    const carts = node.sharded('carts', { shards: 1, state: { n: 0 }, handle: (cart) => void cart.n++ })
    for (const id of 'abc') await carts.entity(id).request('')
    const stored = async () =>
      Promise.all((await client.keys('stop/*')).sort().map((key) => client.hGetAll(key)))
    const before = await stored()
    await node.shutdown()
    expect(await stored()).toEqual(before)
  })

  test.each(clients)('stores binary data with %s', async (name, open) => {
    const store = redisSnapshots(await open(), { prefix: `bytes-${name}/` })
    const all = Uint8Array.from({ length: 70_000 }, (_, i) => i)
    const owner = { nodeId: 'a', uid: '0000000000000001' }
    await (await store.claim('job', owner)).save(all)
    const { snapshot } = await store.claim('job', owner)
    expect(Buffer.compare(snapshot!.bytes, all)).toBe(0)
  })

  test.each(clients)('refuses claims with %s while Redis may evict any key', async (_, open) => {
    const client = await connect()
    const store = redisSnapshots(await open(), { prefix: 'evicting/' })
    const configure = async (policy: string, maxmemory: string) => {
      await client.configSet({ 'maxmemory-policy': policy, maxmemory })
    }
    onTestFinished(() => configure('noeviction', '0'))
    const claim = () => store.claim('job', { nodeId: 'a', uid: '0000000000000001' })
    for (const policy of ['allkeys-lru', 'allkeys-random']) {
      await configure(policy, '1gb')
      const message = expect.stringContaining('Set maxmemory-policy to noeviction')
      await expect(claim()).rejects.toMatchObject({ code: 'ERR_SKEIN_STORAGE', message })
      // These keys do not expire, and without a limit nothing is evicted.
      await configure('volatile-lru', '1gb')
      await claim()
      await configure(policy, '0')
      await claim()
    }
    // CONFIG shows the policy to a client that may not run INFO.
    await configure('allkeys-lru', '1gb')
    await client.sendCommand(['ACL', 'SETUSER', 'worker', 'on', '>word', '~*', '+@all', '-info'])
    const worker = createClient({ url, username: 'worker', password: 'word' })
    await worker.connect()
    onTestFinished(() => worker.destroy())
    const theirs = redisSnapshots(worker, { prefix: 'evicting/' })
    await expect(theirs.claim('job', ownerOf('b'))).rejects.toThrow('allkeys-lru')
  })

  test.each(['-hkeys', '+hkeys'])('a user without HDEL saves and deletes changes (%s)', async (rule) => {
    const [client, prefix] = [await connect(), `acl${rule}/`]
    const commands = ['+info', '+eval', '+hget', '+hmget', '+hset', '+del', rule]
    await client.sendCommand(['ACL', 'SETUSER', 'narrow', 'reset', 'on', '>word', '~*', ...commands])
    const narrow = createClient({ url, username: 'narrow', password: 'word' })
    await narrow.connect()
    onTestFinished(() => narrow.destroy())
    const [store, work] = [redisSnapshots(narrow, { prefix }), new Workload()]
    for (const owner of 'abcde') await work.save(await store.claim('shard', ownerOf(owner)), 4)
    const claim = await store.claim('shard', ownerOf('f'))
    expect(contentsOf(claim.snapshot?.bytes)).toEqual(work.contents)
    expect((await store.history('shard')).map(({ version }) => version)).toEqual([20, 19, 16, 12])
    const [key] = await client.keys(`${prefix}*unit.json`)
    // The etag, the record, and three changes for each retained owner.
    expect(await client.hLen(key!)).toBe(2 + 3 * 3)
    await claim.discard()
    expect(await client.hLen(key!)).toBe(2)
  })

  test('an evicted record blocks writes instead of starting an empty unit', async () => {
    const client = await connect()
    const store = redisSnapshots(client, { prefix: 'evicted/' })
    const stale = await store.claim('job', { nodeId: 'a', uid: '0000000000000001' })
    const current = await store.claim('job', { nodeId: 'b', uid: '0000000000000002' })
    await current.save(Uint8Array.of(1))
    const keys = await client.keys('evicted/*unit.json')
    expect(keys).toHaveLength(1)
    await client.del(keys)
    const gone = { code: 'ERR_SKEIN_STORAGE', message: expect.stringContaining('noeviction') }
    for (const claim of [stale, current])
      await expect(claim.save(Uint8Array.of(2))).rejects.toMatchObject(gone)
    await expect(store.claim('job', { nodeId: 'c', uid: '0000000000000003' })).rejects.toMatchObject(gone)
  })
})
