/** The directory, topics, the registry, sessions, units and snapshots. */
import assert from 'node:assert/strict'
import type {
  Cluster,
  Directory,
  Entity,
  EntityContext,
  EntityFactory,
  EntityPeer,
  HostedUnit,
  HostOptions,
  JsonValue,
  Offer,
  PublishOptions,
  RegisterOptions,
  ResumeAfter,
  ServiceRegistry,
  Session,
  SessionOptions,
  SessionTarget,
  Sharded,
  ShardedOptions,
  Singleton,
  SingletonFactory,
  SingletonHandle,
  StandByOptions,
  SubscribeOptions,
  Topic,
  TopicHandler,
  Unit,
  UnitContext,
  UnitRequestOptions,
  UnitSendOptions,
} from 'skein'
import {
  type DiskSnapshotsOptions,
  diskSnapshots,
  type ObjectSnapshotsOptions,
  type ObjectStore,
  objectSnapshots,
  type RedisClient,
  type RedisSnapshotsOptions,
  redisSnapshots,
  type SnapshotClaim,
  type SnapshotStore,
  type SnapshotStoreOptions,
  type StoredObject,
} from 'skein/snapshots'
import { allUp, awaited, bytes, LONG_MS, next, nodes, text } from './common.js'

const asking: UnitRequestOptions = {
  timeoutMs: LONG_MS,
  idempotent: false,
  signal: new AbortController().signal,
}

export async function services(): Promise<void> {
  const start = nodes()
  await using a = await start(1, { dataDir: 'sender' })
  await using b = await start(2)
  await allUp(a, b)

  const directory: Directory = a.directory
  const value: JsonValue = { sizes: [1, 'two', null, true] }
  const [changed, onChange] = awaited<JsonValue | undefined>()
  const stop = b.directory.onChange((record) => record.key === 'app/paper' && onChange(record.value))
  directory.put('app/paper', value)
  assert.deepEqual([await changed, directory.get('app/paper')?.value], [value, value])
  assert.equal(directory.list('app/').length, 1)
  stop()
  directory.remove('app/paper')

  const topic: Topic = a.topic('news')
  const [heard, hear] = awaited<string>()
  const handler: TopicHandler = (data, { from }) => hear(`${from.nodeId} ${text(data)}`)
  const unsubscribe = topic.subscribe(handler, { group: 'desk' } satisfies SubscribeOptions)
  assert.equal(topic.publish(bytes('7'), { onePerGroup: true } satisfies PublishOptions), 1)
  assert.deepEqual([await heard, topic.name, topic.members().length], ['n1 7', 'news', 1])
  unsubscribe()

  const registry: ServiceRegistry = a.registry
  const [offered, onOffers] = awaited<readonly Offer[]>()
  const unfollow = registry.subscribe('printer', (offers) => offers.length > 0 && onOffers(offers))
  b.handle('print', () => bytes('printed'))
  const withdraw = b.registry.register('printer', { metadata: { paper: 'A4' } } satisfies RegisterOptions)
  assert.equal((await offered)[0]?.metadata['paper'], 'A4')
  assert.equal(registry.find('printer')[0]?.member.nodeId, 'n2')
  const router = registry.router('printer', { strategy: 'roundRobin' })
  assert.equal(text(await router.request('print', bytes(''))), 'printed')
  router.close()
  unfollow()
  withdraw()
  await sessions(a, b)
}

async function sessions(a: Cluster, b: Cluster): Promise<void> {
  const after: ResumeAfter = async (_id, _from) => 0
  b.resumeSessions(after)
  const got: string[] = []
  b.handle('job', (data, { session }) => void got.push(`${session?.sequence} ${text(data)}`))
  const to: SessionTarget = { nodeId: 'n2' }
  const options: SessionOptions = {
    reliable: true,
    durable: 'jobs',
    onNewIncarnation: 'redirect',
    bytesMax: 1 << 20,
    messagesMax: 100,
    ageMsMax: LONG_MS,
    overflow: 'refuse',
    onUndelivered: ({ reason }) => assert.fail(reason),
  }
  await using session: Session = await a.session(to, options)
  assert.equal(session.send('job', bytes('seven')), true)
  await session.stored()
  await session.drain()
  await session.flushed()
  assert.deepEqual(got, ['1 seven'])
  assert.deepEqual(
    [
      typeof session.id,
      session.to,
      session.sequence,
      session.waiting.messages,
      session.waiting.bytes,
      session.writableNeedDrain,
    ],
    ['string', 'n2', 1, 0, 0, false],
  )
  await session.close()
}

export async function units(): Promise<void> {
  await using a = await nodes({ snapshots: ownStore(objectSnapshots(objects())) })(1)
  const counter: HostOptions<{ count: number }> = {
    create: () => ({ count: 0 }),
    snapshot: ({ count }) => Uint8Array.of(count),
    restore: async (data) => ({ count: data[0] ?? 0 }),
    run: (_state, context) =>
      new Promise((resolve) => context.signal.addEventListener('abort', () => resolve())),
    async handle(state, _data, context: UnitContext) {
      await context.ready()
      assert.ok(context.name === 'counter' && context.fence > 0)
      state.count += 1
      await context.save()
      return Uint8Array.of(state.count)
    },
    stop: () => {},
    intervalMs: 1000,
    standBy: false,
  }
  const hosted: HostedUnit = a.host('counter', counter)
  const unit: Unit = a.unit('counter')
  unit.send(bytes(''), { timeoutMs: LONG_MS, idempotent: false } satisfies UnitSendOptions)
  assert.equal((await unit.request(bytes(''), asking))[0], 2)
  assert.deepEqual([hosted.name, unit.name, hosted.isRunning], ['counter', 'counter', true])
  await hosted.save()
  await hosted.close()
  await using _again = a.host('counter', counter)
  assert.equal((await unit.request(bytes(''), asking))[0], 3)
  const standBy: StandByOptions = { afterMs: LONG_MS, handBack: true }
  await a.host('spare', { ...counter, standBy }).close()

  const factory: SingletonFactory = async ({ name }): Promise<Singleton> => ({
    isConcurrent: true,
    handle: () => bytes(name),
    stop: async () => {},
  })
  await using clock: SingletonHandle = a.singleton('clock', factory)
  assert.equal(text(await a.unit(clock.name).request(bytes(''), asking)), 'clock')
  assert.equal(clock.isRunning, true)
  await clock.close()
  const failed = next(a, 'unitFailed')
  await using _broken = a.singleton('broken', () => Promise.reject(new Error('on purpose')))
  assert.equal((await failed).unit, 'broken')

  const entity: EntityFactory = (id, _context: EntityContext, kept): Entity => ({
    handle: () => bytes(id),
    snapshot: () => kept ?? bytes(id),
    stop: () => {},
  })
  const sharding: ShardedOptions = { factory: entity, shards: 2, remember: true, intervalMs: 1000 }
  await using carts: Sharded = a.sharded('carts', sharding)
  const cart: EntityPeer = carts.entity('seven')
  assert.equal(text(await cart.request(bytes(''), asking)), 'seven')
  assert.ok(carts.name === 'carts' && carts.shardsHere > 0)
  await carts.close()
}

/** A custom store with only the methods that 0.1.0 required. */
function ownStore(inner: SnapshotStore): SnapshotStore {
  return {
    async claim(unit, owner): Promise<SnapshotClaim> {
      const claim = await inner.claim(unit, owner)
      return {
        fence: claim.fence,
        snapshot: claim.snapshot,
        save: (data) => claim.save(data),
        discard: () => claim.discard(),
      }
    },
    history: (unit) => inner.history(unit),
    close: () => inner.close(),
  }
}

function objects(): ObjectStore {
  const kept = new Map<string, StoredObject>()
  let writes = 0
  return {
    get: async (key) => kept.get(key),
    async put(key, data, { ifMatch, ifNoneMatch }) {
      if (ifMatch !== undefined && kept.get(key)?.etag !== ifMatch) return false
      if (ifNoneMatch === '*' && kept.has(key)) return false
      kept.set(key, { bytes: Uint8Array.from(data), etag: String(++writes) })
      return true
    },
    delete: async (key) => void kept.delete(key),
  }
}

export async function snapshots(): Promise<void> {
  const { onConflict }: SnapshotStoreOptions = { onConflict: ({ unit }) => assert.fail(unit) }
  const onDisk: DiskSnapshotsOptions = { onConflict, onFault: ({ fault }) => assert.fail(fault) }
  const inObjects: ObjectSnapshotsOptions = { onConflict, prefix: 'units/' }
  const owner = { nodeId: 'n1', uid: '1'.repeat(16) }
  for (const store of [diskSnapshots('snapshots', onDisk), objectSnapshots(objects(), inObjects)]) {
    assert.equal(await (await store.claim('report', owner)).save(bytes('half')), 1)
    assert.deepEqual(
      (await store.history('report')).map((kept) => text(kept.bytes)),
      ['half'],
    )
    await (await store.claim('report', owner)).discard()
    await store.close()
  }
  const empty: RedisClient = { sendCommand: async () => [null, null] }
  const redis = redisSnapshots(empty, { onConflict, prefix: 'units/' } satisfies RedisSnapshotsOptions)
  assert.deepEqual(await redis.history('report'), [])
  await redis.close()
}
