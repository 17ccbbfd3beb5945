/** Compatibility of both HTTP servers with browsers, proxies and other languages' clients. */
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { WebSocket } from 'ws'
import type { Membership } from '../../../src/cluster/membership.js'
import type { ManagementServer } from '../../../src/operate/management/server.js'
import { Nodes, recordingLogger } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'
import { ALLOWED } from './desk.js'
import { emitAs, type Served, Servers } from './support.js'

const STREAM = { accept: 'text/event-stream' }
const KEY = { 'sec-websocket-version': '13', 'sec-websocket-key': `${'A'.repeat(22)}==` }
const HANDSHAKE = { connection: 'Upgrade', upgrade: 'websocket', ...KEY }
/** As `java.net.http.HttpClient` sends it with every request to an `http:` address. */
const H2C = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': 'AAMAAABk' }
/** Nothing is written but what a test causes. */
const QUIET = { heartbeatMs: 200_000, lingerMs: 1 }

let node: Membership
let servers: Servers
let server: ManagementServer

/** Resolves with the head of the answer. With a body it is a POST. */
function ask(
  { port }: ManagementServer,
  path: string,
  headers = {},
  body?: string,
): Promise<IncomingMessage> {
  const method = body === undefined ? 'GET' : 'POST'
  return new Promise((answered, failed) => {
    request({ host: '127.0.0.1', port, path, method, headers, agent: false }, answered)
      .on('upgrade', (response, socket) => {
        socket.destroy()
        answered(response)
      })
      .on('error', failed)
      .end(body)
  })
}

async function statusOf(...asked: Parameters<typeof ask>): Promise<number | undefined> {
  return (await ask(...asked)).destroy().statusCode
}

/** The node with another state. */
function withState(state: () => object): Membership {
  const { self, closed, operator } = node
  return Object.defineProperty({ self, closed, operator }, 'state', { get: state }) as Membership
}

export function describeClients(host: Served): void {
  const nodes = new Nodes('memory')
  beforeAll(async () => {
    servers = new Servers(host)
    node = await nodes.join({ nodeId: 'n1' })
    server = await servers.open(node, { limits: QUIET })
  })
  afterAll(async () => {
    await servers.end()
    await nodes.end()
  })
  describe.skipIf(host === 'socket')('the header Host', describeNames)
  describe('handshakes', describeHandshakes)
  describe('event streams', describeStreams)
  describe('lines', describeLines)
  describe('an error of the server', () => describeErrors(host))
}

function describeNames(): void {
  const statuses = (of: ManagementServer, host: string) =>
    Promise.all([
      statusOf(of, '/cluster/members', { host }),
      statusOf(of, '/events', { host, ...STREAM }),
      statusOf(of, '/events', { host, origin: `http://${host}`, ...HANDSHAKE }),
    ])

  test('DNS rebinding is refused and logged', async () => {
    const { lines, logger } = recordingLogger()
    const own = await servers.open(node, { limits: QUIET, options: { logger } })
    expect(await statuses(own, `page.example:${own.port}`)).toEqual([403, 403, 403])
    const message = expect.stringMatching(/"page.example".*allowedHosts.*--management-allowed-hosts/)
    expect(lines[0]).toMatchObject({ level: 'warn', message })
    const answer = await text(await ask(own, '/cluster/found', { host: 'page.example', ...ALLOWED }, '{}'))
    expect(JSON.parse(answer)).toEqual({ error: { code: 'foreignHost', message } })
    expect(await statuses(own, `localhost:${own.port}`)).toEqual([200, 200, 101])
  })

  test('a name that was given is served', async () => {
    const own = await servers.open(node, { limits: QUIET, options: { allowedHosts: ['ops.example'] } })
    expect(await statuses(own, 'ops.example')).toEqual([200, 200, 101])
  })
}

function describeHandshakes(): void {
  test.each([{}, { 'transfer-encoding': 'chunked' }])('a POST that offers h2c is read: %j', async (more) => {
    const answer = await ask(server, '/cluster/down', { ...ALLOWED, ...H2C, ...more }, '{"node":"nobody"}')
    expect([answer.statusCode, await text(answer)]).toEqual([404, expect.stringContaining('nobody')])
  })

  test.each([
    [200, 'an event stream that offers h2c', { ...STREAM, ...H2C }],
    [200, 'an event stream with the key of a WebSocket', { ...STREAM, ...KEY }],
    [400, 'half a handshake', { upgrade: 'websocket' }],
    [101, 'the handshake of Firefox', { ...HANDSHAKE, connection: 'keep-alive, Upgrade' }],
    [
      101,
      'a proxy that writes the port',
      { ...HANDSHAKE, host: 'localhost:443', origin: 'https://localhost' },
    ],
    [403, 'a page on another port', { ...HANDSHAKE, host: 'localhost:7626', origin: 'http://localhost' }],
  ])('%i for %s', async (status, _, headers) => {
    expect(await statusOf(server, '/events', headers)).toBe(status)
  })

  test('a connection is not dropped unannounced after HEAD', async () => {
    const socket = servers.raw(server)
    const head = async () => {
      socket.write('HEAD /health/alive HTTP/1.1\r\nHost: localhost\r\n\r\n')
      return String((await Promise.race([once(socket, 'data'), once(socket, 'close')]))[0])
    }
    if (!/connection: close/i.test(await head())) expect(await head()).toContain(' 200 ')
  })
}

function describeStreams(): void {
  test('a snapshot larger than the socket buffer arrives whole, followed by later events', async () => {
    const state = { padding: 'x'.repeat(8_000_000) }
    const own = await servers.open(
      withState(() => state),
      { limits: QUIET },
    )
    const answer = await ask(own, '/events?type=closed', STREAM)
    emitAs(node, { type: 'closed' })
    await waitFor(() => own.counters()['eventsTold']! > 0)
    let heard = ''
    let isWhole = false
    answer.setEncoding('utf8').on('data', (chunk: string) => {
      isWhole ||= heard.length + chunk.length > state.padding.length
      heard += chunk
    })
    await waitFor(() => isWhole && heard.includes('"closed"}\n\n'))
    const items = heard.split('\n\n').filter((item) => item.startsWith('data: '))
    expect(items.map((item) => JSON.parse(item.slice(6)).type)).toEqual(['snapshot', 'closed'])
    answer.destroy()
  })

  test('events come in chunks, and none of these is left open', async () => {
    const state = {}
    const own = await servers.open(
      withState(() => state),
      { limits: { ...QUIET, tellIntervalMs: 1 } },
    )
    let heard = ''
    const socket = servers.raw(own).on('data', (chunk) => {
      heard += chunk
    })
    socket.write('GET /events?type=closed HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n')
    await waitFor(() => heard.includes('}}\n\n\r\n'))
  })

  test('a stream ends with a final event and a valid HTTP terminator', async () => {
    const own = await servers.open(node, { limits: QUIET })
    const headers = { ...STREAM, connection: 'keep-alive' }
    const heard = text(await ask(own, '/events', headers))
    await own.close()
    expect(await heard).toMatch(/event: end\ndata: {"code":1001,.*}\n\n$/)
  })
}

function describeLines(): void {
  async function follow(own: ManagementServer) {
    const client = new WebSocket(`ws://127.0.0.1:${own.port}/events?type=gated&format=lines`)
    await once(client, 'message')
    const messages: number[][] = []
    client.on('message', (data, isBinary) => {
      const lines = isBinary ? [] : String(data).split('\n')
      messages.push(lines.map((line) => JSON.parse(line).reason))
    })
    return { client, messages }
  }

  test.each([1, 20_000])('a batch is one message (%i bytes each)', async (bytes) => {
    const own = await servers.open(node, { limits: { ...QUIET, lingerMs: 1000 } })
    const { client, messages } = await follow(own)
    const single = servers.follow(own, '?type=gated')
    await waitFor(() => single.items.length === 1)
    for (const reason of [1, 2, 3]) emitAs(node, { type: 'gated', reason, detail: 'x'.repeat(bytes) })
    await waitFor(() => messages.length > 0 && single.items.length === 4)
    void own.close()
    expect([(await once(client, 'close'))[0], messages]).toEqual([1001, [[1, 2, 3]]])
  })
}

function describeErrors(host: Served): void {
  test.skipIf(host === 'socket')('in a snapshot ends that connection, and is logged', async () => {
    const { lines, logger } = recordingLogger()
    const broken = withState(() => {
      throw new Error('broken')
    })
    const own = await servers.open(broken, { limits: QUIET, options: { logger } })
    const follower = servers.follow(own)
    await expect(ask(own, '/events', STREAM).then(text)).rejects.toThrow()
    await waitFor(() => follower.closed !== undefined)
    expect(lines[0]).toMatchObject({ level: 'error', message: expect.stringContaining('broken') })
    expect([own.counters()['faults'], await statusOf(own, '/health/alive')]).toEqual([2, 200])
  })

  test('in an event is reported to the affected subscribers', async () => {
    const own = await servers.open(node, { limits: QUIET })
    const follower = servers.follow(own)
    await waitFor(() => follower.items.length > 0)
    const circle: Record<string, unknown> = {}
    circle['detail'] = circle
    // The servers of other tests follow this node too, and meet the same.
    emitAs(node, { type: 'closed', circle })
    await waitFor(() => follower.closed !== undefined)
    expect(follower.closed).toMatchObject({ code: 1011 })
  })
}
