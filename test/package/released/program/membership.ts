/** Joining, metadata, partitions and leaving. */
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type {
  BeatEvent,
  BeatListener,
  Closed,
  Cluster,
  ClusterEvent,
  DeathWatchHandle,
  DiagnosticsMessage,
  EventsOptions,
  ExitTask,
  LeaveOptions,
  NodeReference,
  StreamItem,
  Transport,
  TransportCounters,
  TransportEvent,
  TransportFactory,
  WatchOptions,
} from 'skein'
import { type End, type LatencyRange, memoryNetwork, type TestNetwork, type WayOptions } from 'skein/testing'
import { allUp, awaited, bytes, LONG_MS, next, nodes, text, until } from './common.js'
import { ofCluster } from './events.js'

/** A custom transport with only the methods that 0.1.0 required. */
function wrapped(factory: TransportFactory): TransportFactory {
  return (options): Transport => {
    const inner = factory(options)
    return {
      kind: inner.kind,
      reportsStalls: inner.reportsStalls,
      start: (sink) => inner.start((batch: readonly TransportEvent[]) => sink(batch)),
      connect: (address, uid) => inner.connect(address, uid),
      disconnect: (address) => inner.disconnect(address),
      send: (uid, data) => inner.send(uid, data),
      openLane: (uid, lane, dial) => inner.openLane(uid, lane, dial),
      watch: (uid, address) => inner.watch(uid, address),
      unwatch: (uid) => inner.unwatch(uid),
      setHeartbeat: (heartbeat) => inner.setHeartbeat(heartbeat),
      recordBeats: (on) => inner.recordBeats(on),
      probe: (uid, address) => inner.probe(uid, address),
      quarantine: (uid, reason) => inner.quarantine(uid, reason),
      drain: () => inner.drain(),
      peers: () => inner.peers(),
      counters: (): TransportCounters => inner.counters(),
      close: () => inner.close(),
    }
  }
}

/** This event fires before the joining node can register a listener. */
function onDifference(message: unknown): void {
  const { event } = message as DiagnosticsMessage
  if (event.type === 'configurationDiffers') ofCluster(event)
}

export async function membership(): Promise<void> {
  const network = memoryNetwork()
  const start = nodes({ compatibility: { schema: '1' }, transport: wrapped(network.transport) })
  await using a = await start(1)
  await using b = await start(2)
  await assert.rejects(start(4, { compatibility: { schema: '2' } }), { code: 'ERR_SKEIN_JOIN_REFUSED' })
  subscribe('skein:event', onDifference)
  await using c = await start(3, { compatibility: { schema: '2' }, compatibilityCheck: 'warn' })
  unsubscribe('skein:event', onDifference)
  await using d = await start(5)
  await allUp(a, b, c, d)
  const downed = next(a, 'memberDowned')
  a.down(d.self)
  assert.equal((await downed).reason, 'operator')
  await until(a, ({ members }) => members.length === 3)
  await news(a, b)
  await insight(a)

  const third: NodeReference = { uid: c.self.uid }
  const watch: DeathWatchHandle = a.watch(third, { failAfterMs: LONG_MS } satisfies WatchOptions)
  a.watch('n2').unwatch()
  const [exited, exit] = awaited()
  const task: ExitTask = async () => exit()
  c.beforeExit(task)
  c.beforeExit(() => assert.fail('taken back'))()
  await a.leave(third, { timeoutMs: LONG_MS } satisfies LeaveOptions)
  await exited
  assert.equal((await watch.terminated)?.node.nodeId, 'n3')

  a.prepareShutdown()
  await until(b, ({ shutdown }) => shutdown === 'ready')
  await a.leave({ timeoutMs: LONG_MS })
  const closed: Closed = await a.closed
  assert.equal(closed.reason, 'left')
  await until(b, ({ leader }) => leader?.nodeId === 'n2')
}

async function news(a: Cluster, b: Cluster): Promise<void> {
  const removed = (_: ClusterEvent) => assert.fail('taken off')
  const [zone, onZone] = awaited<string | undefined>()
  const [word, onWord] = awaited<string>()
  const chained: Cluster = a
    .on('metadataChanged', ({ member }) => onZone(member.metadata['zone']))
    .on('broadcast', (event) => onWord(`${event.from.nodeId} ${event.name} ${text(event.bytes)}`))
    .on('broadcast', removed)
    .off('broadcast', removed)
    .once('closed', () => {})
  assert.equal(chained, a)
  b.setMetadata({ zone: 'b' })
  b.broadcast('price', bytes('7'))
  assert.deepEqual([await zone, await word], ['b', 'n2 price 7'])
}

async function insight(a: Cluster): Promise<void> {
  const events = a.events({ bufferMax: 1000 } satisfies EventsOptions)
  const first: StreamItem | undefined = (await events.next()).value
  assert.equal(first?.type === 'snapshot' && first.state.members.length, 3)
  await events.return?.()
  assert.equal(a.explain().members.length, 3)
  assert.equal(typeof a.troubles().blockedForMs, 'number')
  assert.equal(a.whatIf()[0]?.strategy, 'manual')
  assert.deepEqual(
    Object.keys(a.queuedBytes()).filter((lane) => /^(control|large|ordinary)$/.test(lane)).length,
    3,
  )
  assert.equal(typeof a.counters()['joinMs'], 'number')
  const [beat, onBeat] = awaited<BeatEvent>()
  const listener: BeatListener = (event) => {
    if (event.type === 'beat') onBeat(event)
  }
  const stop: () => void = a.recordBeats(listener)
  const heard = await beat
  stop()
  assert.ok(heard.type === 'beat' && a.peers().some(({ uid }) => uid === heard.uid))
  assert.ok([heard.session, heard.sequence, heard.sentMs, heard.arrivedMs].every(Number.isFinite))
}

export async function faults(): Promise<void> {
  const latency: LatencyRange = { minMs: 0.1, maxMs: 1 }
  const network: TestNetwork = memoryNetwork({ latency, seed: 7 })
  const start = nodes({ heartbeat: { intervalMs: 100, acceptablePauseMs: 500 } }, network)
  const a = await start(1)
  await using b = await start(2)
  await allUp(a, b)
  // Reported once, either during the partition or after the quarantine.
  const blocked = next(a, 'convergenceBlocked')
  network.cut(a.self.address, b.self.address)
  await until(a, ({ unreachable }) => unreachable.length === 1)
  network.heal(a.self.address, b.self.address)
  await until(a, ({ unreachable }) => unreachable.length === 0)

  const removed = next(a, 'memberRemoved')
  a.quarantine('n2')
  await blocked
  a.down('n2')
  assert.equal((await removed).cause, 'downed')

  // Last, when nothing depends on what gets through.
  const [here, there] = [a.self.address, b.self.address]
  const anybody: End = 'any'
  const way: WayOptions = { oneWay: true }
  network.setLatency(here, anybody, latency, way)
  network.loss(here, there, 0.1, way)
  network.reorder(here, there, 0.1, 5, way)
  network.duplicate(here, there, 0.1, way)
  network.limit(here, there, 100_000, way)
  network.clog(here, there, 10, way)
  network.flap(here, there, { downMs: 10, upMs: 10 })
  network.partition([here], [there])
  network.reset(here, there)
  network.healAll()
  network.blockLoop(here)
  network.unblockLoop(here)
  network.pause(here)
  assert.ok(network.isPaused(here))
  network.resume(here)
  network.crash(here)
  await a.close()
}
