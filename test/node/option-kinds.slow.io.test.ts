/** The rule for options holds in every public call: they are an object or absent, and an unknown name throws. */

import { EventEmitter } from 'node:events'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { staticDiscovery } from '../../src/discovery/index.js'
import * as skein from '../../src/node/index.js'
import { memoryArbiter } from '../../src/node/subpaths/testing.js'
import { cronCoordinator } from '../../src/services/locks/index.js'
import { errorOf } from '../support/errors.js'
import { testCluster } from '../support/test-cluster.js'
import { REJECTING, type Subjects, THROWING } from './option-calls.js'
import { closeSubjects, openSubjects } from './option-subjects.js'

const task = () => {}
/** Calls a method as JavaScript can, with any arguments. */
const loose = (object: object) => object as Record<'lock' | 'request' | 'router', Loose>
type Loose = (...given: unknown[]) => Promise<unknown>

let subjects: Subjects

beforeAll(async () => {
  subjects = await openSubjects()
})

afterAll(() => closeSubjects(subjects))

const NOT_OPTIONS = [
  task,
  0,
  5000,
  'fast',
  true,
  ['p'],
  new Map(),
  new Date(0),
  Promise.resolve({}),
  AbortSignal.abort(),
]
const CALLS = { ...THROWING, ...REJECTING }

/** These arguments are something else than options. */
const OTHER_ARGUMENTS: Readonly<Record<string, (given: unknown) => boolean>> = {
  'MessageTransport.once': (given) => given === task,
  'ClusterClient.once': (given) => given === task,
  'Membership.once': (given) => given === task,
  SkeinTransporter: (given) => given instanceof Promise,
  'optionsFromEnv env': (given) => typeof given === 'object',
}

/** Fails if a call with a promise throws, or another one does not. */
async function refusalOf(name: string, given: unknown): Promise<Error> {
  const call = () => CALLS[name]!(given as never, subjects)
  if (name in REJECTING) return subjects.test.advanceUntil(errorOf(call() as Promise<unknown>))
  return errorOf(() => void call())
}

describe.each(Object.keys(CALLS))('%s', (name) => {
  const isOptions = (given: unknown) => OTHER_ARGUMENTS[name]?.(given) !== true

  test.runIf(isOptions({}))('refuses an unknown option, and names it', async () => {
    expect(await refusalOf(name, { frobnicate: 1 })).toMatchObject({
      code: 'ERR_SKEIN_INVALID_OPTION',
      message: expect.stringContaining('option frobnicate is'),
      maybeHandled: false,
    })
  })

  test('refuses a value that is no options object', async () => {
    for (const given of NOT_OPTIONS.filter(isOptions))
      expect.soft(await refusalOf(name, given), String(given)).toMatchObject({
        code: 'ERR_SKEIN_INVALID_OPTION',
        message: expect.stringMatching(/expected .*(object|\{)/),
      })
  })
})

test.each<[string, unknown, string]>([
  ['Cluster.lock', task, 'withLock(name, task'],
  ['Cluster.tryLock', task, 'withLock(name, task'],
  ['Messaging.request', task, 'await its result'],
  ['Membership.events', task, 'on(type, listener)'],
  ['TypedTopic.messages', task, 'subscribe(handler)'],
  ['jsonCodec', task, '{ validate }'],
  ['Messaging.request', 5000, '{ timeoutMs }'],
  ['Messaging.request', AbortSignal.abort(), '{ signal }'],
  ['Membership.requestAll', 'api', '{ role }'],
  ['Topic.subscribe', 'workers', '{ group }'],
  ['Messaging.request', { metadata: {} }, 'expected headers'],
  ['Messaging.request', { deadline: new Date(0) }, 'expected timeoutMs'],
  ['Router.request', Object.create({ deadline: 1 }), 'expected timeoutMs'],
  ['Messaging.stream', { abortSignal: 1 }, 'expected signal'],
  ['Router.request', { retries: 3 }, 'attemptsMax'],
  ['Membership.router', { retries: 3 }, 'expected attemptsMax'],
  ['Messaging.handle', { maxRetries: 3 }, 'expected retry'],
  ['Cluster.lock', { ttlMs: 5000 }, 'needs no lifetime'],
  ['Cluster.session', { ttlMs: 5000 }, 'expected ageMsMax'],
  ['Membership.sendToAll', { zone: 'a' }, 'requestAll()'],
  ['Messaging.request', { idempotent: true }, 'router'],
  ['Messaging.send', { timeoutMs: 1 }, 'request()'],
  ['Unit.send', { parent: {} }, 'Only requests'],
  ['Membership.until', { parent: {} }, 'context.signal'],
  ['Messaging.request', { from: {}, topic: 't', timeoutMs: 1 }, '{ parent: context }'],
  ['Messaging.request', { name: 'stock', fence: 1, signal: AbortSignal.abort() }, '{ signal }'],
])('%s with %o names the remedy', async (name, given, advice) => {
  expect((await refusalOf(name, given)).message).toContain(advice)
})

test.each([
  ...['Messaging.request', 'Messaging.stream', 'Router.request', 'Membership.requestAll', 'Unit.request'],
  ...['Cluster.lock', 'Cluster.tryLock', 'Cluster.withLock', 'Cluster.election'],
])("%s refuses a parent that is no handler's context", async (name) => {
  for (const parent of ['a span', AbortSignal.abort(), { signal: AbortSignal.abort() }])
    expect(await refusalOf(name, { parent })).toMatchObject({ path: 'parent', maybeHandled: false })
})

test('an error does not quote a value that may be a secret', async () => {
  for (const given of ['hunter2', new Map([['token', 'hunter2']]), { metadata: { token: 'hunter2' } }])
    expect((await refusalOf('Messaging.request', given)).message).not.toContain('hunter2')
})

test('nested options follow the rule', async () => {
  for (const [name, given, path] of [
    ['Messaging.handle', { retry: { frobnicate: 1 } }, 'retry.frobnicate'],
    ['Messaging.handle', { retry: new Map() }, 'retry'],
    ['memoryNetwork', { latency: { minMs: 1, maxMs: 1, jitter: 1 } }, 'latency.jitter'],
    ['memoryNetwork', { latency: { min: 1 } }, 'latency.min'],
    ['createTransport', { messaging: new Date(0) }, 'messaging'],
  ] as const)
    expect(await refusalOf(name, given)).toMatchObject({ path })
})

test('a call without options refuses them', async () => {
  const { test, a, b, client, transport, entities } = subjects
  const session = await test.advanceUntil(a.session(b.nodeId))
  const functions = { ...skein, cronCoordinator, staticDiscovery }
  const calls: [object, string, ...unknown[]][] = [
    [session, 'send', 't', ''],
    ...['drain', 'flushed', 'stored'].map((name): [object, string] => [session, name]),
    ...[a.peer(b), a.router(), a.topic('t')].map((one): [object, string] => [one, 'drain']),
    ...[a, client, transport].map((one): [object, string] => [one, 'close']),
    ...[a, client, transport].map((one): [object, string, unknown] => [one, 'peer', b.address]),
    [a, 'unit', 'job'],
    [a, 'topic', 't', undefined],
    [a, 'down', b],
    [a, 'broadcast', 'name', ''],
    [a, 'beforeExit', task],
    ...[a, client, transport].map((one): [object, string, ...unknown[]] => [one, 'once', 'deadLetter', task]),
    [entities, 'entity', 'e'],
    [skein.withCodec(a, skein.jsonCodec()), 'handleStream', 's', task],
    [functions, 'manual'],
    [functions, 'cronCoordinator', a],
    [functions, 'staticDiscovery', ['127.0.0.1:1']],
    [{ memoryArbiter }, 'memoryArbiter'],
  ]
  for (const [object, name, ...given] of calls) {
    const { message } = await errorOf(() => Object(object)[name](...given, { timeoutMs: 1 }))
    expect(message, name).toBe('option timeoutMs is 1: expected nothing: this call takes no options')
  }
  expect(() => Object(a.directory).put('key', 1, { ttlMs: 1 })).toThrow('takes no options')
  expect(['p', 'q'].map(entities.entity)).toHaveLength(2)
})

test('a router refuses a second object of options', () => {
  expect(() => loose(subjects.a).router({ role: 'api' }, { attemptsMax: 1 })).toThrow('router(role, options)')
})

describe.each<[string, () => never]>([
  ['is async', (async () => false) as never],
  ['returns a promise', (() => Promise.reject(new Error('late'))) as never],
])('a predicate that %s', (_, predicate) => {
  const codec = () => skein.flatbuffersCodec({ encode: () => 0, decode: () => 0, verify: predicate })

  test.each<[string, (subjects: Subjects) => unknown]>([
    ['where', ({ a }) => a.requestAll('echo', '', { where: predicate })],
    ['where of a client', ({ client }) => client.requestAll('echo', '', { where: predicate })],
    ['until', ({ a }) => a.until(predicate)],
    ['until of a client', ({ client }) => client.until(predicate)],
    ['verify', () => codec().decode(new Uint8Array(8))],
  ])('is refused as %s', async (_, call) => {
    expect((await errorOf(() => call(subjects))).message).toContain('expected a synchronous function')
  })
})

test('a task after the options of a lock is refused, and the lock stays free', async () => {
  const { test, a } = subjects
  expect((await errorOf(loose(a).lock('third', {}, task))).message).toContain('withLock')
  expect(await test.advanceUntil(a.tryLock('third'))).toBeDefined()
})

describe('values that a correct program passes', () => {
  test.each([undefined, null, false, ''])('%o means no options', async (given) => {
    const { test, a, b } = subjects
    const response = await test.advanceUntil(a.request(b, 'echo', 'x', given as never))
    expect(skein.text(response)).toBe('x')
    const { client, entities } = subjects
    for (const sender of [a.router(), client.router(), client.peer(b)])
      expect(skein.text(await test.advanceUntil(sender.request('echo', 'x', given as never)))).toBe('x')
    expect(
      (await test.advanceUntil(a.requestAll('echo', 'x', given as never).collect())).answers,
    ).toHaveLength(2)
    await test.advanceUntil(entities.entity('e').request('', given as never))
    await test.advanceUntil(a.withLock('absent', task, given as never))
  })

  test("a unit's context and a controller give their signal", async () => {
    const { test, a, b, context, entities } = subjects
    for (const options of [context, new AbortController()]) {
      expect(skein.text(await test.advanceUntil(a.request(b, 'echo', 'x', options)))).toBe('x')
      await test.advanceUntil(entities.entity('e').request('', options))
      await test.advanceUntil(a.withLock('signal', task, options))
    }
  })

  test('save is a listener for any value', async () => {
    const { test, context } = subjects
    for (const listener of [context.save, context.save.bind(context)])
      await expect(test.advanceUntil(Promise.resolve('text').then(listener as never))).resolves.not.toThrow()
  })

  test.each<[string, (node: skein.Cluster) => unknown]>([
    ['a signal name', (node) => node.shutdown('SIGTERM' as never)],
    ['an exit code', (node) => new EventEmitter().on('exit', node.shutdown).emit('exit', 1)],
    ['a message', (node) => new EventEmitter().on('m', node.shutdown.bind(node)).emit('m', 'shutdown')],
    ['an object', (node) => new EventEmitter().on('m', node.shutdown).emit('m', { command: 'stop' })],
    ['an error', (node) => Promise.reject(new Error('failed')).catch(node.shutdown)],
    ['a result', (node) => Promise.resolve(7).then(node.shutdown as never)],
  ])('shutdown is a listener for %s', async (_, stop) => {
    await using test = await testCluster(1)
    stop(test.nodes[0])
    expect(await test.advanceUntil(test.nodes[0].closed)).toMatchObject({ reason: 'left' })
  })

  describe.each(['shutdown', 'leave', 'close'] as const)('%s', (method) => {
    test.each(['SIGTERM', new Event('abort'), new Error('failed')])('is a listener for %s', async (given) => {
      await using test = await testCluster(1)
      const [node] = test.nodes
      new EventEmitter().on('stop', node[method]).emit('stop', given, 15)
      expect(await test.advanceUntil(node.closed)).toMatchObject({
        reason: method === 'close' ? 'closed' : 'left',
      })
    })
  })
})
