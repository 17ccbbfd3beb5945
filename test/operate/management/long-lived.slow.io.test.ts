/** Keep-alives and cleanup of a long-running management server. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Registry } from 'prom-client'
import { expect, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { WebSocketSubscriber } from '../../../src/operate/management/hosts/http.js'
import { MANAGEMENT_LIMITS } from '../../../src/operate/management/limits.js'
import { Nodes } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'
import { Servers } from './support.js'

test('a client that answers pings stays, and one that misses four is disconnected', async () => {
  const http = createServer()
  const server = new WebSocketServer({ server: http })
  await new Promise<void>((resolve) => http.listen(0, '127.0.0.1', resolve))
  const { port } = http.address() as AddressInfo
  const subscription = { topic: '', types: undefined, medium: 'webSocket' } as const
  const connect = async (autoPong: boolean) => {
    const accepted = once(server, 'connection')
    const client = new WebSocket(`ws://127.0.0.1:${port}`, { autoPong })
    const [socket, request] = await accepted
    const closed = once(client, 'close')
    return {
      subscriber: new WebSocketSubscriber(subscription, socket, request.socket, MANAGEMENT_LIMITS),
      socket,
      closed,
    }
  }
  try {
    const [lively, mute] = [await connect(true), await connect(false)]
    for (let beat = 0; beat < 6; beat++) {
      const answer = once(lively.socket, 'pong')
      lively.subscriber.beat()
      await answer
    }
    expect(lively.socket.readyState).toBe(WebSocket.OPEN)
    for (let beat = 0; beat < 4; beat++) mute.subscriber.beat()
    expect(mute.socket.readyState).toBe(WebSocket.OPEN)
    mute.subscriber.beat()
    await mute.closed
  } finally {
    for (const client of server.clients) client.terminate()
    http.close()
  }
})

test('metrics are removed from a shared registry on close, and added by the next server', async () => {
  const nodes = new Nodes('memory')
  const servers = new Servers('http')
  const registry = new Registry()
  try {
    const node = await nodes.join()
    for (const _ of [1, 2]) {
      const server = await servers.open(node, { options: { registry } })
      expect(await (await fetch(`${server.url}/metrics`)).text()).toContain('skein_')
      expect(registry.getMetricsAsArray().length).toBeGreaterThan(0)
      await server.close()
      await waitFor(() => registry.getMetricsAsArray().length === 0)
    }
  } finally {
    await servers.end()
    await nodes.end()
  }
})
