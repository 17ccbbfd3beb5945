/** Bounds of connections. uWebSockets.js has its own, which cannot be set. */
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Membership } from '../../../src/cluster/membership.js'
import { Nodes } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'
import { Servers } from './support.js'

const nodes = new Nodes('memory')
const servers = new Servers('http')
let cluster: Membership

beforeAll(async () => {
  cluster = await nodes.join()
})

afterAll(async () => {
  await servers.end()
  await nodes.end()
})

const HEAD = 'GET /cluster/members HTTP/1.1\r\nHost: localhost\r\n'

/** What comes back until the connection ends. */
async function heard(socket: Socket): Promise<string> {
  let text = ''
  socket.setEncoding('latin1').on('data', (chunk) => {
    text += chunk
  })
  await once(socket, 'close')
  return text
}

test('an unfinished request times out while others are served', async () => {
  const limits = { headersTimeoutMs: 300, requestTimeoutMs: 300, sweepIntervalMs: 50 }
  const server = await servers.open(cluster, { limits })
  const slow = Array.from({ length: 20 }, () => servers.raw(server))
  const timer = setInterval(() => {
    for (const socket of slow) if (socket.writable) socket.write('X: y\r\n')
  }, 50)
  for (const socket of slow) socket.write(HEAD)
  const ends = Promise.all(slow.map(heard))
  expect((await fetch(`${server.url}/cluster/members`)).status).toBe(200)
  for (const end of await ends) expect(end).toMatch(/^HTTP\/1.1 408 .*"tooSlow"/s)
  clearInterval(timer)
})

test('the header size is limited', async () => {
  const server = await servers.open(cluster, { limits: { headerBytesMax: 1000 } })
  const send = (bytes: number) => {
    const socket = servers.raw(server)
    const rest = 'Connection: close\r\n\r\n'
    socket.write(`${`${HEAD}X: `.padEnd(bytes - rest.length - 2, 'y')}\r\n${rest}`)
    return heard(socket)
  }
  // The parser does not count every separator.
  expect(await send(950)).toMatch(/^HTTP\/1.1 200 /)
  expect(await send(1100)).toMatch(/^HTTP\/1.1 431 .*"tooLong"/s)
})

test('connections are limited, and a closed one frees its slot', async () => {
  const server = await servers.open(cluster, { limits: { connectionsMax: 2 } })
  const [first, second] = [servers.raw(server), servers.raw(server)]
  await Promise.all([once(first, 'connect'), once(second, 'connect')])
  expect(await heard(servers.raw(server))).toBe('')
  expect(server.counters()).toMatchObject({ 'refused.tooManyConnections': 1 })
  first.destroy()
  let status = 0
  await waitFor(() => {
    fetch(`${server.url}/health/alive`).then(
      (response) => {
        status = response.status
      },
      () => {},
    )
    return status === 200
  })
})

test('a connection is kept alive, and closed when idle', async () => {
  const server = await servers.open(cluster, {
    limits: { keepAliveMs: 200, headersTimeoutMs: 100, sweepIntervalMs: 20 },
  })
  const socket = servers.raw(server)
  const end = heard(socket)
  socket.write(`${HEAD}\r\n`)
  await new Promise((later) => setTimeout(later, 150))
  socket.write(`${HEAD}\r\n`)
  expect((await end).match(/HTTP\/1\.1 200 /g)).toHaveLength(2)
})
