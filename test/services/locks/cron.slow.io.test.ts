/** The coordinator under the real `node-cron`: in one process, and as the example in several. */
import cron from 'node-cron'
import { expect, it, onTestFinished, vi } from 'vitest'
import { manual } from '../../../src/node/index.js'
import { cronCoordinator } from '../../../src/services/locks/index.js'
import { type Service, servicesOf, sourceOf } from '../../e2e/examples/services.js'
import { testCluster } from '../../support/test-cluster.js'

it('executes each scheduled run on one node, with a fencing token', async () => {
  await using test = await testCluster(3)
  const runs: { key: string; fence: number | undefined }[] = []
  const skipped: unknown[] = []
  for (const node of test.nodes) {
    const runCoordinator = cronCoordinator(node)
    const run = ({ date }: { date: Date }) => {
      const key = `tick:${date.toISOString()}`
      runs.push({ key, fence: runCoordinator.lockOf(key)?.fence })
    }
    const task = cron.schedule('* * * * * *', run, { name: 'tick', distributed: true, runCoordinator })
    task.on('execution:skipped', ({ reason }) => void skipped.push(reason))
    onTestFinished(async () => void (await task.destroy()))
  }
  await expect.poll(() => runs.length >= 2 && skipped.length >= 2).toBe(true)
  for (const task of cron.getTasks().values()) await task.stop()
  await test.advance(100)
  expect(new Set(runs.map(({ key }) => key)).size).toBe(runs.length)
  expect(runs[1]!.fence).toBeGreaterThan(runs[0]!.fence!)
  expect(new Set(skipped)).toEqual(new Set(['not-elected']))
})

it('refuses a run to a late node, and eventually releases the lock', async () => {
  await using test = await testCluster(2)
  const [a, b] = [cronCoordinator(test.nodes[0]), cronCoordinator(test.nodes[1])]
  await test.advanceUntil(test.nodes[0].lock('first'))
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  expect(await test.advanceUntil(a.shouldRun('job:1', 1000))).toBe(true)
  a.onComplete('job:1')
  expect(a.lockOf('job:1')).toBeUndefined()
  await vi.advanceTimersByTimeAsync(5500)
  expect(await test.advanceUntil(b.shouldRun('job:1', 1000))).toBe(false)
  await vi.advanceTimersByTimeAsync(1000)
  await test.advance(10)
  expect(await test.advanceUntil(test.nodes[1].tryLock('cron:job:1'))).toBeDefined()
})

it.each([
  ['in its random delay gives up its lock', 2 ** 30, false],
  ['during its run keeps its lock', 0, true],
])('a task that is stopped %s', async (_, maxRandomDelay, isRunning) => {
  await using test = await testCluster(2)
  const node = test.nodes[1]
  const runCoordinator = cronCoordinator(node)
  let [key, hasStarted] = ['', false]
  let finish = () => {}
  const run = () => {
    hasStarted = true
    return new Promise<void>((resolve) => (finish = resolve))
  }
  await vi.dynamicImportSettled()
  const options = { name: 'job', distributed: true, noOverlap: true, maxRandomDelay, runCoordinator }
  const task = cron.schedule('* * * * * *', run, options)
  onTestFinished(async () => void (await task.destroy()))
  task.on('execution:started', ({ date }) => {
    key = `job:${date.toISOString()}`
  })
  await expect.poll(() => key !== '' && hasStarted === isRunning).toBe(true)
  await task.stop()
  expect(runCoordinator.lockOf(key) !== undefined).toBe(isRunning)
  finish()
  await node.leave()
})

it('skips the run if the lock table cannot decide', async () => {
  await using test = await testCluster(2, { downing: manual() })
  const [a, b] = test.nodes
  await test.advanceUntil(a.lock('first'))
  test.cut(a)
  await test.advance(6000)
  const failure = {
    code: 'ERR_SKEIN_TIMEOUT',
    message: expect.stringContaining('Missing voters: node-0'),
  }
  await expect(test.advanceUntil(cronCoordinator(b).shouldRun('job:1', 1000))).rejects.toMatchObject(failure)
  expect(() => cronCoordinator(undefined as never)).toThrow('joinCluster')
})

it('has a 30-line example that continues after its leader leaves', async () => {
  expect(sourceOf('locks').trimEnd().split('\n').length).toBeLessThanOrEqual(30)
  const { start } = await servicesOf('locks', 'books')
  const fenceOf = async (service: Service) => Number((await service.line(/^leading with fence (\d+)$/))[1])
  const a = await start()
  const first = await fenceOf(a)
  await a.line(/^booked/)
  const b = await start()
  await a.end()
  expect(await fenceOf(b)).toBeGreaterThan(first)
  await b.line(/^booked/)
  const times = [...a.printed, ...b.printed].flatMap((line) => /^booked (\S+)/.exec(line)?.[1] ?? [])
  expect(new Set(times).size).toBe(times.length)
})
