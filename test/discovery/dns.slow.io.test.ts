/** DNS discovery against scripted name servers on loopback. */
import type { Answer } from 'dns-packet'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { notesOf } from '../../src/discovery/endpoint-notes.js'
import { type DnsDiscoveryOptions, dnsDiscovery } from '../../src/discovery/index.js'
import { NameServer, type Respond } from './name-server.js'

const forever = new AbortController().signal
let server: NameServer

beforeEach(async () => {
  server = await NameServer.start()
})
afterEach(() => server.close())

const lookup = (name: string, options: Omit<DnsDiscoveryOptions, 'name'> = {}) =>
  dnsDiscovery({ name, servers: [server.address], timeoutMs: 50, ...options }).lookup(forever)

const srv = (target: string, port = 7626): Answer => ({
  type: 'SRV',
  name: '_management._tcp.orders',
  data: { target, port },
})

describe('SRV records', () => {
  test('give host names and ports', async () => {
    server.respond = () => ({ answers: [srv('a.orders'), srv('b.orders', 80), srv('a.orders')] })
    expect(await lookup('_management._tcp.orders')).toEqual([
      { host: 'a.orders', port: 7626 },
      { host: 'b.orders', port: 80 },
    ])
    expect(server.questions).toEqual(['SRV _management._tcp.orders udp'])
  })

  test('are ranked by their priorities', async () => {
    const ranked = (target: string, priority: number): Answer => ({
      type: 'SRV',
      name: '_management._tcp.orders',
      data: { target, port: 7626, priority },
    })
    server.respond = () => ({ answers: [ranked('a', 30), ranked('b', 5), ranked('c', 100), ranked('b', 30)] })
    const points = await lookup('_management._tcp.orders')
    const ranks = Object.fromEntries(points.map((point) => [point.host, notesOf(point).srvRank]))
    expect(ranks).toEqual({ a: 1, b: 0, c: 2 })
  })

  test('are fetched over TCP when they do not fit a datagram', async () => {
    const names = Array.from({ length: 500 }, (_, i) => `orders-${i}.orders.default.svc.cluster.local`)
    server.respond = () => ({ truncated: true, answers: names.map((name) => srv(name)) })
    expect((await lookup('_management._tcp.orders')).map(({ host }) => host).sort()).toEqual(names.sort())
  })

  test('with the target "." give an empty list', async () => {
    server.respond = () => ({ answers: [srv('.', 0)] })
    expect(await lookup('_management._tcp.orders')).toEqual([])
  })

  test.each([srv('a b/c'), srv('a.orders', 0)])('with an invalid target are rejected: %j', async (answer) => {
    server.respond = () => ({ answers: [srv('a.orders'), answer] })
    await expect(lookup('_management._tcp.orders')).rejects.toMatchObject({ reason: 'malformed' })
  })
})

describe('address records', () => {
  const v4: Answer = { type: 'A', name: 'orders', data: '10.0.0.1' }
  const v6: Answer = { type: 'AAAA', name: 'orders', data: 'fd00::1' }

  test('of both families give each node once', async () => {
    server.respond = ({ type }) => ({ answers: [type === 'A' ? v4 : v6] })
    expect(await lookup('orders')).toEqual([{ host: '10.0.0.1' }])
    expect(await lookup('orders', { port: 80 })).toEqual([{ host: '10.0.0.1', port: 80 }])
  })

  test('of IPv6 are used if there are no A records', async () => {
    server.respond = ({ type }) => ({ answers: type === 'AAAA' ? [v6] : [] })
    expect(await lookup('orders')).toEqual([{ host: 'fd00::1' }])
  })
})

describe('empty and failed responses', () => {
  test.each(['noSuchName', 'ok'] as const)('%s without records gives an empty list', async (code) => {
    server.respond = () => ({ code })
    expect(await lookup('orders')).toEqual([])
    expect(await lookup('_management._tcp.orders')).toEqual([])
  })

  test.each([
    ['a failing server', { code: 'serverFailure' }, 'unavailable'],
    ['a server that refuses', { code: 'refused' }, 'refused'],
    ['garbage', { garbage: 'no DNS at all' }, 'malformed'],
    ['silence', undefined, 'unavailable'],
  ] as const)('%s is an error', async (_, reply, reason) => {
    server.respond = () => reply
    await expect(lookup('orders')).rejects.toMatchObject({ code: 'ERR_SKEIN_DISCOVERY', reason })
  })

  test('a failed AAAA query is an error if there are no A records', async () => {
    server.respond = ({ type }) => (type === 'A' ? {} : { code: 'serverFailure' })
    await expect(lookup('orders')).rejects.toMatchObject({ reason: 'unavailable' })
  })
})

describe('several name servers', () => {
  const found = [{ host: '10.0.0.1' }]
  const knowing: Respond = () => ({ answers: [{ type: 'A', name: 'orders', data: '10.0.0.1' }] })
  let second: NameServer
  beforeEach(async () => {
    second = await NameServer.start()
    second.respond = knowing
  })
  afterEach(() => second.close())
  /** The long default timeout prevents failover from a server that is merely slow. */
  const both = (timeoutMs = 60_000, signal = forever) =>
    dnsDiscovery({ name: 'orders', servers: [server.address, second.address], timeoutMs }).lookup(signal)

  test.each<[string, Respond]>([
    ['fails', () => ({ code: 'serverFailure' })],
    ['refuses', () => ({ code: 'refused' })],
    ['sends a malformed response', () => ({ garbage: 'no DNS at all' })],
    ['fails for IPv6 alone', ({ type }) => (type === 'A' ? {} : { code: 'serverFailure' })],
  ])('the second is asked when the first %s', async (_, respond) => {
    server.respond = respond
    expect(await both()).toEqual(found)
  })

  test('the second is asked when the first is silent', async () => {
    server.respond = () => undefined
    expect(await both(200)).toEqual(found)
  })

  test('a late answer from the first is accepted after the second has failed', async () => {
    second.respond = () => ({ code: 'refused' })
    server.respond = (...asked) => (second.questions.length === 0 ? undefined : knowing(...asked))
    expect(await both(200)).toEqual(found)
  })

  test('each lookup starts with the first, whose NXDOMAIN is final', async () => {
    server.respond = () => ({ code: 'serverFailure' })
    const discovery = dnsDiscovery({
      name: 'orders',
      servers: [server.address, second.address],
      timeoutMs: 60_000,
    })
    expect(await discovery.lookup(forever)).toEqual(found)
    server.respond = () => ({ code: 'noSuchName' })
    expect(await discovery.lookup(forever)).toEqual([])
    expect(second.questions).toHaveLength(1)
  })

  test('are all named when none answers', async () => {
    server.respond = () => ({ code: 'refused' })
    second.respond = () => ({ code: 'serverFailure' })
    await expect(both()).rejects.toMatchObject({
      reason: 'refused',
      message: `discovery dns orders: name server ${server.address} refuses to answer (EREFUSED); name server ${second.address} fails (ESERVFAIL)`,
    })
  })

  test('no further server is queried after an abort', async () => {
    const given = new AbortController()
    server.respond = () => void given.abort()
    await expect(both(60_000, given.signal)).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
    expect(second.questions).toEqual([])
  })
})

test('results are not cached', async () => {
  let host = 0
  server.respond = () => {
    host += 1
    return { answers: [{ type: 'A', name: 'orders', ttl: 3600, data: `10.0.0.${host}` }] }
  }
  const discovery = dnsDiscovery({ name: 'orders', servers: [server.address] })
  expect(await discovery.lookup(forever)).toEqual([{ host: '10.0.0.1' }])
  expect(await discovery.lookup(forever)).toEqual([{ host: '10.0.0.2' }])
})

test('an aborted lookup ends at once', async () => {
  const given = new AbortController()
  server.respond = () => {
    given.abort()
    return undefined
  }
  const discovery = dnsDiscovery({ name: 'orders', servers: [server.address], timeoutMs: 60_000 })
  await expect(discovery.lookup(given.signal)).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
  await expect(discovery.lookup(given.signal)).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
})

test.each([
  [{ name: '10.0.0.1' }, 'name'],
  [{ name: 'orders:80' }, 'name'],
  [{ name: '_a._tcp.orders', port: 80 }, 'port'],
  [{ name: 'orders', type: 'MX' }, 'type'],
  [{ name: 'orders', servers: ['ns.local'] }, 'servers[0]'],
  [{ name: 'orders', server: '10.0.0.1' }, 'server'],
])('%j is refused', (options, path) => {
  expect(() => dnsDiscovery(options as DnsDiscoveryOptions)).toThrow(expect.objectContaining({ path }))
})
