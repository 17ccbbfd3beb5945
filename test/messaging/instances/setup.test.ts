/** No call reaches a transport's handlers before its `setup` has finished. */
import { expect, it } from 'vitest'
import { sleep } from '../../../src/base/time/delays.js'
import type { MessageTransport } from '../../../src/node/index.js'
import { addressOf, namesOf, World, work } from './world.js'

it('holds direct calls until the handlers and the interceptors are in place', async () => {
  const world = new World()
  const seen: string[] = []
  const setup = async (instance: MessageTransport) => {
    instance.handle(work, ({ id }) => `${seen.push(`handled ${id}`)}`)
    await sleep(world.time, 2000)
    instance.handleStream(work, async function* () {
      yield 'streamed'
    })
    instance.use((call, next) => {
      seen.push(`checked ${call.kind}`)
      return next()
    })
  }
  const started = world.start({ listen: addressOf('a'), setup })
  const caller = await world.start()
  caller.send('a:7355', work, { id: 1 })
  const response = caller.request('a:7355', work, { id: 2 })
  const first = caller.stream('a:7355', work)[Symbol.asyncIterator]().next()
  await world.run(1900)
  expect(seen).toEqual([])
  await world.settle(Promise.all([started, response]))
  expect((await world.settle(first)).value).toBe('streamed')
  expect(seen.filter((step) => step !== 'checked stream')).toEqual([
    expect.stringContaining('checked'),
    'handled 1',
    'checked request',
    'handled 2',
  ])
  expect(world.warnings).toEqual([])
})

it('keeps routers on the other instances during a slow setup', async () => {
  const world = new World()
  const { router, directory } = await world.service('a')
  const started = world.instance('b', { setup: () => sleep(world.time, 5000) })
  directory.hosts.push('b')
  directory.changed()
  await world.run(3000)
  const beforeMs = world.time.nowMs()
  expect(await world.answers(router)).toEqual(['a'])
  expect(world.time.nowMs() - beforeMs).toBeLessThan(100)
  await world.settle(started)
  await world.until(() => namesOf(router).length === 2, 100)
  expect(await world.answers(router)).toEqual(['a', 'b'])
})

it('can call another service', async () => {
  const world = new World()
  await world.instance('a')
  let answer: string | undefined
  const setup = async (instance: MessageTransport) => {
    answer = await instance.router('a:7355').request(work, {})
  }
  await world.settle(world.start({ listen: addressOf('b'), setup }))
  expect(answer).toBe('a')
})

it('refuses the waiting calls as not handled and frees the port if setup throws', async () => {
  const world = new World()
  const error = new Error('no database')
  const setup = async (instance: MessageTransport) => {
    instance.handle(work, () => 'too early')
    await sleep(world.time, 1000)
    throw error
  }
  const started = world.start({ listen: addressOf('a'), setup }).catch((thrown: unknown) => thrown)
  const caller = await world.start()
  const response = caller.request('a:7355', work, {}).catch((thrown: unknown) => thrown)
  expect(await world.settle(started)).toBe(error)
  expect(await world.settle(response)).toMatchObject({ code: 'ERR_SKEIN_NO_HANDLER', maybeHandled: false })
  await world.instance('a')
})

it('refuses a second handler for a topic, and a setup that is no function', async () => {
  const world = new World()
  const setup = (instance: MessageTransport) => [1, 2].map(() => instance.handle(work, () => ''))
  await expect(world.settle(world.start({ setup }))).rejects.toThrow('already has a handler')
  await expect(world.start({ setup: true as never })).rejects.toThrow('option setup is true')
})
