/** The bootstrap and periodic discovery, against real HTTP servers and a virtual clock. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { type Address, formatAddress } from '../../../src/base/address.js'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import { Bootstrap } from '../../../src/discovery/bootstrap/bootstrap.js'
import { type ContactAnswer, contactJson } from '../../../src/discovery/bootstrap/contact.js'
import { ContactClient } from '../../../src/discovery/bootstrap/contact-client.js'
import { type BootstrapOptions, resolveBootstrapOptions } from '../../../src/discovery/bootstrap/options.js'
import { PeriodicDiscovery } from '../../../src/discovery/bootstrap/periodic-discovery.js'
import type { Discovery } from '../../../src/discovery/discovery.js'
import { aMember, aState, uidOf } from '../../support/members.js'
import { waitFor } from '../../support/wait.js'
import { addressOf, answerOf, nodeOf } from './answers.js'

const host = '127.0.0.1'

/** Gives these answers in turn. */
async function serve(...answers: ContactAnswer[]) {
  const askers: (string | null)[] = []
  const open = new Set<Socket>()
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    const answer = answers[askers.length % answers.length]
    askers.push(new URLSearchParams(request.url?.split('?')[1]).get('from'))
    response.end(JSON.stringify(answer && contactJson(answer)))
  })
  server.on('connection', (socket) => open.add(socket.once('close', () => open.delete(socket))))
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const contactPoint = { host, port: (server.address() as AddressInfo).port }
  const unwatch = vi.fn()
  const discovery = {
    name: 'here',
    lookup: vi.fn<Discovery['lookup']>(async () => [{ host }]),
    watch: vi.fn((_: () => void) => unwatch),
  }
  return {
    server,
    askers,
    open,
    contactPoint,
    discovery,
    unwatch,
    clock: new VirtualClock(),
    self: nodeOf(1),
    random: () => 0,
  }
}

describe('a bootstrap', () => {
  async function rig(options: Partial<BootstrapOptions> = {}, answer = answerOf(2)) {
    const parts = {
      ...(await serve(answer)),
      cluster: 'w',
      discovered: vi.fn(),
      waits: vi.fn(),
      decided: vi.fn(),
      gaveUp: vi.fn(),
    }
    const bootstrap = new Bootstrap(
      resolveBootstrapOptions({
        discovery: parts.discovery,
        requiredContactPoints: 3,
        probeTimeoutMs: 60_000,
        ...options,
      }),
      parts,
    )
    onTestFinished(() => bootstrap.stop())
    const start = () => {
      bootstrap.start()
      return waitFor(() => parts.waits.mock.calls.length > 0)
    }
    return { ...parts, bootstrap, start }
  }

  it('probes at its own port by default, and ends at the first decision', async () => {
    const { bootstrap, start, contactPoint, askers, decided, unwatch } = await rig()
    const address = `${host}:${contactPoint.port}`
    await start()
    expect(bootstrap.explain()).toMatchObject({
      waitsFor: 'contactPoints',
      discovery: 'here',
      contactPoints: [{ address, nodeId: 'n2', fault: null }],
    })
    expect([1, 2].map((n) => bootstrap.join([addressOf(n)]))).toEqual([true, false])
    await waitFor(() => unwatch.mock.calls.length > 0)
    expect(askers).toEqual([`${uidOf(1)}@${address}`])
    expect([decided.mock.calls, bootstrap.explain().waitsFor]).toEqual([
      [['found', [addressOf(1)]]],
      'nothing',
    ])
  })

  it('reacts to discovery changes and incoming probes, and disconnects from unlisted nodes', async () => {
    const { bootstrap, start, discovery, open, clock } = await rig()
    await start()
    bootstrap.asked(`${uidOf(2)}!@elsewhere`)
    expect(clock.nextEventMs()).toBe(100)
    discovery.lookup.mockResolvedValue([])
    discovery.watch.mock.calls[0]![0]()
    await waitFor(() => open.size === 0)
  })

  it('releases timers and sockets when stopped', async () => {
    const { bootstrap, start, discovery, open, clock, unwatch, decided } = await rig()
    await start()
    bootstrap.stop()
    bootstrap.stop()
    bootstrap.join([addressOf(2)])
    expect([
      clock.nextEventMs(),
      unwatch.mock.calls.length,
      decided.mock.calls,
      discovery.lookup.mock.lastCall?.[0].aborted,
    ]).toEqual([undefined, 1, [], true])
    await waitFor(() => open.size === 0)
  })

  it('can be stopped from its waits callback', async () => {
    const { bootstrap, start, waits, clock } = await rig()
    waits.mockImplementation(() => bootstrap.stop())
    await start()
    expect(clock.nextEventMs()).toBeUndefined()
  })

  it.each([
    [12_288, 'contactPoints'],
    [12_289, 'discovery'],
  ])('with %i results waits for %s, and times out', async (count, what) => {
    const { start, discovery, waits, clock, gaveUp } = await rig({ timeoutMs: 50 })
    discovery.lookup.mockResolvedValue(Array(count).fill({ host }))
    await start()
    clock.runFor(50)
    expect([waits.mock.calls, gaveUp.mock.calls]).toMatchObject([
      [[{ for: what }]],
      [[{ code: 'ERR_SKEIN_BOOTSTRAP_TIMEOUT', retryable: true }]],
    ])
  })

  it('times out a lookup that ignores its signal', async () => {
    const { start, discovery, waits } = await rig()
    const expire = lookupLimit()
    discovery.lookup.mockReturnValue(new Promise(() => {}))
    const started = start()
    expire()
    await started
    expect(waits).toHaveBeenCalledWith({ for: 'discovery', fault: 'the lookup took too long' })
  })
})

/** Returns a function that triggers the lookup timeout. */
function lookupLimit(): () => void {
  const limit = new AbortController()
  const timeout = vi.spyOn(AbortSignal, 'timeout').mockReturnValue(limit.signal)
  onTestFinished(() => timeout.mockRestore())
  return () => {
    expect(timeout).toHaveBeenCalledWith(5000)
    limit.abort()
  }
}

describe('periodic discovery', () => {
  const members = [1, 2].map((n) => aMember(n, nodeOf(n)))
  const strange = answerOf(3, { members: [addressOf(3)] })

  async function rig(answer = strange, leader = members[0], known = members) {
    const parts = {
      ...(await serve(answer)),
      found: vi.fn(),
      missing: vi.fn((): Address[] => []),
      undiscovered: vi.fn(),
      lookupIntervalMs: 1000,
      probeTimeoutMs: 60_000,
    }
    const periodic = new PeriodicDiscovery({
      ...parts,
      state: () => aState(known, { cluster: 'w', leader }),
    })
    onTestFinished(() => periodic.stop())
    periodic.start()
    const look = () => {
      parts.clock.runFor(8000)
      return waitFor(() => parts.clock.nextEventMs() === 8800)
    }
    return { ...parts, periodic, look }
  }

  it.each([
    [{}, 1],
    [{ cluster: 'other' }, 0],
    [{ uid: uidOf(2) }, 0],
    [{ members: [3, 2].map(addressOf) }, 0],
    [{ members: [] }, 0],
  ])('a response with %j reveals %i other clusters', async (change, count) => {
    const { look, found, askers, open } = await rig({ ...strange, ...change })
    await look()
    await waitFor(() => askers.length > 0 && open.size === 0)
    expect([found.mock.calls.length, askers]).toEqual([count, [expect.stringContaining('!@')]])
  })

  it('a joiner repeats discovery while it waits for admission', async () => {
    const { clock, found } = await rig(strange, members[1], [])
    for (const count of [1, 2]) {
      clock.runFor(8000)
      await waitFor(() => found.mock.calls.length === count)
    }
    expect(found).toHaveBeenLastCalledWith([addressOf(3)], [{ uid: uidOf(3), address: addressOf(3) }])
  })

  it.each([
    [undefined, [3]],
    [[3, 4].map(uidOf), [3, 4]],
  ])('a response with the uids %j vouches for the nodes %j', async (memberUids, vouched) => {
    const addresses = [3, 4].map(addressOf)
    const { look, found } = await rig({ ...strange, members: addresses, memberUids })
    await look()
    await waitFor(() => found.mock.calls.length > 0)
    expect(found).toHaveBeenCalledWith(
      addresses,
      vouched.map((n) => ({ uid: uidOf(n), address: addressOf(n) })),
    )
  })

  it.each([
    ['its contact point answers as another node', 3, 'answers', true],
    ['its contact point answers as that node', 9, 'answers', false],
    ['a contact point that may be its own is silent', 3, 'silent', false],
    ['the lookup fails', 3, 'fails', false],
  ])('reports whether a missing voter is undiscovered if %s', async (_, number, how, isUndiscovered) => {
    const { missing, undiscovered, clock, server, discovery } = await rig(answerOf(number))
    missing.mockReturnValue([addressOf(9)])
    if (how === 'silent') server.on('connection', (socket) => socket.destroy())
    if (how === 'fails') discovery.lookup.mockRejectedValue(new Error('no name server'))
    clock.runFor(800)
    await waitFor(() => undiscovered.mock.calls.length > 0)
    expect(undiscovered.mock.calls).toEqual([[isUndiscovered ? [addressOf(9)] : []]])
  })

  it.each([
    ['a member', { uid: uidOf(2) }, 1],
    ['no member', {}, 2],
  ])('searches at the next lookup too, unless discovery lists a member: %s', async (_, change, lookups) => {
    const { clock, discovery, askers, open } = await rig({ ...strange, ...change })
    for (const round of [1, 2]) {
      clock.runFor(800)
      await waitFor(() => clock.nextEventMs() === 800 * (round + 1) && askers.length > 0 && open.size === 0)
    }
    expect(discovery.lookup).toHaveBeenCalledTimes(lookups)
  })

  it('does not search unless it leads, and cancels its timer when stopped', async () => {
    const { look, periodic, discovery, clock } = await rig(strange, members[1])
    await look()
    periodic.stop()
    expect([discovery.lookup.mock.calls, clock.nextEventMs()]).toEqual([[], undefined])
  })

  it('probes 16 contact points per round, and reports five distinct members', async () => {
    const { look, discovery, found } = await rig()
    const others = await Promise.all(
      Array.from({ length: 17 }, (_, n) =>
        n === 0 ? serve() : serve(answerOf(3, { members: [3, 10 + n].map(addressOf) })),
      ),
    )
    discovery.lookup.mockResolvedValue(others.map(({ contactPoint }) => contactPoint))
    await look()
    await waitFor(() => others.slice(0, 16).every(({ askers, open }) => askers.length > 0 && open.size === 0))
    expect(others.flatMap(({ askers }) => askers)).toHaveLength(16)
    expect(found.mock.calls.map(([named]) => new Set(named.map(formatAddress)).size)).toEqual([2, 3, 4, 5])
  })

  it('reports another cluster and searches again while one contact point is silent', async () => {
    const { discovery, found, clock } = await rig()
    const mute = await serve()
    const asked = vi.fn()
    mute.server.removeAllListeners('request').on('request', asked)
    discovery.lookup.mockResolvedValue([mute.contactPoint, { host }])
    for (const round of [1, 2]) {
      clock.runFor(800)
      await waitFor(() => found.mock.calls.length === round && asked.mock.calls.length > 0)
    }
    expect([found.mock.lastCall?.slice(0, 1), mute.open.size]).toEqual([[[addressOf(3)]], 1])
  })

  it('disconnects and reports nothing if stopped during a probe', async () => {
    const { periodic, discovery, found, clock } = await rig()
    const mute = await serve()
    const asked = once(mute.server.removeAllListeners('request'), 'request')
    discovery.lookup.mockResolvedValue([mute.contactPoint])
    clock.runFor(8000)
    await asked
    periodic.stop()
    await waitFor(() => mute.open.size === 0)
    expect([found.mock.calls, clock.nextEventMs()]).toEqual([[], undefined])
  })

  it('continues after a lookup that ignores its signal', async () => {
    const { discovery, clock } = await rig()
    const expire = lookupLimit()
    discovery.lookup.mockReturnValue(new Promise(() => {}))
    clock.runFor(8000)
    expire()
    await turn()
    expect(clock.nextEventMs()).toBe(8800)
  })
})

it('a probe leaves no timer, and an invalid response resets the connection', async () => {
  const { server, contactPoint } = await serve(answerOf(2), answerOf(2, { uid: 'none' }))
  const reset = once(server, 'clientError')
  const client = new ContactClient(5000)
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => {
    vi.useRealTimers()
    client.close()
  })
  await client.ask(contactPoint, 'n1')
  await expect(client.ask(contactPoint, 'n1')).rejects.toThrow('not that of a contact point')
  expect((await reset)[0]).toMatchObject({ code: 'ECONNRESET' })
  server.on('connection', (socket) => socket.destroy())
  await expect(client.ask(contactPoint, 'n1')).rejects.toThrow()
  expect(vi.getTimerCount()).toBe(0)
})
