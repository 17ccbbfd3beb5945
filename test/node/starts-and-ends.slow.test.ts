/** Nothing is lost when a member, a client or a transport starts or ends. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { DefaultLogger } from '../../src/base/options/default-logger.js'
import { MESSAGING_LIMITS } from '../../src/messaging/limits.js'
import { connectWithEnvironment } from '../../src/node/client/connect-cluster.js'
import {
  type Cluster,
  type DeadLetter,
  keepMajority,
  type MessageTransport,
  message,
} from '../../src/node/index.js'
import { joinWithDependencies } from '../../src/node/join-cluster.js'
import type { TestCluster } from '../../src/node/subpaths/testing.js'
import { addressOf, World, work } from '../messaging/instances/world.js'
import { codeOf } from '../support/errors.js'
import { sourcesOn, testCluster } from '../support/test-cluster.js'

const note = message<number, void>('note')
const other = message<number, void>('other')

function placeOf({ network }: Pick<TestCluster, 'network'>) {
  const options = { name: 'test', listen: '10.0.9.9:1', transport: network.transport }
  return { options, host: { clock: network.clock, sources: sourcesOn(network.clock) } }
}

function lettersOf(node: Cluster | MessageTransport): DeadLetter[] {
  const letters: DeadLetter[] = []
  ;(node as MessageTransport).on('deadLetter', (letter) => letters.push(letter))
  return letters
}

function recordWarnings(): string[] {
  const warnings: string[] = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text, options) => {
    warnings.push(`${options?.code} ${text}`)
  })
  onTestFinished(() => spy.mockRestore())
  return warnings
}

describe('a job that joins, publishes and ends', () => {
  async function runJob(test: TestCluster, setup?: (node: Cluster) => void) {
    const heard: number[] = []
    test.nodes[0]!.topic(note).subscribe((id) => heard.push(id))
    await test.advance(3000)
    const { options, host } = placeOf(test)
    const seeds = [test.nodes[0]!.self.address]
    let upAtMs = 0
    const prepare = (node: Cluster) => {
      node.on('memberUp', ({ member }) => {
        if (member.uid === node.self.uid) upAtMs = test.nowMs
      })
      setup?.(node)
    }
    const job = async () => {
      await using node = await joinWithDependencies(
        { ...options, seeds, downing: keepMajority(), setup: prepare },
        undefined,
        undefined,
        host,
      )
      const waitMs = test.nowMs - upAtMs
      node.topic(note).publish(7)
      return waitMs
    }
    return { heard, waitMs: await test.advanceUntil(job(), { timeoutMs: 60_000 }) }
  }

  it.each([1, 12])('loses nothing among %i members', async (count) => {
    await using test = await testCluster(count)
    const { heard, waitMs } = await runJob(test)
    expect(heard).toEqual([7])
    expect(waitMs).toBeLessThan(1000)
  })

  it('does not wait for a frozen member', async () => {
    await using test = await testCluster<number>(3)
    const { heard, waitMs } = await runJob(test, (node) =>
      node.on('memberUp', ({ member }) => member.uid === node.self.uid && test.pause(test.nodes[1]!)),
    )
    expect(heard).toEqual([7])
    expect(waitMs).toBeLessThan(1000)
  })
})

it('a member has the subscriptions of its absence when it has rejoined', async () => {
  await using test = await testCluster(3, { rejoin: true })
  const [a, , c] = test.nodes
  test.cut(c)
  await test.advanceUntil(() => a.members.length === 2, { timeoutMs: 120_000 })
  a.topic(note).subscribe(() => {})
  const known = new Promise((resolve) => c.once('rejoined', () => resolve(c.topic(note).members().length)))
  test.heal()
  expect(await test.advanceUntil(known, { timeoutMs: 120_000 })).toBe(1)
})

describe('in the first 10 s of a node', () => {
  it.each(['handler', 'subscriber'])('messages wait in order for a %s, and requests do not', async (kind) => {
    await using test = await testCluster(2)
    const [a, b] = test.nodes
    const heard: number[] = []
    const hear = (id: number) => void heard.push(id)
    const register = (type: typeof note) =>
      kind === 'handler' ? b.handle(type, hear) : b.topic(type).subscribe(hear)
    for (const id of [1, 2, 3]) a.send(b.self, id === 2 ? other : note, id)
    await expect(test.advanceUntil(a.request(b.self, note, 0))).rejects.toMatchObject({
      code: 'ERR_SKEIN_NO_HANDLER',
    })
    await test.advance(3000)
    register(note)
    register(other)
    a.send(b.self, note, 4)
    await test.advance(100)
    expect(heard).toEqual([1, 2, 3, 4])
  })

  async function waiting(count: number) {
    const world = new World()
    const service = await world.start({ listen: addressOf('a') })
    const caller = await world.start()
    const letters = lettersOf(service)
    for (let id = 0; id < count; id++) caller.send('a:7355', note, id)
    await world.run(1000)
    return { world, service, caller, letters }
  }

  it('a later message does not overtake those that wait', async () => {
    const { world, service, caller } = await waiting(2)
    const heard: number[] = []
    service.handle(other, () => void service.handle(note, (id) => void heard.push(id)))
    caller.send('a:7355', other, 0)
    caller.send('a:7355', note, 2)
    await world.run(100)
    expect(heard).toEqual([0, 1, 2])
  })

  it('the wait is bounded in number and in time', async () => {
    const { earlyMessagesMax } = MESSAGING_LIMITS
    const { world, caller, letters } = await waiting(earlyMessagesMax + 1)
    expect(letters).toHaveLength(1)
    await world.run(9000)
    expect(letters).toHaveLength(earlyMessagesMax + 1)
    caller.send('a:7355', note, 0)
    await world.run(100)
    expect(letters).toHaveLength(earlyMessagesMax + 2)
  })

  it('a shutdown does not wait for handlers, and reports the messages', async () => {
    const { world, service, letters } = await waiting(1)
    await world.settle(service.shutdown(), 2000)
    expect(letters).toMatchObject([{ reason: 'noHandler', topic: 'note' }])
  })
})

describe('the end of an `await using` block', () => {
  it('lets the message of a transport wait for its service', async () => {
    const world = new World()
    const script = (async () => {
      await using caller = await world.start()
      caller.send('a:7355', work, { id: 7 })
    })()
    await world.run(3000)
    await world.instance('a')
    await world.settle(script)
    expect(world.handled).toMatchObject([{ id: 7 }])
  })

  it('does not wait for a request that has failed', async () => {
    const world = new World()
    const caller = await world.start()
    await world.settle(caller.request('a:7355', work, {}).catch(() => {}))
    await expect(world.settle(caller.shutdown(), 1500)).resolves.not.toHaveProperty('cutOff')
  })

  it('lets the calls of a client finish', async () => {
    await using test = await testCluster(1)
    const [a] = test.nodes
    const heard: number[] = []
    a.handle(note, (id) => void heard.push(id))
    a.handle(work, () => test.sleep(2000).then(() => 'done'))
    const { options, host } = placeOf(test)
    let answer: Promise<string> | undefined
    const script = async () => {
      await using client = await connectWithEnvironment(
        { ...options, contacts: [a.self.address] },
        { ...host.sources, clock: host.clock },
      )
      answer = client.request(a.self, work, {})
      client.send(a.self, note, 7)
    }
    await test.advanceUntil(script())
    expect([await answer, heard]).toEqual(['done', [7]])
  })
})

describe('a message that a router holds', () => {
  async function afterFirstDial() {
    const world = new World()
    const caller = await world.start()
    const letters = lettersOf(caller)
    const router = caller.router('a:7355')
    router.send(work, { id: 1 })
    const request = codeOf(router.request(work, { id: 2 }))
    router.send(work, { id: 3 })
    expect(await world.settle(request, 100)).toBe('ERR_SKEIN_UNREACHABLE')
    return { world, caller, router, letters }
  }

  it.each([500, 3000, 6000, 8500])('reaches a service that starts after %i ms', async (delayMs) => {
    const { world, caller, letters } = await afterFirstDial()
    const closed = caller.shutdown()
    await world.run(delayMs)
    await world.instance('a')
    expect(await world.settle(closed)).not.toHaveProperty('cutOff')
    expect([world.handled.map(({ id }) => id), letters]).toEqual([[1, 3], []])
  })

  it('makes no later call wait, and becomes a dead letter after 10 s', async () => {
    const { world, router, letters } = await afterFirstDial()
    expect(await codeOf(router.request(work, {}))).toBe('ERR_SKEIN_UNREACHABLE')
    expect(() => router.send(work, {})).toThrow('no instance')
    await world.run(9000)
    expect(letters).toEqual([])
    await world.run(1500)
    expect(letters).toMatchObject([{ reason: 'unreachable' }, { reason: 'unreachable' }])
  })

  it('does not wait for a service that rejects the caller', async () => {
    const world = new World()
    await world.instance('a', { name: 'other' })
    const caller = await world.start()
    caller.router('a:7355').send(work, {})
    expect(await world.settle(caller.shutdown(), 1500)).toMatchObject({ cutOff: ['work'] })
  })

  it.each(['member', 'client'])('delays the disposal of a %s until a member has the role', async (kind) => {
    const heard: number[] = []
    await using test = await testCluster(2, {
      setup: (node) => void node.handle(note, (id) => void heard.push(id)),
    })
    const { options, host } = placeOf(test)
    const connect = () =>
      connectWithEnvironment(
        { ...options, contacts: [test.nodes[0].self.address] },
        { ...host.sources, clock: host.clock },
      )
    const sender = kind === 'member' ? test.nodes[1] : await test.advanceUntil(connect())
    sender.router('late', { waitForReady: true }).send(note, 7)
    const disposed = Promise.resolve(sender[Symbol.asyncDispose]())
    await test.advance(3000)
    await test.add({ roles: ['late'] })
    await test.advanceUntil(disposed)
    expect(heard).toEqual([7])
  })
})

describe('without a logger', () => {
  it.each([
    ['close', 'SKEIN_DEAD_LETTER'],
    ['shutdown', 'SKEIN_UNDELIVERED'],
    ['no call', 'SKEIN_DEAD_LETTER'],
  ] as const)('the loss of a message shows after %s', async (end, code) => {
    const world = new World()
    const warnings = recordWarnings()
    const caller = await world.start({ logger: undefined })
    caller.send('a:7355', note, 7)
    if (end !== 'no call') void caller[end]()
    await world.run(15_000)
    expect(warnings).toEqual([expect.stringMatching(new RegExp(`^${code} .*note`))])
  })

  it('a member shows the messages to sessions and units that its close abandons', async () => {
    await using test = await testCluster(1, { logger: new DefaultLogger() })
    const warnings = recordWarnings()
    const session = await test.nodes[0].session('absent')
    session.send(note, 7)
    test.nodes[0].unit('nobody').send(note, 8)
    await test.advanceUntil(test.nodes[0].close())
    expect(warnings).toEqual([
      expect.stringMatching(/^SKEIN_UNDELIVERED .*absent/),
      expect.stringMatching(/^SKEIN_UNDELIVERED .*nobody/),
    ])
  })

  it('a listener replaces the warning', async () => {
    const world = new World()
    const warnings = recordWarnings()
    const caller = await world.start({ logger: undefined })
    const letters = lettersOf(caller)
    caller.send('a:7355', note, 7)
    await world.settle(caller.close())
    expect([letters.length, warnings]).toEqual([1, []])
  })
})
