/** Errors when `--url` does not point at a working management server. */

import { createServer, type RequestListener, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterEach, expect, it } from 'vitest'
import type { Json } from '../../src/cli/operate/agent-client.js'
import { connectAgent } from '../../src/cli/operate/connect.js'
import { urlClient } from '../../src/cli/operate/url-client.js'

const servers: Server[] = []

afterEach(() => {
  for (const server of servers.splice(0)) {
    server.close()
    server.closeAllConnections()
  }
})

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener)
  servers.push(server)
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function fault(url: string): Promise<unknown> {
  return connectAgent({ url })
    .then((client) => client.state())
    .catch((error: unknown) => error)
}

it.each<[what: string, RequestListener, RegExp]>([
  [
    'a web page',
    (_, to) => to.end('<html>'),
    /is not a skein management server: it answers with status 200 and no JSON/,
  ],
  [
    'other JSON',
    (_, to) => to.end('{"members":[1,2]}'),
    /is not a skein management server: its response has an unexpected format/,
  ],
  ['a redirect', (_, to) => to.writeHead(302, { location: '/' }).end(), /status 302/],
  ['foreign errors', (_, to) => to.writeHead(404).end('{"error":"no"}'), /it answers with status 404/],
  ['no HTTP', (_, to) => to.socket!.end('220 mail\r\n'), /cannot be reached: Parse Error/],
  ['a closed connection', (_, to) => to.destroy(), /cannot be reached: it closed the connection/],
])('%s', async (_, listener, message) => {
  const url = await serve(listener)
  const error = await fault(url)
  expect(error).toMatchObject({ code: 'ERR_NO_AGENT', exit: 2, message: expect.stringMatching(message) })
  expect((error as Error).message).toContain(url)
})

it('reports a refused connection and an invalid URL', async () => {
  const url = await serve(() => {})
  await new Promise((closed) => servers.pop()!.close(closed))
  expect(await fault(url)).toMatchObject({
    exit: 2,
    message: `${url} cannot be reached: connection refused`,
  })
  for (const wrong of ['db3:7626', 'ftp://db3', 'http://me:secret@db3', ''])
    expect(await fault(wrong)).toMatchObject({ exit: 2, code: 'ERR_SKEIN_INVALID_OPTION' })
})

it('says that the outcome of a command is unknown, unless it only reads', async () => {
  const send = (url: string, body: Json) =>
    urlClient(url, undefined)
      .request('/cluster/entities', body)
      .catch(({ message }) => message)
  const lost = await serve((from, to) => from.resume().on('end', () => to.destroy()))
  const proxy = await serve((from, to) => from.resume().on('end', () => to.writeHead(504).end('<html>')))
  for (const url of [lost, proxy]) expect(await send(url, { action: 'delete' })).toMatch(/outcome is unknown/)
  expect(await send(lost, { action: 'show' })).not.toMatch(/unknown/)
})

it('requests, sends and validates the token', async () => {
  const asked: unknown[] = []
  const url = await serve(({ headers }, to) => {
    asked.push(headers.authorization)
    to.writeHead(401).end('{"error":{"code":"unauthorized","message":"this needs the token"}}')
  })
  expect(await fault(url)).toMatchObject({
    exit: 1,
    message: expect.stringMatching(/requires a token: pass it with --token-file/),
  })
  process.env['SKEIN_TOKEN'] = 'swordfish'
  try {
    expect(await fault(url)).toMatchObject({ message: expect.stringMatching(/rejected the token/) })
    expect(asked).toEqual([undefined, 'Bearer swordfish'])
    process.env['SKEIN_TOKEN'] = ''
    expect(() => urlClient('http://127.0.0.1:1', undefined)).toThrow('SKEIN_TOKEN is empty')
    process.env['SKEIN_TOKEN'] = 'two\nlines'
    expect(await fault(url)).toMatchObject({
      exit: 2,
      message: expect.stringMatching(/SKEIN_TOKEN is not a valid token/),
    })
  } finally {
    delete process.env['SKEIN_TOKEN']
  }
})

it.each(['/#member', '/?'])('requests the same path if the URL ends in %s', async (suffix) => {
  const paths: unknown[] = []
  const url = await serve((request, response) => {
    paths.push(request.url)
    response.end('<html>')
  })
  await fault(url)
  await fault(`${url}${suffix}`)
  expect(paths).toEqual([paths[0], paths[0]])
})

it('refuses a password in the URL without printing it', async () => {
  const url = await serve((_, response) => response.end())
  const { message } = (await fault(url.replace('//', '//:hunter2@'))) as Error
  expect(message).toContain('--token-file')
  expect(message).not.toContain('hunter2')
})
