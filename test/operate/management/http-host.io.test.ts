/** How connections to node:http end. */

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { connect } from 'node:net'
import { Registry } from 'prom-client'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { HttpHost } from '../../../src/operate/management/hosts/http.js'
import type { ManagementLimits } from '../../../src/operate/management/limits.js'
import { Metrics } from '../../../src/operate/management/metrics.js'
import { serveManagement } from '../../../src/operate/management/server.js'
import { Nodes } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'
import { ALLOWED, desk } from './desk.js'
import { TOKEN } from './support.js'

const STREAM = 'GET /events HTTP/1.1\r\nAccept: text/event-stream'
const WEB_SOCKET = `GET /events HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${'A'.repeat(22)}==`
const POST = `POST /cluster/found HTTP/1.1\r\nAuthorization: Bearer ${TOKEN}\r\nContent-Type: application/json`

async function rig(limits: Partial<ManagementLimits> = {}) {
  const parts = desk({ lingerMs: 1, ...limits })
  const host = await HttpHost.open({ host: '127.0.0.1', port: 0 }, parts.router, parts.limits)
  const accepted: Socket[] = []
  const note = (message: unknown) => void accepted.push((message as { socket: Socket }).socket)
  subscribe('net.server.socket', note)
  onTestFinished(() => {
    unsubscribe('net.server.socket', note)
    return host.close()
  })
  /** `heard`: all that comes back, when the connection has ended. */
  const send = (head: string, body = '') => {
    const socket = connect(host.port, '127.0.0.1').on('error', () => {})
    const chunks: Buffer[] = []
    socket.on('data', (chunk: Buffer) => chunks.push(chunk)).write(`${head}\r\nHost: a\r\n\r\n${body}`)
    return { socket, heard: new Promise<string>((done) => socket.once('close', () => done(chunks.join('')))) }
  }
  return { ...parts, host, send, accepted }
}

it.each([
  ['an event stream', STREAM],
  ['a WebSocket', WEB_SOCKET],
])('%s may be idle, frees its slot on close, and does not delay shutdown', async (_, head) => {
  const { send, feed, host, accepted, router } = await rig()
  const [goes, stays] = [send(head), send(head)]
  await waitFor(() => feed.size === 2)
  expect(accepted.map(({ timeout }) => timeout)).toEqual([0, 0])
  goes.socket.resetAndDestroy()
  await waitFor(() => feed.size === 1)
  await host.close()
  await stays.heard
  expect(router.counters()['refused.badRequest']).toBeUndefined()
})

it.each([
  [400, WEB_SOCKET.replace('/events', '/events?type=none')],
  [401, 'POST /cluster/found HTTP/1.1\r\nContent-Length: 1'],
  [401, 'POST /cluster/found HTTP/1.1\r\nTransfer-Encoding: chunked'],
  [500, 'GET /metrics HTTP/1.1\r\nConnection: close'],
])('%i is the last answer to %j', async (status, head) => {
  const { send, metrics } = await rig()
  metrics.reply = () => Promise.reject(new Error('broken'))
  expect(await send(head).heard).toMatch(new RegExp(`^HTTP/1.1 ${status} .*Connection: close`, 's'))
})

it('an oversized or malformed request is refused once, and not executed', async () => {
  const { send, router, lines } = await rig({ bodyBytesMax: 2 })
  expect(
    await send(
      `${POST}\r\nTransfer-Encoding: chunked\r\nConnection: close`,
      `${'2\r\n{}\r\n'.repeat(3)}0\r\n\r\n`,
    ).heard,
  ).toContain(' 413 ')
  expect(await send('hello').heard).toContain(' 400 ')
  expect([router.counters(), lines]).toMatchObject([{ 'refused.tooLong': 1, 'refused.badRequest': 1 }, []])
})

it('a connection does not time out while its entity command waits for a shard', async () => {
  const { send, node, accepted } = await rig()
  const timeoutsMs: unknown[] = []
  const show = async () => void timeoutsMs.push(accepted[0]!.timeout)
  Object.assign(node.operator, { entities: () => ({ show }) })
  const body = '{"action":"show","name":"carts","id":"a"}'
  const head = `${POST.replace('found', 'entities')}\r\nConnection: close\r\nContent-Length: ${body.length}`
  expect(await send(head, body).heard).toContain(' 200 ')
  expect([...timeoutsMs, accepted[0]!.timeout]).toEqual([0, 15_000])
})

it('the length of an answer is in bytes', async () => {
  const { send } = await rig()
  const [head, body] = (await send('GET /cluster/members/%C3%A9 HTTP/1.1\r\nConnection: close').heard).split(
    '\r\n\r\n',
  )
  expect(head).toContain(`content-length: ${Buffer.byteLength(body!)}\r`)
})

it('an idle connection ends with the host, which leaves no timer', async () => {
  const { send, host } = await rig()
  await once(send('GET /health/alive HTTP/1.1').socket, 'data')
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  await host.close()
  expect(vi.getTimerCount()).toBe(0)
})

describe('for a real node', () => {
  const nodes = new Nodes('memory')
  afterEach(() => nodes.end())

  it('the node itself may be asked to leave, and its server closes once', async () => {
    const node = await nodes.join({ nodeId: 'n1' })
    const server = await serveManagement(node, { listen: '127.0.0.1:0', host: 'http', token: TOKEN })
    await fetch(`${server.url}/cluster/leave`, { method: 'POST', headers: ALLOWED, body: '{"node":"n1"}' })
    expect(node.self.status).not.toBe('up')
    expect(server.close()).toBe(server.close())
    await server.close()
  })

  it('metrics are set up once, however often they are read', async () => {
    const node = await nodes.join()
    const registry = new Registry()
    const metrics = new Metrics(registry)
    for (const _ of [1, 2]) expect((await metrics.reply(node)).status).toBe(200)
    metrics.stop()
    await waitFor(() => registry.getMetricsAsArray().length === 0)
    await expect(new Metrics({} as Registry).reply(node)).rejects.toThrow()
  })
})
