/** Locks and elections follow the deadline and the cancellation of their `parent`. */
import { describe, expect, it } from 'vitest'
import { type Cluster, dispatch, type HandlerContext, message, on } from '../../../src/node/index.js'
import { codeOf } from '../../support/errors.js'
import { testCluster } from '../../support/test-cluster.js'

const pay = message<void, void>('pay')
const aborted = (signal: AbortSignal) =>
  new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))

type Work = (node: Cluster, parent: Pick<HandlerContext, 'signal' | 'remainingMs'>) => Promise<unknown>

describe.each(['a handler', 'an entity'])('the parent is the context of %s', (kind) => {
  describe.each(['ERR_SKEIN_TIMEOUT', 'ERR_SKEIN_ABORTED'])('whose caller ends with %s', (code) => {
    /** Runs `work` for a caller that ends after 2 s. */
    async function start(work: Work, before = async (_other: Cluster): Promise<unknown> => undefined) {
      const test = await testCluster(2)
      const [a, b] = test.nodes
      await test.advanceUntil(before(b))
      let outcome: string | undefined
      const handler: (parent: Parameters<Work>[1]) => Promise<void> = async (parent) => {
        outcome = await codeOf(work(a, parent))
      }
      a.handle(pay, (_, context) => handler(context))
      const accounts = a.sharded('accounts', {
        shards: 1,
        state: {},
        handle: dispatch(on(pay, (_, _state, context) => handler(context))),
      })
      await test.advance(5000)
      const controller = new AbortController()
      const options = code === 'ERR_SKEIN_TIMEOUT' ? { timeoutMs: 2000 } : { signal: controller.signal }
      const call =
        kind === 'a handler'
          ? b.request(a.self, pay, undefined, options)
          : accounts.entity('one').request(pay, undefined, options)
      call.catch(() => {})
      await test.advance(1500)
      expect(outcome).toBeUndefined()
      controller.abort()
      await test.advance(1500)
      return Object.assign(test, { other: b, outcome: () => outcome })
    }
    // The caller cancels at its timeout, which can precede the rounded deadline.
    const expectedCode = expect.stringMatching(`${code}|ERR_SKEIN_ABORTED`)

    it('ends the wait for a lock, and the task never runs', async () => {
      let runs = 0
      let release = async () => {}
      await using test = await start(
        (node, parent) => node.withLock('x', () => runs++, { parent }),
        async (other) => ({ release } = await other.lock('x')),
      )
      expect(test.outcome()).toEqual(expectedCode)
      await test.advanceUntil(release())
      await test.advance(1000)
      expect(runs).toBe(0)
    })

    it('aborts the signal of a task, which keeps the lock until it ends', async () => {
      let finish = () => {}
      const stopped = new Promise<void>((resolve) => (finish = resolve))
      await using test = await start((node, parent) =>
        node.withLock('x', ({ signal }) => aborted(signal).finally(() => stopped), { parent }),
      )
      expect(await test.advanceUntil(test.other.tryLock('x'))).toBeUndefined()
      finish()
      await test.advanceUntil(test.other.lock('x'))
      expect(test.outcome()).toEqual(expectedCode)
    })

    it('ends a tenure, and the next leader starts after its iteration', async () => {
      let finish = () => {}
      const stopped = new Promise<void>((resolve) => (finish = resolve))
      await using test = await start(async (node, parent) => {
        for await (const { signal } of node.election('e', { parent }))
          await aborted(signal).catch(() => stopped)
      })
      const next = test.other.election('e')
      await test.advance(1000)
      expect(next.isLeader).toBe(false)
      finish()
      await test.advanceUntil(() => next.isLeader)
      expect(test.outcome()).toEqual(expectedCode)
    })

    it('ends the wait of a candidate', async () => {
      await using test = await start(
        (node, parent) => node.election('e', { parent })[Symbol.asyncIterator]().next(),
        (other) => other.election('e')[Symbol.asyncIterator]().next(),
      )
      expect(test.outcome()).toEqual(expectedCode)
    })
  })
})

it("a parent's deadline replaces the default timeout, and needs no signal", async () => {
  await using test = await testCluster(1)
  const [node] = test.nodes
  const parentWith = (ms: number) => ({ signal: new AbortController().signal, remainingMs: () => ms })
  const held = await test.advanceUntil(node.lock('x', { parent: parentWith(5000) }))
  const waiting = codeOf(node.lock('x', { parent: parentWith(100_000) }))
  await test.advance(90_000)
  expect(held.signal.reason).toMatchObject({ code: 'ERR_SKEIN_TIMEOUT' })
  await test.advanceUntil(held.release())
  expect(await test.advanceUntil(waiting)).toBe('resolved')
  expect(await codeOf(node.tryLock('y', { parent: parentWith(0) }))).toBe('ERR_SKEIN_TIMEOUT')
  expect(() => node.election('e', { parent: parentWith(0) })).toThrow('the deadline of its parent has passed')
})

it("a lock takes each result of a handler's remainingMs() as its timeoutMs", async () => {
  await using test = await testCluster(2)
  const [a, b] = test.nodes
  const held = await test.advanceUntil(b.lock('x'))
  const outcomes: Record<string, string> = {}
  const wait = message<string, void>('wait')
  a.handle(wait, async (name, context) => {
    if (name === 'expired') await test.sleep(3000)
    const task = () => {}
    outcomes[name] = await codeOf(a.withLock('x', task, { timeoutMs: context.remainingMs() }))
  })
  for (const name of ['finite', 'expired']) b.request(a.self, wait, name, { timeoutMs: 2000 }).catch(() => {})
  b.send(a.self, wait, 'infinite')
  await test.advance(1000)
  expect(outcomes).toEqual({})
  await test.advance(3000)
  expect(outcomes).toEqual({ finite: 'ERR_SKEIN_TIMEOUT', expired: 'ERR_SKEIN_TIMEOUT' })
  await test.advance(90_000)
  await test.advanceUntil(held.release())
  await test.advanceUntil(() => 'infinite' in outcomes)
  expect(outcomes['infinite']).toBe('resolved')
})
