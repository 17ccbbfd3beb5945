/** Every API names the right spelling of an option or event. */
import { on, once } from 'node:events'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { intendedName } from '../../src/base/options/nearest.js'
import * as skein from '../../src/node/index.js'
import { memoryNetwork, type TestCluster, testCluster } from '../../src/node/subpaths/testing.js'
import { openManagement } from '../../src/operate/management/index.js'
import { collectCluster } from '../../src/operate/metrics/index.js'
import { meterCluster, traceClusters } from '../../src/operate/otel/index.js'
import { diskSnapshots, objectSnapshots, redisSnapshots } from '../../src/services/snapshots/index.js'

let cluster: TestCluster<2>
let a: skein.Cluster
let b: skein.Member
let transport: skein.MessageTransport
let handled = 0

beforeAll(async () => {
  const setup = (node: skein.Cluster) => void node.handle('t', () => String(++handled))
  cluster = await testCluster(2, { roles: ['api'], setup })
  a = cluster.nodes[0]
  b = cluster.nodes[1].self
  transport = await skein.createTransport({ listen: '10.0.0.9:1', transport: memoryNetwork().transport })
})

afterAll(async () => {
  await transport.close()
  await cluster[Symbol.asyncDispose]()
})

const typed = skein.message<string>('t')
const none = undefined as never
const listener = () => {}
const unit = { create: () => 0, snapshot: () => new Uint8Array(), restore: () => 0 }

/** The call, the misspelled name and the intended name. */
const SLIPS: readonly (readonly [call: (given: never) => unknown, typed: string, meant: string])[] = [
  [(given) => skein.keepMajority(given), 'stableAfter', 'stableAfterMs'],
  [(given) => skein.keepMajority(given), 'roles', 'role'],
  [(given) => skein.keepOldest(given), 'downIfAlon', 'downIfAlone'],
  [(given) => skein.keepReferee(given), 'adress', 'address'],
  [(given) => skein.staticQuorum(given), 'quorum_size', 'quorumSize'],
  [(given) => skein.downAll(given), 'stableAfterSeconds', 'stableAfterMs'],
  [(given) => skein.unsafeAutoDown(given), 'after', 'afterMs'],
  [(given) => skein.leaseMajority(given), 'acquireDelay', 'acquireDelayMs'],
  [(given) => skein.fileLease('lease', given), 'ttl', 'ttlMs'],
  [(given) => skein.memoryLease(given), 'TTLMs', 'ttlMs'],
  [(given) => skein.jsonCodec(given), 'valdiate', 'validate'],
  [(given) => skein.flatbuffersCodec(given), 'borrow', 'borrows'],
  [(given) => skein.serveControl(a, given), 'Path', 'path'],
  [(given) => a.send(b, 't', '', given), 'header', 'headers'],
  [(given) => a.send(b, typed, '', given), 'lnae', 'lane'],
  [(given) => a.request(b, 't', '', given), 'timeout', 'timeoutMs'],
  [(given) => a.request(b, typed, '', given), 'timeOut', 'timeoutMs'],
  [(given) => a.stream(b, 't', none, given), 'abortSignal', 'signal'],
  [(given) => a.peer(b).send('t', '', given), 'Headers', 'headers'],
  [(given) => a.peer(b).request('t', '', given), 'timeoutMS', 'timeoutMs'],
  [(given) => a.peer(b).stream('t', none, given), 'singal', 'signal'],
  [(given) => skein.withCodec(a, skein.jsonCodec()).request(b, 't', 1, given), 'timout', 'timeoutMs'],
  [(given) => a.router('api').send('t', '', given), 'Key', 'key'],
  [(given) => a.router('api').request('t', '', given), 'idempotant', 'idempotent'],
  [(given) => a.sendToAll('t', '', given), 'includeself', 'includeSelf'],
  [(given) => a.events(given), 'maxBuffer', 'bufferMax'],
  [(given) => a.watch(b, given), 'failAfter', 'failAfterMs'],
  [(given) => a.leave(given), 'timeout', 'timeoutMs'],
  [(given) => a.leave(b, given), 'timeout', 'timeoutMs'],
  [(given) => a.shutdown(given), 'timeout', 'timeoutMs'],
  [(given) => a.host('unit', unit).save(given), 'reciept', 'receipt'],
  [(given) => transport.request('10.0.0.8:1', 't', '', given), 'timeout', 'timeoutMs'],
  [(given) => openManagement(none, {}, given), 'dashbord', 'dashboard'],
  [(given) => collectCluster(a, given), 'regstry', 'registry'],
  [(given) => meterCluster(a, given), 'metreProvider', 'meterProvider'],
  [(given) => traceClusters(given), 'traceProvider', 'tracerProvider'],
  [(given) => diskSnapshots('folder', given), 'onfault', 'onFault'],
  [(given) => objectSnapshots(none, given), 'prefx', 'prefix'],
  [(given) => redisSnapshots(none, given), 'onConflicts', 'onConflict'],
  [(given) => memoryNetwork(given), 'latencyMs', 'latency'],
  [(given) => cluster.cut(a, cluster.nodes[1], given), 'oneway', 'oneWay'],
  [(given) => cluster.advanceUntil(() => true, given), 'timeout', 'timeoutMs'],
]

test.each(SLIPS)('%s refuses %s for %s', async (call, slip, meant) => {
  await expect(async () => call({ [slip]: true } as never)).rejects.toMatchObject({
    code: 'ERR_SKEIN_INVALID_OPTION',
    message: `option ${slip} is true: expected ${meant} (no option has this name)`,
  })
})

test('a refused request is a rejection, and says that nothing was handled', async () => {
  const refused = { code: 'ERR_SKEIN_INVALID_OPTION', maybeHandled: false, topic: 't' }
  await expect(a.request(b, 't', '', { timeout: 5 } as never)).rejects.toMatchObject(refused)
  await expect(a.request(b, 't', '', { lane: 'larg' } as never)).rejects.toMatchObject(refused)
  await cluster.advance(100)
  expect(handled).toBe(0)
})

test.each(['name', 'line', 'late', 'leaders', 'retries', 'attemptTimeoutMs', 'rule', 'ms', ''])(
  '%j is no slip',
  (key) => expect(intendedName(key, ['lane', 'headers', 'timeoutMs', 'signal', 'role'])).toBeUndefined(),
)

test.each([
  [(type: never) => a.on(type, listener), 'memberup', 'memberUp'],
  [(type: never) => a.on(type, listener, {}), 'member-removed', 'memberRemoved'],
  [(type: never) => a.once(type, listener), 'close', 'closed'],
  [(type: never) => a.once(type), 'unreachble', 'unreachable'],
  [(type: never) => a.off(type, listener), 'MemberUp', 'memberUp'],
  [(type: never) => once(a, type), 'memberup', 'memberUp'],
  [(type: never) => a.addEventListener(type, listener), 'memberup', 'memberUp'],
  [(type: never) => transport.on(type, listener), 'deadletter', 'deadLetter'],
  [(type: never) => transport.off(type, listener), 'linkup', 'linkUp'],
])('%s refuses the event %s for %s', async (call, slip, meant) => {
  await expect(async () => call(slip as never)).rejects.toThrow(`expected ${meant} (no event has this name)`)
})

test('an unknown event lists all names, and the node:events helpers still work', async () => {
  expect(() => a.on('change' as never, listener)).toThrow(/expected one of listening, /)
  a.addEventListener('mine', listener)
  const all = on(a, 'metadataChanged')
  const next = once(a, 'metadataChanged')
  a.setMetadata({ zone: 'a' })
  await cluster.advanceUntil(next)
  await all.return?.()
})
