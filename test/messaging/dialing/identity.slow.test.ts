/** Only a transport's own dial binds a name to a process. On the in-memory network, with both control planes. */
import { describe, expect, it } from 'vitest'
import { type CreateTransportOptions, message, type Sender } from '../../../src/node/index.js'
import { errorOf } from '../../support/errors.js'
import { addressOf, ENGINES, World, work } from '../instances/world.js'

const LARGE = 'x'.repeat(200_000)
const greet = message<number, string>('greet')
const echo = message<string, string>('echo')

describe.each(ENGINES)('on the %s engine', (engine) => {
  /** `orders` has a neighbour `stock`. `caller` runs elsewhere, and has called `orders`. */
  async function setUp(options: (world: World) => CreateTransportOptions) {
    const world = new World(undefined, engine)
    const [stock, orders] = [await world.instance('stock'), await world.instance('orders')]
    const caller = await world.instance('caller', { messaging: { laneIdleMs: 5000 }, ...options(world) })
    const senders: Sender[] = []
    orders.handle(greet, async (ms, { from }) => {
      senders.push(from)
      await new Promise<void>((resolve) => world.time.schedule(ms, resolve))
      return LARGE
    })
    caller.handle(echo, (text) => text)
    const call = (ms = 0) => world.settle(caller.request('orders:7355', greet, ms))
    return { world, stock, orders, caller, senders, call }
  }

  const claims = (name: string) => () => ({ advertise: addressOf(name) })

  it.each([true, false])('a claim diverts no call and no router (known before: %s)', async (isKnown) => {
    const { world, orders, senders, call } = await setUp(claims('stock'))
    if (isKnown) await world.settle(orders.request('stock:7355', work, {}))
    expect(await call()).toBe(LARGE)
    expect(await world.settle(orders.request('stock:7355', work, {}))).toBe('stock')
    expect(await world.answers(orders.router(['stock:7355']))).toEqual(['stock'])
    expect(senders[0]!.address).toEqual(addressOf('stock'))
    expect(await world.settle(orders.request(senders[0]!, work, {}))).toBe('caller')
    expect(orders.counters()['associationsEnded']).toBe(0)
  })

  it.each(['stock', 'nowhere'])('a caller that claims %s is asked to dial', async (name) => {
    const { world, orders, senders, call } = await setUp(claims(name))
    expect(await call()).toBe(LARGE)
    await world.run(60_000)
    expect(await world.settle(orders.request(senders[0]!, echo, LARGE), 100)).toBe(LARGE)
    expect(orders.counters()).toMatchObject({ dials: 0, laneDialsFailed: 0 })
  })

  it.each(['caller', 'stock'])('a message to `from.address` precedes the response (%s)', async (name) => {
    const { world, orders, caller } = await setUp(claims(name))
    const progress = message<number>('progress')
    const seen: number[] = []
    caller.handle(progress, (step) => void seen.push(step))
    orders.handle(echo, (text, { from }) => {
      orders.send(from.address, progress, 1)
      orders.send(from, progress, 2)
      return text
    })
    expect(await world.settle(caller.request('orders:7355', echo, '').then(() => [...seen]))).toEqual([1, 2])
  })

  describe('a handler that sends to the address that its caller advertises', () => {
    async function report(name: string, respond: (text: string) => string = (text) => text) {
      const { world, orders, caller } = await setUp(claims(name))
      const progress = message<number>('progress')
      const seen: number[] = []
      caller.handle(progress, (step) => void seen.push(step))
      orders.handle(echo, (text) => {
        for (const step of [1, 2]) orders.send(`${name}:7355`, progress, step)
        return respond(text)
      })
      const call = () => caller.request('orders:7355', echo, 'done')
      return { world, orders, seen, call }
    }

    it('responds after those messages', async () => {
      const { world, seen, call } = await report('caller')
      const result = call().then((text) => [...seen, text])
      expect(await world.settle(result, 100)).toEqual([1, 2, 'done'])
    })

    it('fails after those messages', async () => {
      const { world, seen, call } = await report('caller', () => expect.unreachable())
      const result = errorOf(call()).then(() => [...seen])
      expect(await world.settle(result, 100)).toEqual([1, 2])
    })

    it.each(['stock', 'nowhere'])('responds promptly if the address leads to %s', async (name) => {
      const { world, seen, call } = await report(name)
      expect(await world.settle(call(), 100)).toBe('done')
      expect(seen).toEqual([])
    })

    it('delays only one response if the dial hangs', async () => {
      const { world, call } = await report('stock')
      world.network.partition([addressOf('orders')], [addressOf('stock')])
      expect(await world.settle(call(), 600)).toBe('done')
      await world.run(20_000)
      expect(await world.settle(call(), 100)).toBe('done')
    })

    it('loses no response to its own close', async () => {
      const { world, orders, call } = await report('caller', (text) => {
        queueMicrotask(() => void orders.close())
        return text
      })
      expect(await world.settle(call(), 100)).toBe('done')
    })
  })

  it('`from.address` leads to the successor of a caller that has gone', async () => {
    const { world, orders, senders, call } = await setUp(() => ({}))
    await call()
    world.network.crash(addressOf('caller'))
    await world.run(10)
    await world.instance('caller')
    expect(await world.settle(orders.request(senders[0]!.address, work, {}), 100)).toBe('caller')
  })

  it('a response survives a reset, although the claim leads to another process', async () => {
    const { world, call } = await setUp(claims('stock'))
    world.time.schedule(500, () => world.network.reset(addressOf('caller'), addressOf('orders')))
    expect(await call(1000)).toBe(LARGE)
  })

  it('a quarantine by the caller leaves the name that it claims alone', async () => {
    const { world, orders, caller, call } = await setUp(claims('stock'))
    const router = orders.router(['stock:7355'])
    await Promise.all([call(), world.answers(router)])
    caller.quarantine(orders.uid)
    await world.run(100)
    world.network.reset(addressOf('orders'), addressOf('stock'))
    await world.run(5000)
    expect(await world.answers(router)).toEqual(['stock'])
  })

  it('a caller that has released its link is found at its claim', async () => {
    const { world, orders, senders } = await setUp(() => ({}))
    const caller = await world.start({ listen: 'idle:7355', messaging: { laneIdleMs: 5000 } })
    await world.settle(caller.request('orders:7355', greet, 0))
    await world.until(() => orders.peers().length === 0)
    caller.handle(echo, (text) => text)
    expect(await world.settle(orders.request(senders[0]!, echo, LARGE), 100)).toBe(LARGE)
  })

  it('a call to a crashed caller fails soon, and does not reach its successor', async () => {
    const { world, orders, senders, call } = await setUp(() => ({}))
    await call()
    world.network.crash(addressOf('caller'))
    await world.run(10)
    await world.instance('caller')
    const error = await world.settle(errorOf(orders.request(senders[0]!, work, {})), 500)
    expect(error).toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE', maybeHandled: false })
    expect(await world.settle(orders.request('caller:7355', work, {}), 100)).toBe('caller')
  })

  it('a router that loses an instance leaves a direct call to its successor alone', async () => {
    const world = new World(undefined, engine)
    const [old, caller] = [await world.instance('stock'), await world.start()]
    await world.answers(caller.router(['stock:7355']))
    await world.settle(old.shutdown())
    await world.run(13)
    await world.instance('stock')
    expect(await world.settle(caller.request('stock:7355', work, {}), 200)).toBe('stock')
  })

  it('two transports that dial each other at once both get their calls through', async () => {
    const { world, stock, orders } = await setUp(() => ({}))
    const calls = [stock.request('orders:7355', work, {}), orders.request('stock:7355', work, {})]
    expect(await world.settle(Promise.all(calls), 200)).toEqual(['orders', 'stock'])
    const dials = () => stock.counters()['dials']! + orders.counters()['dials']!
    const before = dials()
    await world.run(10_000)
    expect(dials()).toBe(before)
  })

  it('the placeholder address of a caller names that caller', async () => {
    const { world, orders, senders } = await setUp(() => ({}))
    const caller = await world.start()
    caller.handle(echo, (text) => text)
    await world.settle(caller.request('orders:7355', greet, 0))
    expect(senders[0]!.address).toEqual(caller.address)
    expect(await world.settle(orders.request(caller.address, echo, LARGE), 100)).toBe(LARGE)
  })
})
