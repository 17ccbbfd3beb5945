/** Socket.IO's connection state recovery across servers. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Server } from 'socket.io'
import { io as connect } from 'socket.io-client'
import { expect, onTestFinished, test } from 'vitest'
import { FRAMEWORK_LIMITS } from '../../../src/integrations/frameworks/limits.js'
import { createAdapter } from '../../../src/integrations/frameworks/socket-io/index.js'
import { PacketLog } from '../../../src/integrations/frameworks/socket-io/packet-log.js'
import type { Cluster } from '../../../src/node/index.js'
import { nodesOf, SOON } from './support.js'

async function serve(node: Cluster) {
  const http = createServer().listen(0, '127.0.0.1')
  await once(http, 'listening')
  const io = new Server(http, { adapter: createAdapter(node), connectionStateRecovery: {} })
  onTestFinished(() => io.close())
  return { io, url: `http://127.0.0.1:${(http.address() as AddressInfo).port}` }
}

test.each(['the same server', 'another server', 'another server after its own has closed'])(
  'a client recovers its session and missed events on %s',
  async (where) => {
    const cluster = await nodesOf(3)
    const [a, b, c] = [
      await serve(cluster.nodes[0]),
      await serve(cluster.nodes[1]),
      await serve(cluster.nodes[2]),
    ]
    await cluster.advance(1000)
    const client = connect(a.url, { transports: ['websocket'], forceNew: true, reconnection: false })
    onTestFinished(() => void client.close())
    const next = (event: string) => new Promise((resolve) => client.once(event, resolve))
    const heard: unknown[] = []
    client.on('news', (value) => heard.push(value))
    await next('connect')
    const socket = a.io.sockets.sockets.get(client.id!)!
    socket.join('room')
    socket.data = { user: 'goose' }
    c.io.emit('news', 'before')
    await next('news')
    const disconnected = Promise.all([next('disconnect'), once(socket, 'disconnect')])
    if (where.endsWith('closed')) await a.io.close()
    else client.io.engine.close()
    await disconnected
    c.io.to('room').emit('news', Buffer.of(1))
    c.io.except('room').emit('news', 'excluded')
    c.io.volatile.emit('news', 'volatile')
    await cluster.advance(1000)
    const target = where === 'the same server' ? a : b
    Object.assign(client.io, { uri: target.url })
    client.connect()
    await next('connect')
    expect([client.recovered, target.io.sockets.sockets.get(socket.id)?.data]).toEqual([
      true,
      { user: 'goose' },
    ])
    c.io.to('room').emit('news', 'after')
    await expect.poll(() => heard, SOON).toEqual(['before', Buffer.of(1), 'after'])
  },
)

/** `x2` is the second packet of sender `x`. */
function logOf(offsets: string, bytes = 0) {
  const log = new PacketLog(0)
  for (const offset of offsets.split(' '))
    log.append({
      offset,
      stamp: [offset[0]!, Number(offset[1]), 0],
      rooms: [],
      except: [],
      data: new Uint8Array(bytes),
    })
  return log
}

test('logs with different interleavings continue each other without duplicates', () => {
  const log = logOf('y1 x1 y2 z1')
  const { packets } = log.extend(logOf('x1 y1 x2').history)!
  expect(packets.filter((packet) => !log.expects(packet)).map(({ offset }) => offset)).toEqual([
    'x1',
    'y1',
    'y2',
    'z1',
  ])
})

test('recovery fails if a missed packet was never received or has been evicted', () => {
  const { history } = logOf('x1')
  expect(logOf('x3').extend(history)).toBeUndefined()
  expect(logOf('y1 x2', FRAMEWORK_LIMITS.recoveryBytesMax).extend(history)).toBeUndefined()
})
