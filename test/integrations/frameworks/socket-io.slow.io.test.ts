/** Three real Socket.IO servers, each on a node of its own and with a client of its own. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Server } from 'socket.io'
import { io as connect, type Socket } from 'socket.io-client'
import { describe, expect, onTestFinished, test } from 'vitest'
import {
  createAdapter,
  type SocketIoAdapterOptions,
} from '../../../src/integrations/frameworks/socket-io/index.js'
import { type Cluster, manual } from '../../../src/node/index.js'
import type { TestClusterOptions } from '../../../src/node/subpaths/testing.js'
import { nodesOf, SOON } from './support.js'

/** Longer than any test, so that no result comes from this timeout. */
const NEVER_MS = 600_000

async function serve(node: Cluster, options: SocketIoAdapterOptions = { requestTimeoutMs: NEVER_MS }) {
  const http = createServer().listen(0, '127.0.0.1')
  await once(http, 'listening')
  const io = new Server(http, { adapter: createAdapter(node, options), cleanupEmptyChildNamespaces: true })
  onTestFinished(() => io.close())
  const join = async (namespace = '/') => {
    const url = `http://127.0.0.1:${(http.address() as AddressInfo).port}${namespace}`
    const client = connect(url, { transports: ['websocket'], forceNew: true, reconnection: false })
    const heard: unknown[][] = []
    client.onAny((...event) => heard.push(event))
    onTestFinished(() => void client.close())
    await new Promise<void>((resolve) => client.once('connect', resolve))
    return { client, heard, socket: io.of(namespace).sockets.get(client.id!)! }
  }
  return { node, io, join, ...(await join()) }
}

async function three(options?: TestClusterOptions) {
  const nodes = await nodesOf(3, options)
  const [a, b, c] = [await serve(nodes.nodes[0]), await serve(nodes.nodes[1]), await serve(nodes.nodes[2])]
  await nodes.advance(1000)
  /** Returns the events that each client has received since the previous call. */
  const heard = async () => {
    a.io.emit('end')
    await expect.poll(() => [a, b, c].every((s) => s.heard.at(-1)?.[0] === 'end'), SOON).toBe(true)
    return [a, b, c].map((server) => server.heard.splice(0).slice(0, -1))
  }
  return { nodes, a, b, c, heard }
}

const asked = (client: Socket) => new Promise((resolve) => client.once('ask', resolve))

describe('broadcasts', () => {
  test('reach all clients, those of rooms, or the local ones', async () => {
    const { a, b, c, heard } = await three()
    const event = ['news', 1, { file: Buffer.of(1, 2) }] as const
    a.io.emit(...event)
    expect(await heard()).toEqual([[event], [event], [event]])
    b.socket.join('room')
    a.io.to('room').emit('in')
    a.io.except('room').emit('out')
    a.io.local.emit('here')
    a.socket.broadcast.emit('others')
    a.io.to(c.socket.id).emit('you')
    expect(await heard()).toEqual([
      [['out'], ['here']],
      [['in'], ['others']],
      [['out'], ['others'], ['you']],
    ])
  })

  test('keep their order, whatever their size', async () => {
    const { a, heard } = await three()
    const lengths = [500_000, 1, 70_000, 2]
    for (const length of lengths) a.io.emit('text', 'x'.repeat(length))
    for (const events of await heard())
      expect(events.map(([, text]) => (text as string).length)).toEqual(lengths)
  })

  test('collect acknowledgements and report missing ones', async () => {
    const { a, b, c } = await three()
    for (const [index, { client }] of [a, b, c].entries()) client.on('ask', (ack) => ack(Buffer.of(index)))
    const all: Buffer[] = await a.io.timeout(NEVER_MS).emitWithAck('ask')
    expect(all.sort(Buffer.compare)).toEqual([0, 1, 2].map((index) => Buffer.of(index)))
    expect(await a.io.to('nobody').timeout(NEVER_MS).emitWithAck('ask')).toEqual([])
    expect(await a.io.local.timeout(NEVER_MS).emitWithAck('ask')).toEqual([Buffer.of(0)])
    const [remote] = await a.io.in(c.socket.id).fetchSockets()
    expect(await remote!.timeout(NEVER_MS).emitWithAck('ask')).toEqual(Buffer.of(2))
    c.client.off('ask')
    await expect(a.io.timeout(50).emitWithAck('ask')).rejects.toThrow('timed out')
  })

  test('reach a server after a short partition', async () => {
    const { nodes, a, c, heard } = await three({ downing: manual() })
    nodes.cut(c.node)
    await nodes.advanceUntil(a.node.once('unreachable'))
    a.io.emit('meanwhile')
    nodes.heal()
    await nodes.advance(5000)
    expect((await heard())[2]).toEqual([['meanwhile']])
  })

  test('that cannot be sent are errors of the adapter, and still reach the local clients', async () => {
    const { a, heard } = await three({ messaging: { messageBytesMax: 100_000 } })
    const codes: string[] = []
    a.io.of('/').adapter.on('error', ({ code }) => codes.push(code))
    a.io.emit('text', 'x'.repeat(200_000))
    expect((await heard()).map(({ length }) => length)).toEqual([1, 0, 0])
    expect(codes).toEqual(['ERR_SKEIN_FRAME_TOO_LARGE', 'ERR_SKEIN_FRAME_TOO_LARGE'])
    const asking = a.io.serverSideEmitWithAck('text', 'x'.repeat(200_000))
    await expect(asking).rejects.toMatchObject({ code: 'ERR_SKEIN_FRAME_TOO_LARGE' })
  })
})

test('sockets of other servers are fetched, moved between rooms and disconnected', async () => {
  const { a, b, c, heard } = await three()
  b.socket.data = { name: 'goose' }
  expect(await a.io.fetchSockets()).toHaveLength(3)
  expect(await a.io.local.fetchSockets()).toHaveLength(1)
  a.io.socketsJoin(['one', 'two'])
  a.io.in(c.socket.id).socketsLeave('one')
  await heard()
  expect((await a.io.in('one').fetchSockets()).map(({ id }) => id)).toEqual([a.socket.id, b.socket.id])
  const [remote] = await a.io.in(b.socket.id).fetchSockets()
  expect(remote).toMatchObject({ data: { name: 'goose' }, rooms: new Set([b.socket.id, 'one', 'two']) })
  expect(remote!.handshake).toEqual(b.socket.handshake)
  a.io.emit('bye')
  a.io.disconnectSockets(true)
  await expect.poll(() => [a, b, c].some(({ client }) => client.connected), SOON).toBe(false)
  expect([a, b, c].map((server) => server.heard)).toEqual([[['bye']], [['bye']], [['bye']]])
})

test('a request fails with the cause if another server cannot encode its response', async () => {
  const { a, b } = await three()
  b.io.of('/').adapter.on('error', () => {})
  b.socket.data.self = b.socket.data
  b.io.on('ask', (ack) => ack(b.socket.data))
  await expect(a.io.timeout(NEVER_MS).fetchSockets()).rejects.toThrow(/circular.*sockets\.0\.data\.self/)
  await expect(a.io.serverSideEmitWithAck('ask')).rejects.toThrow('circular')
})

test('servers exchange events and acknowledgements', async () => {
  const { a, b, c } = await three()
  const heard: unknown[] = []
  for (const [index, { io }] of [a, b, c].entries()) {
    io.on('tell', (value) => heard.push([index, value]))
    io.on('ask', (value, ack) => ack(index * value))
  }
  a.io.serverSideEmit('tell', 7)
  expect((await a.io.serverSideEmitWithAck('ask', 10)).sort()).toEqual([10, 20])
  expect(heard.sort()).toEqual([
    [1, 7],
    [2, 7],
  ])
})

test('a live server that does not respond causes a timeout', async () => {
  const { nodes, a, b } = await three()
  await serve(b.node, { key: 'hasty' })
  const { io } = await serve(a.node, { key: 'hasty', requestTimeoutMs: 20 })
  await nodes.advance(1000)
  await expect(io.serverSideEmitWithAck('ask')).rejects.toThrow(
    'timeout reached: only 0 responses received out of 1',
  )
  expect(await a.io.fetchSockets()).toHaveLength(3)
})

test('namespaces come and go, and a server without one is not waited for', async () => {
  const { a, b, c, heard } = await three()
  for (const { io } of [a, b]) io.of(/^\/team-\d+$/)
  for (const _ of [1, 2]) {
    const [first, second] = [await a.join('/team-1'), await b.join('/team-1')]
    const team = a.io.of('/team-1')
    for (const { client } of [first, second]) client.on('ask', (ack) => ack('yes'))
    expect(await team.fetchSockets()).toHaveLength(2)
    expect(await team.timeout(NEVER_MS).emitWithAck('ask')).toEqual(['yes', 'yes'])
    expect(await heard()).toEqual([[], [], []])
    // The namespace ends there with its last client, and with it the wait for an answer.
    b.io.of('/team-1').on('ask', () => second.client.close())
    expect(await team.serverSideEmitWithAck('ask')).toEqual([])
    first.client.close()
    await expect.poll(() => a.io._nsps.size + c.io._nsps.size, SOON).toBe(2)
  }
})

test('requests skip a killed server and include it again after its restart', async () => {
  const { nodes, a, b, c } = await three()
  for (const { client, io } of [a, b]) {
    client.on('ask', (ack) => ack('client'))
    io.on('ask', (ack) => ack('server'))
  }
  const [remote] = await a.io.in(c.socket.id).fetchSockets()
  const acks = a.io.timeout(NEVER_MS).emitWithAck('ask')
  await asked(c.client)
  nodes.crash(c.node)
  const answers = Promise.all([acks, a.io.fetchSockets(), a.io.serverSideEmitWithAck('ask')])
  const single = remote!.timeout(300).emitWithAck('ask').catch(String)
  await nodes.advance(1000)
  expect(await answers).toMatchObject([['client', 'client'], { length: 2 }, ['server']])
  expect(await single).toContain('timed out')

  await serve(await nodes.restart(c.node))
  await nodes.advance(1000)
  expect(await a.io.fetchSockets()).toHaveLength(3)
})

test('an acknowledgement from a socket on a dead server times out, even with no other server', async () => {
  const nodes = await nodesOf(2, { downing: manual() })
  const [a, b] = [await serve(nodes.nodes[0]), await serve(nodes.nodes[1])]
  await nodes.advance(1000)
  const [remote] = await a.io.in(b.socket.id).fetchSockets()
  nodes.crash(b.node)
  await nodes.advanceUntil(a.node.once('unreachable'))
  await expect(remote!.timeout(1).emitWithAck('ask')).rejects.toThrow('timed out')
})

test('a closed server unregisters from its node, and another can reuse its key', async () => {
  const { nodes, a, c } = await three()
  expect(() => new Server({ adapter: createAdapter(c.node) })).toThrow(
    'no other Socket.IO server of this node',
  )
  await c.io.close()
  expect(await a.io.fetchSockets()).toHaveLength(2)
  await nodes.advance(1000)
  expect(await a.io.of('/').adapter.serverCount()).toBe(2)
  await serve(c.node)
  await nodes.advance(1000)
  expect(await a.io.fetchSockets()).toHaveLength(3)
})

test('wrong options are refused', async () => {
  const [node] = (await nodesOf(1)).nodes
  expect(() => createAdapter(Promise.resolve(node) as never)).toThrow('await joinCluster()')
  expect(() => createAdapter(node, { key: '' })).toThrow('option key')
  expect(() => createAdapter(node, { requestsTimeout: 1 } as never)).toThrow('requestTimeoutMs')
})

test('a server reaches the others immediately after its node has joined', async () => {
  const nodes = await nodesOf(2)
  const running = await serve(nodes.nodes[0])
  const job = new Server({ adapter: createAdapter(await nodes.add()) })
  const deadLetters: unknown[] = []
  nodes.nodes[1].on('deadLetter', (letter) => deadLetters.push(letter))
  for (const n of [1, 2]) job.emit('done', n)
  expect(await job.fetchSockets()).toHaveLength(1)
  await expect
    .poll(() => running.heard, SOON)
    .toEqual([
      ['done', 1],
      ['done', 2],
    ])
  expect(deadLetters).toEqual([])
})
