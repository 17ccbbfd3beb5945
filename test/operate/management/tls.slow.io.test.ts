/** HTTPS and the read token, on both HTTP servers and from the command line. */
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import type { TLSSocket } from 'node:tls'
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { WebSocket } from 'ws'
import { connectAgent } from '../../../src/cli/operate/connect.js'
import { follow as followNode } from '../../../src/cli/operate/follow.js'
import type { Membership } from '../../../src/cluster/membership.js'
import { loadUws } from '../../../src/operate/management/hosts/uws-api.js'
import { ROUTES } from '../../../src/operate/management/routes.js'
import type { ManagementServer } from '../../../src/operate/management/server.js'
import { Nodes } from '../../cluster/support.js'
import { folderForFile } from '../../support/folders.js'
import { waitFor } from '../../support/wait.js'
import { Authority } from '../../transport/tls-certificates.js'
import { Follower, Servers, TOKEN } from './support.js'

const READ = 'a-token-that-only-reads'
const authority = new Authority('ours')
const [first, second] = [authority.issue({ hosts: ['127.0.0.1'] }), authority.issue({ hosts: ['127.0.0.1'] })]
const serialOf = ({ cert }: { cert: string }) => new X509Certificate(cert).serialNumber
const bearer = (token: string) => ({ authorization: `Bearer ${token}` })
const login = (token: string) => ({ authorization: `Basic ${btoa(`anybody:${token}`)}` })
const hasUws = await loadUws().then(Boolean, () => false)

const nodes = new Nodes('memory')
const folder = folderForFile()
let node: Membership

beforeAll(async () => {
  node = await nodes.join({ nodeId: 'n1' })
})

afterEach(() => vi.unstubAllEnvs())

afterAll(async () => {
  await nodes.end()
})

/** On a connection of its own. */
async function ask({ url }: ManagementServer, path: string, headers = {}, method = 'GET') {
  const asked = request(url + path, { method, headers, ca: authority.pem, agent: false }).end()
  const [response] = await once(asked, 'response')
  const serial = (response.socket as TLSSocket).getPeerX509Certificate()?.serialNumber
  response.destroy()
  return { status: response.statusCode, challenge: response.headers['www-authenticate'], serial }
}

function follow({ port }: ManagementServer, headers = {}): Follower {
  return new Follower(new WebSocket(`wss://127.0.0.1:${port}/events`, { ca: authority.pem, headers }))
}

describe.each(hasUws ? (['http', 'uws'] as const) : (['http'] as const))('on %s', (host) => {
  const servers = new Servers(host)
  const open = (readToken?: string) =>
    servers.open(node, { options: { tls: { cert: Buffer.from(first.cert), key: first.key }, readToken } })
  afterAll(() => servers.end())

  it('new connections get rotated certificates, and subscribers stay connected', async () => {
    const server = await open()
    const followers: Follower[] = []
    for (const next of [second, first, second]) {
      followers.push(follow(server))
      await waitFor(() => followers.at(-1)!.items.length === 1)
      server.setTls(next)
      expect(await ask(server, '/health/alive')).toMatchObject({ status: 200, serial: serialOf(next) })
    }
    expect(() => server.setTls({ ...first, key: second.key })).toThrow(/tls\.key .*another certificate/)
    expect((await ask(server, '/health/alive')).serial).toBe(serialOf(second))
    node.setMetadata({ host })
    await waitFor(() => followers.every(({ items }) => items.at(-1)!.type === 'metadataChanged'))
    await server.close()
    await waitFor(() => followers.every(({ closed }) => closed?.code === 1001))
    await expect(ask(server, '/health/alive')).rejects.toThrow('ECONNREFUSED')
  })

  it('serves nothing without TLS, and closes during a pending handshake', async () => {
    const server = await open()
    await expect(fetch(`http://127.0.0.1:${server.port}/health/alive`)).rejects.toThrow()
    if (host === 'http') expect(server.counters()).toMatchObject({ 'refused.badRequest': 1, requests: 0 })
    const silent = servers.raw(server).resume()
    await ask(server, '/health/alive')
    await server.close()
    await waitFor(() => silent.destroyed)
  })

  it('serves only health checks without a token', async () => {
    const server = await open(READ)
    for (const [route, { GET }] of Object.entries(ROUTES)) {
      if (GET === undefined) continue
      const { status } = await ask(server, route.replace(/{.*}/, 'n1'), bearer('another-token-of-the-test'))
      expect([route, status]).toEqual([route, route.startsWith('/health/') ? 200 : 401])
    }
    expect((await ask(server, '/', {}, 'HEAD')).challenge).toMatch(/^Basic /)
    const stranger = follow(server)
    await waitFor(() => stranger.closed !== undefined)
    expect(stranger.items).toEqual([])
    for (const headers of [bearer(READ), bearer(TOKEN), login(READ)])
      expect((await ask(server, '/cluster/members', headers)).status).toBe(200)
  })

  it('refuses changes with the read token or Basic authentication', async () => {
    const server = await open(READ)
    for (const headers of [bearer(READ), login(TOKEN)])
      expect((await ask(server, '/cluster/leave', headers, 'POST')).status).toBe(401)
  })

  it('works with the command line, which names missing credentials', async () => {
    const { url } = await open(READ)
    const caFile = join(folder, 'ca.crt')
    writeFileSync(caFile, authority.pem)
    const state = async (flags: object) => (await connectAgent({ url, ...flags })).state()
    await expect(state({})).rejects.toThrow('--ca-file')
    await expect(state({ caFile })).rejects.toThrow('--token-file')
    await expect(state({ url: url.replace('https', 'http') })).rejects.toThrow('https://')
    const views = followNode(await connectAgent({ url, caFile, tokenFile: [READ] }))
    expect((await views.next()).value).toMatchObject({ state: { self: { nodeId: 'n1' } } })
    await views.return()
  })

  it('rejects setTls if it was started without TLS', async () => {
    const server = await servers.open(node)
    expect(() => server.setTls(first)).toThrow('started without tls')
    await expect(servers.open(node, { options: { tls: true } })).rejects.toThrow(
      'only in the options of joinCluster',
    )
  })
})

it.skipIf(!hasUws)(
  'uWebSockets.js leaves no temporary file, and keeps its certificates if none can be written',
  async () => {
    const servers = new Servers('uws')
    const own = mkdtempSync(join(folder, 'tmp-'))
    vi.stubEnv('TMPDIR', own)
    const server = await servers.open(node, { options: { tls: first } })
    expect(readdirSync(own)).toEqual([])
    vi.stubEnv('TMPDIR', join(own, 'missing'))
    expect(() => server.setTls(second)).toThrow('keeps its old certificates')
    expect((await ask(server, '/health/alive')).serial).toBe(serialOf(first))
    await servers.end()
  },
)
