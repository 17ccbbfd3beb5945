/** The five small services, each as several processes of the built package. */
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { message } from '../../../src/node/index.js'
import { type Service, servicesOf, sourceOf } from './services.js'

/** Other members may learn of a change slightly later than the test's own member. */
const SOON = { timeout: 30_000, interval: 50 }

async function ask(service: Service, path: string, method = 'GET') {
  const response = await fetch(`http://${await service.address()}${path}`, { method })
  return { status: response.status, body: await response.text() }
}

test.each(['orders', 'job-queue', 'cache', 'poller', 'fan-out'])('%s has at most 25 lines', (example) => {
  expect(sourceOf(example).trimEnd().split('\n').length).toBeLessThanOrEqual(25)
})

test('every member serves orders and rejects invalid ones, and no request fails during a leave', async () => {
  const { start } = await servicesOf('orders', 'orders')
  const [a, b] = [await start(), await start()]
  const order = ({ nodeId }: Service) => ({ status: 200, body: JSON.stringify({ id: 7, from: nodeId }) })
  for (const from of [a, b]) await expect.poll(() => ask(a, '/7'), SOON).toEqual(order(from))
  expect(await ask(b, '/ready')).toEqual({ status: 200, body: '' })
  expect(await ask(b, '/seven')).toEqual({ status: 400, body: 'ERR_SKEIN_INVALID_MESSAGE' })

  const asking = async () => {
    while (b.child.exitCode === null && b.child.signalCode === null)
      expect([order(a), order(b)]).toContainEqual(await ask(a, '/7'))
  }
  await Promise.all([asking(), b.end()])
  expect([await ask(a, '/7'), await ask(a, '/7')]).toEqual([order(a), order(a)])
})

test('accepted jobs survive a restart of the sender, and wait for an absent worker', async () => {
  const { start } = await servicesOf('job-queue', 'jobs')
  const [front, worker] = [{ NODE_ID: 'front' }, { NODE_ID: 'a' }]
  const [firstWorker, firstFront] = [await start(worker), await start(front)]
  firstFront.child.stdin?.write('one\n')
  await firstWorker.line(/^done one$/)
  await firstWorker.end()

  firstFront.child.stdin?.write('two\nthree\n')
  await firstFront.line(/^accepted three$/)
  firstFront.child.kill('SIGKILL')
  await once(firstFront.child, 'close')

  const nextFront = await start(front)
  const nextWorker = await start(worker)
  await nextWorker.line(/^done three$/)
  // The worker may have left before it had acknowledged the first one.
  expect(nextWorker.printed.join()).toMatch(/^(done one,)?done two,done three$/)

  // Jobs that arrive during the shutdown are refused without crashing the process.
  nextFront.child.stdin?.write('more\n'.repeat(2000))
  await nextFront.line(/^accepted more$/)
  await nextFront.end()
})

test('deleting a key invalidates only that key, in both caches', async () => {
  const { start } = await servicesOf('cache', 'cache')
  const [a, b] = [await start(), await start()]
  const [pearAtA, pearAtB, plum] = [await ask(a, '/pear'), await ask(b, '/pear'), await ask(a, '/plum')]
  expect([await ask(a, '/pear'), await ask(b, '/pear')]).toEqual([pearAtA, pearAtB])

  // The later member has known of the earlier one since it joined.
  await ask(b, '/pear', 'DELETE')
  expect(await ask(b, '/pear')).not.toEqual(pearAtB)
  await expect.poll(() => ask(a, '/pear'), SOON).not.toEqual(pearAtA)
  expect(await ask(a, '/plum')).toEqual(plum)
  await b.end()
})

test('the poller moves with a higher fencing token when its node leaves', async () => {
  const { seed, start } = await servicesOf('poller', 'feed')
  const whoPolls = message<void, { nodeId: string; fence: number }>('poller.who')
  const fenceOf = async (service: Service) => Number((await service.line(/^polling with fence (\d+)$/))[1])
  const a = await start()
  const first = await fenceOf(a)
  const b = await start()
  expect(await seed.unit('poller').request(whoPolls, undefined)).toEqual({ nodeId: a.nodeId, fence: first })
  expect(b.printed).toEqual([])

  const stopped = a.end()
  const [next] = await Promise.all([fenceOf(b), stopped])
  expect(next).toBeGreaterThan(first)
  expect(await seed.unit('poller').request(whoPolls, undefined)).toEqual({ nodeId: b.nodeId, fence: next })
})

async function clientOf(service: Service) {
  const socket = new WebSocket(`ws://${await service.address()}`)
  onTestFinished(() => socket.terminate())
  const heard: string[] = []
  socket.on('message', (data) => heard.push(`${data}`))
  await once(socket, 'open')
  return { socket, heard }
}

test('a message reaches the clients of both members, and a leaving member closes its clients', async () => {
  const { start } = await servicesOf('fan-out', 'chat')
  const [a, b] = [await start(), await start()]
  const [anna, ben] = [await clientOf(a), await clientOf(b)]
  const greet = () => {
    anna.socket.send('anybody?')
    return ben.heard
  }
  await expect.poll(greet, SOON).toContain('anybody?')

  for (const line of ['one', 'two']) anna.socket.send(line)
  for (const { heard } of [anna, ben])
    await expect.poll(() => heard.filter((line) => line !== 'anybody?'), SOON).toEqual(['one', 'two'])

  const [[code]] = await Promise.all([once(ben.socket, 'close'), b.end()])
  expect(code).toBe(1001)
})
