/** A client process is stopped and continued, like a serverless function between invocations. */
import { fork } from 'node:child_process'
import { on, once } from 'node:events'
import { setTimeout as elapse } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { Deferred } from '../../../src/base/time/deferred.js'
import { CLIENT_LIMITS } from '../../../src/node/client/limits.js'
import { type Cluster, joinCluster } from '../../../src/node/index.js'
import { at } from '../support.js'

async function start(nodeId: string, seed?: Cluster) {
  const node = await joinCluster({
    name: 'shop',
    nodeId,
    listen: '127.0.0.1:0',
    ...(seed && { seeds: [seed.self.address], roles: ['worker'] }),
    setup: (node) => node.handle('who', () => nodeId),
  })
  onTestFinished(() => node.close())
  return node
}

async function world() {
  const seed = await start('seed')
  const worker = await start('old', seed)
  await seed.until(({ members }) => members.every(({ status }) => status === 'up'))
  const child = fork(new URL('paused-client.mjs', import.meta.url), [at(seed.self.address)], { execArgv: [] })
  onTestFinished(() => void child.kill('SIGKILL'))
  await once(child, 'message')
  const call = async (worker: string, topic = 'who') => {
    child.send({ worker, topic })
    for await (const [reply] of on(child, 'message')) if (reply.topic === topic) return reply.outcomes
  }
  // The duration is the injected fault, and not a wait for a result.
  const pause = () => child.kill('SIGSTOP') && elapse(CLIENT_LIMITS.pauseMs + 500)
  return { seed, worker, call, pause, resume: () => child.kill('SIGCONT') }
}

const onPosix = it.skipIf(process.platform === 'win32')

onPosix('the first requests succeed although all workers were replaced during the pause', async () => {
  const { seed, worker, call, pause, resume } = await world()
  expect(await call('old')).toEqual(['old', 'old', 'seed'])
  await pause()
  await start('new', seed)
  await worker.leave()
  const answers = call('new')
  resume()
  expect(await answers).toEqual(['new', 'new', 'seed'])
})

onPosix('a request that is in flight survives the pause, and is handled once', async () => {
  const { seed, call, pause, resume } = await world()
  const [arrived, response] = [new Deferred<void>(), new Deferred<string>()]
  let calls = 0
  seed.handle('slow', () => {
    calls += 1
    arrived.resolve()
    return response.promise
  })
  const answers = call('old', 'slow')
  await arrived.promise
  await pause()
  const next = call('old')
  resume()
  expect(await next).toEqual(['old', 'old', 'seed'])
  response.resolve('late')
  expect([await answers, calls]).toEqual([['old', 'old', 'late'], 1])
})
