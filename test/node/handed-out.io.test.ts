/** What skein hands out can be logged in full: it is short, and shows nothing of another call or of the node. */

import { inspect } from 'node:util'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { Deferred } from '../../src/base/time/deferred.js'
import {
  type Cluster,
  connectCluster,
  createTransport,
  dispatch,
  type Interceptor,
  joinCluster,
  jsonCodec,
  message,
  on,
  type UnitContext,
  withCodec,
} from '../../src/node/index.js'
import { serveManagement } from '../../src/operate/management/index.js'
import { folderForFile } from '../support/folders.js'
import { waitFor } from '../support/wait.js'

/** In the node's secret, and in the headers, bodies and names of other calls. */
const FOREIGN = 'FOREIGN'
const FOREIGN_FORMS = [FOREIGN, '46 4f 52 45 49 47 4e', '70, 79, 82, 69, 73, 71, 78', '70,79,82,69,73,71,78']
const LENGTH_MAX = 10_000
const FULL = {
  depth: null,
  maxArrayLength: null,
  maxStringLength: null,
  breakLength: Infinity,
  compact: true,
}

const secret = `a-secret-of-the-node-${FOREIGN}`
const foreign = { headers: { authorization: FOREIGN } }
const ask = message<string, string>('ask')
const rows = message<string, string>('rows', { stream: 'server' })
const never = new Promise<never>(() => {})

/** The texts of each object, made at the moment at which the application gets it. */
const texts = new Map<string, string[]>()
const open: { close(): unknown }[] = []

/** Shows all the memory behind bytes, which a pooled buffer shares with other messages. */
function withBuffers(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const given = this[key]
  return given instanceof Uint8Array ? Buffer.from(given.buffer).toString('latin1') : value
}

function jsonOf(value: unknown): string {
  try {
    return JSON.stringify(value, withBuffers) ?? ''
  } catch (error) {
    // Fail the test of this object, rather than the handler that got it.
    return `${FOREIGN}: ${error}`
  }
}

function see<T>(name: string, value: T): T {
  const inspected = [{}, { showHidden: true, showProxy: true, customInspect: false }].map((how) =>
    inspect(value, { ...FULL, ...how }),
  )
  texts.set(name, [...(texts.get(name) ?? []), jsonOf(value), ...inspected])
  return value
}

function kept<T extends { close(): unknown }>(value: T): T {
  open.push(value)
  return value
}

/** Shows the context of a call, unless that call is a foreign one. It also reads the lazy members. */
function seeContext(name: string, context: { headers: object; signal?: AbortSignal }): void {
  void context.signal
  if (!('authorization' in context.headers)) see(name, context)
}

const seeCall: Interceptor = (call, next) => {
  if (!('authorization' in call.headers)) see('call', call)
  return next()
}

function serve(node: Cluster): void {
  node.handle(
    'hang',
    (_, { signal }) => new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve())),
  )
  node.handleStream('hang', () => never)
  node.handle(ask, (_, context) => {
    const kind = Number.isFinite(context.remainingMs()) ? 'request' : 'message'
    seeContext(`context of a ${context.session === undefined ? kind : 'session'}`, context)
    return 'answer'
  })
  node.handle('fail', () => Promise.reject(new Error('failed')))
  node.handleStream('bytes', async function* (incoming, context) {
    see('input of a stream', incoming)
    seeContext('context of a stream', context)
    yield 'chunk'
    await never
  })
  node.handleStream(rows, async function* (_, context) {
    seeContext('context of a stream', context)
    yield 'row'
    await never
  })
  see(
    'subscription',
    node.topic(ask).subscribe((_, context) => seeContext('context of a subscriber', context)),
  )
  const handler = (name: string) => (value: string, state: { last: string }, context: UnitContext) => {
    state.last = value
    if (value !== FOREIGN) seeContext(name, context)
    return 'answer'
  }
  const state = { last: '' }
  see('singleton', node.singleton('till', { state, handle: dispatch(on(ask, handler('context of a unit'))) }))
  see('hosted unit', node.host('job', { state, handle: dispatch(on(ask, handler('context of a unit'))) }))
  const handle = dispatch<[typeof state, Uint8Array, UnitContext]>(on(ask, handler('context of an entity')))
  see('sharded', node.sharded('rides', { shards: 1, state, handle }))
  const factory = (id: string, context: UnitContext) => ({
    handle: () => void (id === FOREIGN || seeContext('context of an entity', context)),
  })
  see('sharded', node.sharded('plain', { shards: 1, factory }))
}

async function makeForeignCalls(from: Cluster, to: Cluster): Promise<void> {
  from.request(to.self, 'hang', FOREIGN, { ...foreign, timeoutMs: 600_000 }).catch(() => {})
  from.stream(to.self, 'hang', undefined, foreign)
  await from.stream(to.self, rows, FOREIGN, foreign)[Symbol.asyncIterator]().next()
  from.unit(FOREIGN).send(FOREIGN, foreign)
  for (const name of ['rides', 'plain'])
    await (await from.shardedProxy(name)).entity(FOREIGN).request(ask, FOREIGN, foreign)
  await from.lock(FOREIGN)
  from.topic(FOREIGN).subscribe(() => {})
  const session = await from.session(to.self)
  session.send('ignore', FOREIGN)
  from.broadcast('other', FOREIGN)
}

async function useStreams(from: Cluster, to: Cluster): Promise<void> {
  const router = see('router', from.router({ role: 'service' }))
  const waiting = see('router', from.router({ role: 'absent', waitForReady: true }))
  waiting.request('hang', FOREIGN, foreign).catch(() => {})
  see('stream', waiting.stream('bytes'))
  see('stream', see('withCodec', withCodec(from, jsonCodec())).stream(to.self, 'bytes'))
  for (const stream of [
    from.stream(to.self, 'bytes'),
    from.stream(to.self, rows, ''),
    router.stream('bytes'),
  ]) {
    const iterator = stream[Symbol.asyncIterator]()
    await iterator.next()
    see('stream', stream)
    see('iterator of a stream', iterator)
    stream.cancel()
    await iterator.next().catch((error) => see('error', error))
  }
}

async function useCalls(from: Cluster, to: Cluster): Promise<void> {
  see('peer', from.peer(to.self)).send(ask, '')
  await from.request(to.self, ask, '')
  const answers = see('answers', from.requestAll(ask, '', { role: 'service' }))
  see('answers', await answers.collect())
  see('answers', answers)
  for (const name of ['till', 'job']) await see('unit proxy', from.unit(name)).request(ask, '')
  for (const name of ['rides', 'plain']) {
    const proxy = see('unit proxy', await from.shardedProxy(name))
    await see('unit proxy', proxy.entity('own')).request(ask, '')
    see('entity list', proxy.entities())
  }
  const session = await from.session(to.self)
  session.send(ask, '')
  await see('session', session).flushed()
  see('topic', from.topic(ask)).publish('')
  for (const topic of ['fail', 'unknown', 'hang'])
    await from
      .request(to.self, topic, '', { timeoutMs: topic === 'hang' ? 1 : 60_000 })
      .catch((error) => see('error', error))
  from.send(to.self, 'unknown', '')
}

async function useServices(node: Cluster, other: Cluster): Promise<void> {
  see('lock', await node.lock('own')).release()
  await node.withLock('task', (lock) => void see('lock', lock))
  const election = node.election('leader')
  for await (const tenure of election) {
    see('election', election)
    see('lock', tenure)
    break
  }
  see('registry', node.registry)
  see('registration', node.registry.register('own'))
  see('router', node.registry.router('own'))
  see('watch', node.watch(other.self))
  see('directory', node.directory)
  see('operator', node.operator)
  see('snapshots', node.snapshots)
  see('iterator of events', node.events()).return?.()
  const messages = see('iterator of a topic', node.topic('own').messages())
  see('iterator of a topic', messages[Symbol.asyncIterator]())
  const dropped = new Deferred<void>()
  const onUndelivered = (letter: object) => dropped.resolve(void see('undelivered message', letter))
  const session = await node.session(other.self, { onUndelivered, messagesMax: 1, overflow: 'dropOldest' })
  for (const text of ['one', 'two']) session.send('ignore', text)
  await dropped.promise
}

beforeAll(async () => {
  const options = {
    name: 'shown',
    listen: '127.0.0.1:0',
    secret,
    logger: { debug() {}, info() {}, warn() {}, error() {} },
  }
  const service = kept(await joinCluster({ ...options, dataDir: folderForFile(), roles: ['service'] }))
  const caller = kept(
    await joinCluster({ ...options, dataDir: folderForFile(), seeds: [service.self.address] }),
  )
  serve(service)
  service.handle('ignore', () => {})
  await waitFor(() => caller.topic(ask).members().length > 0)
  await makeForeignCalls(caller, service)
  for (const type of ['broadcast', 'handlerFailed', 'deadLetter'] as const)
    service.on(type, (event) => void (Object(event).name === 'other' || see(`event ${type}`, event)))
  await useCalls(caller, service)
  await useStreams(caller, service)
  for (const node of [service, caller]) see('registration', node.use(seeCall))
  await useCalls(caller, service)
  await useStreams(caller, service)
  await useServices(caller, service)
  for (const node of [caller, service]) {
    node.broadcast('other', FOREIGN)
    node.broadcast('own', 'own')
  }
  await waitFor(() => texts.get('event broadcast')?.length === 6 && texts.has('event deadLetter'))
  const client = kept(await connectCluster({ name: 'shown', secret, contacts: [service.self.address] }))
  const transport = kept(await createTransport({ secret, listen: '127.0.0.1:0' }))
  see('node', service)
  see('server', kept(await serveManagement(service, { listen: '127.0.0.1:0', token: secret })))
  see('client', client)
  see('unit proxy', await client.shardedProxy('rides'))
  see('router', client.router({ role: 'service' }))
  see('transport', transport)
  see('router', transport.router([transport.address]))
}, 60_000)

afterAll(() => Promise.all(open.map((one) => one.close())))

it.each([
  ...['request', 'message', 'session', 'stream', 'subscriber', 'unit'].map((kind) => `context of a ${kind}`),
  ...['a stream', 'a topic', 'events'].map((source) => `iterator of ${source}`),
  ...['broadcast', 'handlerFailed', 'deadLetter'].map((type) => `event ${type}`),
  ...[
    'context of an entity',
    'call',
    'error',
    'stream',
    'input of a stream',
    'undelivered message',
    'answers',
  ],
  ...['peer', 'router', 'withCodec', 'session', 'topic', 'subscription', 'registration', 'registry', 'watch'],
  ...['singleton', 'hosted unit', 'sharded', 'unit proxy', 'entity list', 'lock', 'election'],
  ...['directory', 'operator', 'snapshots', 'node', 'server', 'client', 'transport'],
])('%s', (name) => {
  expect(texts.has(name)).toBe(true)
  for (const text of texts.get(name)!) {
    const found = FOREIGN_FORMS.filter((form) => text.includes(form))
    expect({ found, isShort: text.length < LENGTH_MAX }, `${text.length}: ${text.slice(0, 500)}`).toEqual({
      found: [],
      isShort: true,
    })
  }
})
