/** `withLock`, typed streams, routers without a role, typed topics and `members`, in virtual time. */
import { afterAll, beforeAll, describe, expect, expectTypeOf, it } from 'vitest'
import { z } from 'zod'
import {
  type Cluster,
  type ClusterClient,
  dispatch,
  message,
  on,
  type TypedStream,
  text,
} from '../../src/node/index.js'
import type { TestCluster } from '../../src/node/subpaths/testing.js'
import { testCluster } from '../support/test-cluster.js'

const who = message<void, string>('who')
const count = message('count', { input: z.number().max(9), output: z.number().max(5) })

let test: TestCluster<3>
let a: Cluster
let b: Cluster

async function all<T>(values: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const value of values) found.push(value)
  return found
}
const read = <T>(values: AsyncIterable<T>) => test.advanceUntil(all(values))

beforeAll(async () => {
  test = await testCluster({
    nodes: 3,
    each: (index) => ({ roles: index === 2 ? ['worker'] : [] }),
    setup(node) {
      node.handle(who, () => node.self.nodeId)
      node.handleStream(who, async function* () {
        yield node.self.nodeId
      })
      node.handleStream(count, async function* (limits) {
        for await (const limit of limits) for (let i = 1; i <= limit; i++) yield i
      })
    },
  })
  ;[a, b] = test.nodes
})
afterAll(() => test.close())

it('members lists the members of the state', () => {
  expect(a.members.map(({ nodeId }) => nodeId)).toEqual(['node-0', 'node-1', 'node-2'])
})

it('testCluster names the option for the number of nodes', async () => {
  // @ts-expect-error
  await expect(testCluster({ size: 3 })).rejects.toThrow('option nodes is undefined')
})

it('a singleton needs no run, and its handle reaches it', async () => {
  const one = a.singleton('one', { handle: dispatch(on(who, (_, { name }) => name)) })
  expect(await test.advanceUntil(one.request(who))).toBe('one')
})

describe('withLock', () => {
  it('runs one task at a time, and resolves with its result', async () => {
    const steps: string[] = []
    const work = (node: Cluster) =>
      node.withLock('one', async ({ fence }) => {
        steps.push('in')
        await test.sleep(100)
        steps.push('out')
        return fence
      })
    const fences = await test.advanceUntil(Promise.all([work(a), work(b)]))
    expect(steps).toEqual(['in', 'out', 'in', 'out'])
    expect(fences[0]).not.toBe(fences[1])
  })

  it('releases the lock if the task throws', async () => {
    const failing = a.withLock('two', () => Promise.reject(new Error('no stock')))
    await expect(test.advanceUntil(failing)).rejects.toThrow('no stock')
    expect(await test.advanceUntil(b.tryLock('two'))).toBeDefined()
  })

  it('does not run the task if the wait times out', async () => {
    await test.advanceUntil(a.lock('three'))
    const late = b.withLock('three', () => expect.unreachable(), { timeoutMs: 100 })
    await expect(test.advanceUntil(late)).rejects.toMatchObject({ code: 'ERR_SKEIN_TIMEOUT' })
  })
})

describe('a router', () => {
  it('without a role reaches all members, including its own node', async () => {
    const router = a.router({ strategy: 'roundRobin' })
    const answers = await test.advanceUntil(Promise.all([1, 2, 3].map(() => router.request(who))))
    expect(answers.sort()).toEqual(['node-0', 'node-1', 'node-2'])
    expect(a.router().members()).toEqual(a.members)
    expect(a.router({ includeSelf: false }).members()).toHaveLength(2)
  })

  it('takes its role as an option too, but not an empty one', async () => {
    expect(await read(a.router({ role: 'worker' }).stream(who))).toEqual(['node-2'])
    expect(() => a.router('')).toThrow('option role')
    expect(() => a.router('absent').stream(who)).toThrow('no member has it')
  })

  it('opens a stream on the member of its key', async () => {
    const router = a.router({ strategy: 'rendezvous' })
    for (const key of 'abcd')
      expect(await read(router.stream(who, [], { key }))).toEqual([
        await test.advanceUntil(router.request(who, undefined, { key })),
      ])
  })

  it('opens streams of bytes', async () => {
    using _ = test.nodes[2].handleStream('raw', async function* () {
      yield 'bytes'
    })
    expect((await read(a.router('worker').stream('raw'))).map((bytes) => text(bytes))).toEqual(['bytes'])
  })
})

describe('a typed stream', () => {
  it('carries values from an array or a generator', async () => {
    async function* limits() {
      yield* [1, 2]
    }
    expect(await read(a.stream(b.self, count, [2, 3]))).toEqual([1, 2, 1, 2, 3])
    expect(await read(a.peer(b.self).stream(count, limits()))).toEqual([1, 1, 2])
  })

  it('is validated at both ends', async () => {
    const code = 'ERR_SKEIN_INVALID_MESSAGE'
    await expect(read(a.stream(b.self, count, [10]))).rejects.toMatchObject({ cause: { code } })
    await expect(read(a.stream(b.self, count, [6]))).rejects.toMatchObject({ cause: { code } })
  })

  it('stops its handler when the reader leaves the loop', async () => {
    const ticks = message<void, number>('ticks')
    let hasEnded = false
    b.handleStream(ticks, async function* () {
      try {
        for (let i = 0; ; i++) yield await test.sleep(10).then(() => i)
      } finally {
        hasEnded = true
      }
    })
    const readOne = async () => {
      for await (const _ of a.stream(b.self, ticks)) break
    }
    await test.advanceUntil(readOne())
    await test.advanceUntil(() => hasEnded)
  })

  it('says how to send a single value', () => {
    // @ts-expect-error
    expect(() => a.stream(b.self, count, 3)).toThrow('[value]')
  })
})

it('a message type describes topics of any name', async () => {
  const heard: unknown[] = []
  b.topic('count').subscribe((bytes) => void heard.push(text(bytes)))
  b.topic('room:1', count).subscribe((value) => void heard.push(value))
  await test.advance(1000)
  a.topic(count).publish(1)
  a.topic('room:1', count).publish(2)
  await test.advance(100)
  expect(heard).toEqual(['1', 2])
})

it('infers the types of values', () => expectTypeOf(inferredTypes).toBeFunction())

/** Type-checked, but never called. */
function inferredTypes(client: ClusterClient): void {
  expectTypeOf(a.withLock('name', async () => 1)).toEqualTypeOf<Promise<number>>()
  expectTypeOf(client.router().stream(count, [1])).toEqualTypeOf<TypedStream<number>>()
  expectTypeOf(client.stream('a', count, [1])).toEqualTypeOf<TypedStream<number>>()
  expectTypeOf(client.request('a', who)).toEqualTypeOf<Promise<string>>()
  // @ts-expect-error
  a.topic('room:1', count).publish('one')
  // @ts-expect-error a string is not a list of values
  a.stream('b', message<string, string>('words'), 'word')
}
