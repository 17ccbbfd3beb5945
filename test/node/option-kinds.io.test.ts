/** A function in the place of options is refused. Any other value that is no object is ignored. */
import { EventEmitter } from 'node:events'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import * as skein from '../../src/index.js'
import { collectCluster } from '../../src/operate/metrics/index.js'
import { diskSnapshots } from '../../src/services/snapshots/index.js'
import { errorOf } from '../support/errors.js'
import { testCluster } from '../support/test-cluster.js'
import { REJECTING, type Subjects, THROWING } from './option-calls.js'
import { closeSubjects, openSubjects } from './option-subjects.js'

const task = () => {}
const REFUSAL = { code: 'ERR_SKEIN_INVALID_OPTION', message: expect.stringMatching(/expected .*(object|\{)/) }

/** Calls a method as JavaScript can, with any arguments. */
const loose = (object: object) => object as Record<'lock' | 'send' | 'request' | 'watch' | 'leave', Loose>
type Loose = (...given: unknown[]) => Promise<unknown>

let subjects: Subjects

beforeAll(async () => {
  subjects = await openSubjects()
})

afterAll(() => closeSubjects(subjects))

test.each(Object.entries(THROWING))('%s throws', (_, call) => {
  expect(() => call(task as never, subjects)).toThrow(expect.objectContaining(REFUSAL))
})

// `once` takes a function as its listener.
test.each(Object.entries(REJECTING).filter(([name]) => name !== 'Membership.once'))(
  '%s rejects',
  async (_, call) => {
    const result = call(task as never, subjects) as Promise<unknown>
    expect(await subjects.test.advanceUntil(errorOf(result))).toMatchObject(REFUSAL)
  },
)

test.each<[string, unknown, string]>([
  ['Cluster.lock', task, 'withLock(name, task'],
  ['Cluster.tryLock', task, 'withLock(name, task'],
  ['Messaging.request', task, 'await its result'],
  ['Membership.events', task, 'on(type, listener)'],
  ['TypedTopic.messages', task, 'subscribe(handler)'],
  ['jsonCodec', task, '{ validate }'],
])('%s with %o names the right call', async (name, given, advice) => {
  const call = THROWING[name] ?? REJECTING[name]!
  expect((await errorOf(() => call(given as never, subjects))).message).toContain(advice)
})

test('a task after the options of a lock is refused, and the lock stays free', async () => {
  const { test, a } = subjects
  expect((await errorOf(loose(a).lock('third', {}, task))).message).toContain('withLock')
  expect(await test.advanceUntil(a.tryLock('third'))).toBeDefined()
})

describe('values that a correct program passes', () => {
  test.each([undefined, null, false, 0, ''])('%o means no options', async (given) => {
    const { test, a, b } = subjects
    const response = await test.advanceUntil(a.request(b, 'echo', 'x', given as never))
    expect(skein.text(response)).toBe('x')
  })

  test('the index of map and the key of forEach are no options', async () => {
    const { test, a, b, client } = subjects
    const senders = [a.peer(b), a.router(), client.peer(b), client.router()]
    const requests = [
      ...senders.map((sender) => loose(sender).request.bind(sender, 'echo')),
      ...[a, client, skein.withCodec(a, skein.jsonCodec())].map((one) =>
        loose(one).request.bind(one, b, 'echo'),
      ),
    ]
    for (const request of [...requests, loose(a).lock.bind(a)])
      expect(await test.advanceUntil(Promise.all(['p', 'q'].map(request)))).toHaveLength(2)
    new Set(['p']).forEach(loose(a).send.bind(a, b, 'echo'))
    expect([b, b].map(loose(a).watch, a)).toHaveLength(2)
    for (const create of [skein.fileLease, diskSnapshots])
      expect(['p', 'q'].map(create as never)).toHaveLength(2)
    for (const collected of [a, a].map<{ stop(): void }>(collectCluster as never)) collected.stop()
  })

  test('a number or true from an emitter or Array.from is ignored', async () => {
    const { test, a, b } = subjects
    const socket = new EventEmitter().on('message', loose(a).send.bind(a, b, 'echo'))
    for (const extra of [true, 1]) expect(socket.emit('message', 'x', extra)).toBe(true)
    expect(skein.text(await test.advanceUntil(a.request(b, 'echo', 'x', true as never)))).toBe('x')
    for (const create of [skein.fileLease, diskSnapshots])
      expect(Array.from(['p', 'q'], create as never)).toHaveLength(2)
  })

  test('any collection marks a key', () => {
    const send = loose(subjects.a).send.bind(subjects.a, subjects.b, 'echo')
    new URLSearchParams('key=x').forEach(send)
    expect(send('x', 'key', { key: 'x' })).toBe(true)
  })

  test('a class may hold options as static members', () => {
    const options = Object.assign(class {}, { validate: () => 'checked' })
    expect(skein.jsonCodec(options).decode(Buffer.from('1'))).toBe('checked')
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
    ['an error', (node) => Promise.reject(new Error('failed')).catch(node.shutdown)],
    ['a result', (node) => Promise.resolve(7).then(node.shutdown as never)],
  ])('shutdown is a listener for %s', async (_, stop) => {
    await using test = await testCluster(1)
    stop(test.nodes[0])
    expect(await test.advanceUntil(test.nodes[0].closed)).toMatchObject({ reason: 'left' })
  })
})
