/** No call ends well without its result, and each gets the time and the signal that it should. */
import { Readable } from 'node:stream'
import { describe, expect, it } from 'vitest'
import {
  dispatch,
  type Interceptor,
  type MessageContext,
  message,
  on,
  text,
} from '../../../src/node/index.js'
import { codeOf, errorOf } from '../../support/errors.js'
import { testCluster } from '../../support/test-cluster.js'
import { World, work } from '../instances/world.js'

const REMOTE = 'ERR_SKEIN_REMOTE_ERROR'
const TIMEOUT = 'ERR_SKEIN_TIMEOUT'

async function pair() {
  const world = new World()
  const [service, caller] = [await world.instance('service'), await world.start()]
  return { world, service, caller, peer: caller.peer(service.address) }
}

async function all(values: AsyncIterable<unknown>): Promise<unknown[]> {
  const read: unknown[] = []
  for await (const value of values) read.push(value instanceof Uint8Array ? text(value) : value)
  return read
}

describe('an interceptor', () => {
  it.each<[string, Interceptor, string, string]>([
    ['returns nothing', () => {}, REMOTE, REMOTE],
    ['returns null', () => null, REMOTE, REMOTE],
    ['resolves with nothing', async () => {}, REMOTE, REMOTE],
    ['responds with text', async () => '"cached"', 'resolved', REMOTE],
    ['continues later', async (_, next) => void (await Promise.resolve().then(next)), 'resolved', 'resolved'],
  ])('that %s', async (_, interceptor, ofRequest, ofStream) => {
    const { world, service, peer } = await pair()
    service.use(interceptor)
    expect(await world.settle(codeOf(peer.request(work, {})))).toBe(ofRequest)
    expect(await world.settle(codeOf(all(peer.stream(work, [{}]))))).toBe(ofStream)
  })

  it.each(['service', 'caller'] as const)(
    'of the %s cannot continue a request that it has stopped',
    async (side) => {
      const ends = await pair()
      let late = (): unknown => undefined
      ends[side].use((_, next) => {
        late = next
      })
      expect(await ends.world.settle(codeOf(ends.peer.request(work, {})))).not.toBe('resolved')
      expect(late).toThrow('stopped the request "work"')
      expect(ends.world.handled).toEqual([])
    },
  )
})

describe.each([
  ['bytes', 'results'],
  ['values', message('results')],
  ['declared values', message('results', { stream: 'bidi' })],
  ['one request', message('results', { stream: 'server' })],
])('the result of a stream handler of %s', (_, given) => {
  const topic = given as string
  const generator = async function* () {
    yield* []
    return 'total'
  }

  it.each<[string, () => unknown, unknown]>([
    ['an array', () => ['a'], ['a']],
    ['a promised array', async () => ['a'], ['a']],
    ['a promised Readable', async () => Readable.from(['a']), ['a']],
    ['nothing', async () => {}, []],
    ['a number', () => 7, REMOTE],
    ['a string', () => 'ab', REMOTE],
    ['a Buffer', () => Buffer.from('ab'), REMOTE],
    ['a promised Buffer', async () => Buffer.from('ab'), REMOTE],
    ['a promised string', async () => 'a', REMOTE],
    ['returned by a generator', generator, REMOTE],
  ])('is %s', async (_, handler, expected) => {
    const { world, service, peer } = await pair()
    service.handleStream(topic, handler as never)
    const outcome = () => world.settle(all(peer.stream(topic)).catch((error) => error.code))
    expect(await outcome()).toEqual(expected)
    service.use(async (_, next) => await next())
    expect(await outcome()).toEqual(expected)
  })

  it.each([generator, async () => generator()])("passes an interceptor's generator (%#)", async (handler) => {
    const { world, service, peer } = await pair()
    service.handleStream(topic, handler as never)
    service.use(async function* (_, next) {
      yield* (await next()) as AsyncIterable<unknown>
    })
    const error = await world.settle(errorOf(all(peer.stream(topic))))
    expect(error).toMatchObject({ code: REMOTE, message: expect.stringContaining('which was not sent') })
  })
})

it('refuses bytes as the source of a stream of values', async () => {
  const { peer } = await pair()
  expect(() => peer.stream(message('values'), Buffer.from('ab'))).toThrow('pass one value as [value]')
})

it('closes a Readable that a handler returns after its stream was canceled', async () => {
  const { world, service, peer } = await pair()
  const file = Readable.from(['a', 'b'])
  service.handleStream(
    'file',
    (_, { signal }) =>
      new Promise<Readable>((resolve) => signal.addEventListener('abort', () => resolve(file))),
  )
  expect(await world.settle(codeOf(all(peer.stream('file', undefined, { timeoutMs: 500 }))))).toBe(TIMEOUT)
  await world.until(() => file.destroyed)
})

it('refuses a generator function as a handler', async () => {
  await using test = await testCluster(1)
  const [node] = test.nodes
  const handle = async function* () {} as never
  for (const register of [
    () => node.handle('plain', handle),
    () => node.handle(work, handle),
    () => node.topic('news').subscribe(handle),
    () => on(work, handle),
    () => node.singleton('one', { handle }),
    () => node.sharded('many', { shards: 1, state: {}, handle }),
  ])
    expect(register).toThrow(/generator function.*handleStream/)
})

it('ends a loop over requestAll with an error only if a member with the handler is silent', async () => {
  await using test = await testCluster(3)
  const [a, b] = test.nodes
  a.handle(work, () => 'a')
  expect(await test.advanceUntil(all(a.requestAll(work, {})))).toHaveLength(1)
  b.handle(work, () => Promise.reject(new Error('no disk')))
  const answers = a.requestAll(work, {})
  expect(await test.advanceUntil(errorOf(all(answers)))).toMatchObject({
    code: REMOTE,
    silent: answers.silent,
  })
  expect((await test.advanceUntil(a.requestAll(work, {}).collect())).silent).toHaveLength(2)
})

describe('timeoutMs', () => {
  const left = message<void, number>('left', { timeoutMs: 2000 })
  const lefts = message<void, number>('lefts', { timeoutMs: 2000, stream: 'server' })
  const leftOf = ({ remainingMs }: { remainingMs(): number }) => Math.min(remainingMs(), 2 ** 32)

  it.each<[number | undefined, number, number]>([
    [undefined, 1000, 2000],
    [30_000.5, 20_000, 30_001],
    [2 ** 40, 2 ** 30, 2 ** 31],
    [Number.POSITIVE_INFINITY, 2 ** 30, 2 ** 32],
    [0, 0, 0],
  ])('of %s overrides that of the type, in every kind of call', async (timeoutMs, leastMs, mostMs) => {
    await using test = await testCluster(2)
    const [a, b] = test.nodes
    b.handle(left, (_, context) => leftOf(context))
    b.handleStream(lefts, (_, context) => [leftOf(context)])
    const things = b.sharded('things', {
      shards: 1,
      state: {},
      handle: dispatch(on(left, (_, __, context) => leftOf(context))),
    })
    await test.advanceUntil(things.entity('one').request(left, undefined, { timeoutMs: 60_000 }))
    const options = timeoutMs === undefined ? undefined : { timeoutMs }
    const router = a.router({ includeSelf: false })
    for (const call of [
      async () => a.request(b.self, left, undefined, options),
      async () => a.peer(b.self).request(left, undefined, options),
      async () => router.request(left, undefined, options),
      async () => things.entity('one').request(left, undefined, options),
      async () => (await a.requestAll(left, undefined, options).collect()).answers[0]?.value,
      async () => (await all(a.stream(b.self, lefts, undefined, options)))[0],
      async () => (await all(router.stream(lefts, undefined, options)))[0],
    ]) {
      const outcome = await test.advanceUntil(call().catch((error) => error))
      if (timeoutMs === 0) expect(outcome).toMatchObject({ code: TIMEOUT, maybeHandled: false })
      else expect(outcome, String(call)).toSatisfy((ms: number) => ms >= leastMs && ms <= mostMs)
    }
  })
})

it('repeats a request whose type is idempotent, unless the call forbids it', async () => {
  await using test = await testCluster(3)
  const read = message<void, string>('read', { idempotent: true })
  let calls = 0
  for (const node of test.nodes)
    node.handle(read, () => (++calls % 2 === 1 ? new Promise<string>(() => {}) : 'second'))
  const router = test.nodes[0].router()
  const ask = (idempotent?: boolean) =>
    test.advanceUntil(codeOf(router.request(read, undefined, { attemptTimeoutMs: 500, idempotent })))
  expect([await ask(), await ask(false)]).toEqual(['resolved', TIMEOUT])
})

it('gives each one-way message its own signal', async () => {
  await using test = await testCluster(2)
  const [a, b] = test.nodes
  const contexts: MessageContext[] = []
  b.handle('job', (_, context) => void contexts.push(context))
  const session = await test.advanceUntil(Promise.resolve(a.session(b.self)))
  for (let job = 0; job < 10; job++) {
    a.send(b.self, 'job', '')
    session.send('job', '')
  }
  await test.advanceUntil(() => contexts.length === 20)
  expect(new Set([...contexts, ...contexts].map(({ signal }) => signal)).size).toBe(20)
})
