/** What a shutdown waits for, and what it reports as cut off. */
import { expect, it, onTestFinished } from 'vitest'
import { RunningWork } from '../../../src/messaging/flow/running-work.js'
import { type Cluster, keepMajority } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

type Job = () => Promise<void>

async function pair() {
  const test = await testCluster(2, { downing: keepMajority() })
  onTestFinished(() => test.close())
  const [a, b] = test.nodes
  const shutDown = async () => {
    const startMs = test.nowMs
    let closed: Awaited<Cluster['closed']> | undefined
    void b.shutdown().then((result) => {
      closed = result
    })
    await test.advanceUntil(() => closed, { timeoutMs: 30_000 })
    return { closed: closed!, tookMs: test.nowMs - startMs }
  }
  return { test, a, b, shutDown }
}

const handle = (node: Cluster, job: Job) => node.handle('jobs', job)
const subscribe = (node: Cluster, job: Job) => node.topic('jobs').subscribe(job, { group: 'workers' })
const iterate = async (node: Cluster, job: Job) => {
  for await (const _ of node.topic('jobs')) await job()
}
const times = (send: () => unknown) => Array.from({ length: 3 }, send)
const send = (from: Cluster, to: Cluster) => times(() => from.send(to.self, 'jobs', 'x'))
const publish = (from: Cluster) => times(() => from.topic('jobs').publish('x'))

const WAYS: [string, (node: Cluster, job: Job) => unknown, (from: Cluster, to: Cluster) => unknown][] = [
  ['a one-way handler', handle, send],
  ['a handler of its own messages', handle, (_, to) => send(to, to)],
  ['a subscriber', subscribe, publish],
  ['a subscriber of direct messages', subscribe, send],
  ['a loop over a topic', iterate, publish],
  [
    'a session handler',
    handle,
    async (from, to) => {
      const session = await from.session(to.self)
      times(() => session.send('jobs', 'x'))
    },
  ],
  [
    'a handler whose caller has given up',
    handle,
    (from, to) => times(() => from.request(to.self, 'jobs', 'x', { timeoutMs: 50 }).catch(() => {})),
  ],
  [
    'the handler of a canceled stream',
    (node, job) => node.handleStream('jobs', job),
    (from, to) =>
      times(async () => {
        const source = (async function* () {
          yield 'x'
          throw new Error('no more input')
        })()
        await from
          .stream(to.self, 'jobs', source)
          [Symbol.asyncIterator]()
          .next()
          .catch(() => {})
      }),
  ],
]

async function working(way: (typeof WAYS)[number], jobMs: number) {
  const world = await pair()
  const { test, a, b } = world
  const jobs = { finished: 0 }
  way[1](b, async () => {
    await test.sleep(jobMs)
    jobs.finished += 1
  })
  await test.advance(1000)
  way[2](a, b)
  await test.advance(200)
  return { ...world, jobs }
}

it.each(WAYS)('waits for %s', async (...way) => {
  const { shutDown, jobs } = await working(way, 3000)
  const { closed, tookMs } = await shutDown()
  expect([closed, jobs.finished]).toEqual([{ reason: 'left', detail: 'left the cluster gracefully' }, 3])
  expect(tookMs).toBeLessThan(10_000)
})

it.each(WAYS)('leaves in time, and names %s that does not end', async (...way) => {
  const { shutDown } = await working(way, 1e6)
  const { closed, tookMs } = await shutDown()
  expect(closed).toEqual({ reason: 'left', detail: expect.stringContaining('jobs'), cutOff: ['jobs'] })
  expect(tookMs).toBeLessThan(14_000)
})

it('does not wait for a pause in a steady flow of messages', async () => {
  const { test, a, b, shutDown } = await pair()
  b.topic('ticks').subscribe(() => test.sleep(300))
  let isOver = false
  const flow = async () => {
    for (; !isOver; await test.sleep(100)) a.topic('ticks').publish('x')
  }
  void flow()
  await test.advance(1000)
  const { tookMs } = await shutDown()
  isOver = true
  expect(tookMs).toBeLessThan(4000)
})

it('names a beforeExit task that does not end, but no reader that is outside a loop', async () => {
  const { test, a, b, shutDown } = await pair()
  void b.topic('jobs').messages().next()
  b.beforeExit(() => new Promise(() => {}))
  await test.advance(1000)
  publish(a)
  await test.advance(100)
  expect((await shutDown()).closed.cutOff).toEqual(['beforeExit'])
})

it('keeps counting a running handler while many other topics come and go', () => {
  const work = new RunningWork()
  const slow = work.start('slow')
  for (let i = 0; i < 1000; i++) work.start(`reply-${i}`).finish()
  const mark = work.mark()
  work.start('later')
  expect([work.isFinished(mark), work.topics()]).toEqual([false, ['slow', 'later']])
  slow.finish()
  expect(work.isFinished(mark)).toBe(true)
})
