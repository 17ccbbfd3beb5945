/** The handlers of one sender's calls start in order, however long an asynchronous schema takes for each. */
import { expect, it } from 'vitest'
import { sleep } from '../../../src/base/time/delays.js'
import { message } from '../../../src/node/index.js'
import { World } from '../instances/world.js'

async function setUp() {
  const world = new World()
  const [service, caller] = [await world.instance('service'), await world.start()]
  /** Takes `ms` to validate it, and refuses an odd value. */
  const validate = (value: unknown) => {
    const ms = value as number
    const result = ms % 2 === 0 ? { value: ms } : { issues: [{ message: 'odd' }] }
    return ms === 0 ? result : sleep(world.time, ms).then(() => result)
  }
  const type = message<number, number>('timed', { input: { '~standard': { version: 1, validate } } })
  const started: number[] = []
  service.handle(type, (ms) => started.push(ms))
  return { world, caller, type, started }
}

it('messages and requests start in order, also behind an invalid one', async () => {
  const { world, caller, type, started } = await setUp()
  for (const ms of [40, 0, 31, 20]) caller.send('service:7355', type, ms)
  await world.settle(caller.request('service:7355', type, 2))
  expect(started).toEqual([40, 0, 20, 2])
})

it('another sender does not wait', async () => {
  const { world, caller, type, started } = await setUp()
  caller.send('service:7355', type, 1000)
  await world.run(100)
  await world.settle((await world.start()).request('service:7355', type, 2))
  expect(started).toEqual([2])
})

it('a request that has timed out keeps no later one waiting', async () => {
  const { world, caller, type, started } = await setUp()
  const late = caller.request('service:7355', type, 600_000, { timeoutMs: 100 }).catch(() => 'failed')
  await world.settle(caller.request('service:7355', type, 2))
  expect([await late, started]).toEqual(['failed', [2]])
})
