/** Messages keep their order across the names of one peer, while the first dial of a name is in progress. */
import { expect, it } from 'vitest'
import { DIAL_LIMITS } from '../../../src/messaging/dialing/limits.js'
import { message } from '../../../src/node/index.js'
import { addressOf, World } from '../instances/world.js'

const start = message<number, number>('start')
const step = message<[number, string], number>('step')
const LARGE = 'x'.repeat(200_000)

async function setUp(claim: string) {
  const world = new World()
  const [service, other] = [await world.instance('service'), await world.instance('other')]
  const caller = await world.instance('caller', { advertise: addressOf(claim) })
  const steps = { caller: [] as number[], other: [] as number[] }
  caller.handle(step, ([number]) => steps.caller.push(number))
  other.handle(step, ([number]) => steps.other.push(number))
  const from = await world.settle(
    new Promise<Parameters<typeof service.send>[0]>((resolve) => {
      service.handle(start, (number, context) => {
        resolve(context.from)
        return number
      })
      void caller.request('service:7355', start, 0)
    }),
  )
  return { world, service, caller, steps, from, name: `${claim}:7355` }
}

it.each(['', LARGE])('calls to an address and to `context.from` arrive in order (%#)', async (padding) => {
  const { world, service, steps, from, name } = await setUp('caller')
  service.send(name, step, [1, padding])
  service.send(from, step, [2, ''])
  service.send(name, step, [3, padding])
  const asked = [service.request(name, step, [4, '']), service.request(from, step, [5, ''])]
  expect(await world.settle(Promise.all(asked))).toEqual([4, 5])
  expect(steps.caller).toEqual([1, 2, 3, 4, 5])
})

it('a claim that leads to another process diverts no message', async () => {
  const { world, service, steps, from, name } = await setUp('other')
  for (const [number, to] of [name, from, name, from].entries()) service.send(to, step, [number, ''])
  await world.until(() => steps.caller.length + steps.other.length === 4)
  expect(steps).toEqual({ other: [0, 2], caller: [1, 3] })
})

it('a dial without an answer delays the other name once, for a limited time', async () => {
  const { world, service, steps, from, name } = await setUp('other')
  world.network.cut(addressOf('service'), addressOf('other'))
  for (const [number, to] of [name, from].entries()) service.send(to, step, [number, ''])
  await world.run(DIAL_LIMITS.callBackMs + 50)
  for (const [number, to] of [name, from].entries()) service.send(to, step, [number + 2, ''])
  await world.run(50)
  expect(steps.caller).toEqual([1, 3])
})

it('a close delivers the messages that wait for the dial', async () => {
  const { world, service, steps, from, name } = await setUp('caller')
  for (const [number, to] of [name, from, name].entries()) service.send(to, step, [number, ''])
  await world.settle(service.close())
  expect(steps.caller.toSorted()).toEqual([0, 1, 2])
})
