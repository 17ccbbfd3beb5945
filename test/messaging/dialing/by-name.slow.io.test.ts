/** Callers without `listen` that reach a service by other names and through proxies, on real sockets. */
import { afterEach, describe, expect, it } from 'vitest'
import {
  type CreateTransportOptions,
  createTransport,
  type MessageTransport,
  message,
  type Sender,
} from '../../../src/node/index.js'
import { errorOf } from '../../support/errors.js'
import { startProxy } from '../../support/tcp-proxy.js'
import { waitFor } from '../../support/wait.js'
import { KINDS, ours, showing, theirs } from '../../transport/tls-rig.js'

const LARGE = 'x'.repeat(700_000)
const PATIENT = { requestTimeoutMs: 60_000, unreachableTimeoutMs: 60_000 }
const who = message<string, string>('who')
const echo = message<string, string>('echo')
/** Neither names the address that a service advertises. */
const ofService = ours.issue({ hosts: ['localhost'] })
const ofCallers = ours.issue({ hosts: ['*.callers.example'] })
const open: MessageTransport[] = []

afterEach(() => Promise.all(open.splice(0).map((node) => node.close())))

async function start(options: CreateTransportOptions): Promise<MessageTransport> {
  open.push(await createTransport({ messaging: PATIENT, ...options }))
  return open.at(-1)!
}

async function serve(options: CreateTransportOptions): Promise<MessageTransport> {
  const node = await start({ listen: '127.0.0.1:0', ...options })
  node.handle(who, (wanted) => (wanted === 'large' ? LARGE : node.uid))
  node.handleStream(echo, async function* (values, { headers }) {
    for await (const value of values) yield value + (headers['suffix'] ?? '')
  })
  return node
}

async function streamed(caller: MessageTransport, to: string): Promise<string> {
  let all = ''
  for await (const value of caller.stream(to, echo, ['a', 'b'], { headers: { suffix: '!' } })) all += value
  return all
}

const nameOf = ({ port }: { port: number }) => `localhost:${port}`

const SETUPS = KINDS.flatMap((transport) => [
  [`${transport}`, { transport }, { transport }] as const,
  [`${transport} with TLS`, { transport, tls: ofService }, { transport, tls: ofCallers }] as const,
])

describe.each(SETUPS)('a caller without listen, on %s', (_, ofServices, ofCaller) => {
  it('gets responses, large ones and streams through a proxy, as does another with its certificate', async () => {
    const service = await serve(ofServices)
    const to = nameOf(await startProxy(service.address))
    for (const caller of [await start(ofCaller), await start(ofCaller)]) {
      expect(await caller.request(to, who, 'large')).toBe(LARGE)
      expect(await caller.request(to, who, LARGE)).toBe(service.uid)
      expect(await streamed(caller, to)).toBe('a!b!')
    }
    expect(service.counters()).toMatchObject({ dials: 0, associationsEnded: 0 })
  })

  it('gets a response and a call from the service after all its connections broke', async () => {
    const [service, caller] = [await serve(ofServices), await start(ofCaller)]
    const proxy = await startProxy(service.address)
    let from: Sender | undefined
    caller.handle(who, () => 'the caller')
    service.handle('cut', async (_bytes, context) => {
      from = context.from
      await service.request(from, who, '')
      proxy.cut()
      return 'late'
    })
    expect(await caller.request(nameOf(proxy), 'cut', '')).toHaveLength(4)
    expect(await service.request(from!, who, LARGE)).toBe('the caller')
  })

  it('uses several names of one process at once, and quarantines it under all', async () => {
    const [service, caller] = [await serve(ofServices), await start(ofCaller)]
    const [direct, first, second] = [
      nameOf(service.address),
      nameOf(await startProxy(service.address)),
      nameOf(await startProxy(service.address)),
    ]
    const ask = (...names: string[]) => Promise.all(names.map((to) => caller.request(to, who, '')))
    expect(await ask(direct, first)).toEqual([service.uid, service.uid])
    expect(await streamed(caller, second)).toBe('a!b!')
    expect(await ask(first, second, direct)).toEqual([service.uid, service.uid, service.uid])
    expect(caller.peers()).toHaveLength(1)
    caller.quarantine(service.uid)
    for (const to of [direct, first, second])
      expect(await errorOf(ask(to))).toMatchObject({
        message: expect.stringMatching(/quarantined/),
        retryable: false,
      })
  })

  it('reaches an older process that has taken over the name', async () => {
    const [older, newer] = [await serve(ofServices), await serve(ofServices)]
    const [proxy, caller] = [await startProxy(newer.address), await start(ofCaller)]
    expect(await caller.request(nameOf(proxy), who, '')).toBe(newer.uid)
    proxy.backends = [older.address]
    // The first large request needs a new connection.
    const error = await errorOf(caller.request(nameOf(proxy), who, LARGE))
    expect([error.retryable, error.message]).toEqual([true, expect.stringMatching(/another process/)])
    expect(await caller.request(nameOf(proxy), who, LARGE)).toBe(older.uid)
  })

  it.each([2, 3])('is told the remedy by a balancer over %i processes', async (count) => {
    const services: MessageTransport[] = []
    while (services.length < count) services.push(await serve(ofServices))
    const to = nameOf(await startProxy(...services.map(({ address }) => address)))
    // A dial that timed out would take a turn of the balancer.
    const caller = await start({ ...ofCaller, dial: { connectTimeoutMs: 60_000 } })
    const error = await errorOf(caller.request(to, who, ''))
    expect(error).toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE', retryable: false, maybeHandled: false })
    expect(error.message).toMatch(/load balancer.*router\(\)/)
  })
})

describe.each(KINDS)('a proxy that switches to another process, on %s', (transport) => {
  async function behindProxy(messaging = {}) {
    const [former, next] = [await serve({ transport }), await serve({ transport })]
    const proxy = await startProxy(former.address)
    const caller = await start({ transport, messaging: { ...PATIENT, ...messaging } })
    return { former, next, proxy, caller }
  }

  it('lets the former process answer a slow request', async () => {
    const { former, next, proxy, caller } = await behindProxy()
    const dials = () => caller.counters()['laneDialsFailed']!
    former.handle('slow', async () => {
      proxy.backends = [next.address]
      await waitFor(() => dials() >= 2)
      return 'late'
    })
    expect(await caller.request(nameOf(proxy), 'slow', '')).toHaveLength(4)
  })

  it.each([false, true])('does not divert the calls to its direct address (idle: %s)', async (isIdle) => {
    const { former, next, proxy, caller } = await behindProxy(isIdle ? { laneIdleMs: 1000 } : {})
    const direct = nameOf(former.address)
    for (const to of [direct, nameOf(proxy)]) expect(await caller.request(to, who, '')).toBe(former.uid)
    if (isIdle) await waitFor(() => caller.counters()['lanesClosedIdle']! > 0)
    proxy.backends = [next.address]
    expect(await caller.request(direct, who, LARGE)).toBe(former.uid)
  })
})

const [secret, other] = ['the secret of production', 'the secret of staging']
const REFUSALS: [string, CreateTransportOptions, CreateTransportOptions, RegExp][] = [
  ['another secret', { secret }, { secret: other }, /its secret differs/],
  ['no secret', { secret }, {}, /requires the cluster secret/],
  ['another name', { name: 'orders' }, {}, /its `name` differs/],
  ['a wrong host', { tls: ofCallers }, { tls: ofCallers }, /its certificate does not name the host/],
  [
    'an unknown authority',
    { tls: ofService },
    { tls: showing(theirs.issue({ hosts: ['caller'] })) },
    /the certificate of this node is not signed/,
  ],
]

describe.each(KINDS)('a refused caller, on %s', (transport) => {
  it.each(REFUSALS)('learns of %s, from requests and streams', async (_, ofServices, ofCaller, cause) => {
    const to = nameOf((await serve({ transport, ...ofServices })).address)
    const caller = await start({ transport, ...ofCaller })
    const errors = await Promise.all([errorOf(caller.request(to, who, '')), errorOf(streamed(caller, to))])
    for (const error of [...errors, await errorOf(caller.request(to, who, ''))]) {
      expect(error).toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE', retryable: false })
      expect(error.message).toMatch(cause)
      expect(error.message).not.toMatch(/try again/)
    }
  })

  it.each([
    [{ tls: ofService }, {}],
    [{}, { tls: ofCallers }],
  ])('learns that only one end has TLS (%#)', async (ofServices, ofCaller) => {
    const to = nameOf((await serve({ transport, ...ofServices })).address)
    const caller = await start({ transport, ...ofCaller })
    expect((await errorOf(caller.request(to, who, ''))).message).toMatch(/both ends have `tls`/)
  })
})
