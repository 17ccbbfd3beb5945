/** What a server beyond loopback shows without a token. The tests reach it over loopback. */
import { once } from 'node:events'
import { Gauge, Registry } from 'prom-client'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { urlClient } from '../../../src/cli/operate/url-client.js'
import { createTransport, joinCluster, manual } from '../../../src/node/index.js'
import type { ManagementOptions } from '../../../src/operate/management/options.js'
import { ROUTES } from '../../../src/operate/management/routes.js'
import { serveManagement } from '../../../src/operate/management/server.js'
import { folderForTest } from '../../support/folders.js'
import { reserveAddress } from '../../support/ports.js'
import { waitFor } from '../../support/wait.js'
import { type HostChoice, TOKEN } from './support.js'

const OPEN = ['/bootstrap/contact', '/health/alive', '/health/ready', '/health/startup', '/metrics']
const READS = Object.keys(ROUTES).filter((path) => ROUTES[path]!.GET !== undefined)
const BEARER = { authorization: `Bearer ${TOKEN}` }
const PRIVATE = 'anna@example.com'

/** The paths that are not refused for lack of a token. */
async function served(url: string, headers = {}): Promise<string[]> {
  const statuses = await Promise.all(
    READS.map(async (path) => (await fetch(url + path.replace(/\{.*/, 'x'), { headers })).status),
  )
  return READS.filter((_, i) => statuses[i] !== 401 && statuses[i] !== 403)
}

async function firstEvent(url: string, headers = {}): Promise<string> {
  const socket = new WebSocket(`${url.replace('http', 'ws')}/events`, { headers })
  onTestFinished(() => socket.terminate())
  return once(socket, 'message').then(String, String)
}

export function describeAccess(host: HostChoice): void {
  async function member(options: ManagementOptions, listenHost = '0.0.0.0') {
    const { port } = await reserveAddress()
    const management = { listen: `${listenHost}:${port}`, host, ...options }
    const node = await joinCluster({
      name: 'shop',
      listen: '127.0.0.1:0',
      dataDir: folderForTest(),
      management,
    })
    onTestFinished(() => node.close())
    return { node, url: `http://127.0.0.1:${port}` }
  }

  test('without any token, only health, metrics and bootstrap are served', async () => {
    const { url } = await member({})
    expect(await served(url, BEARER)).toEqual(OPEN)
    expect(await firstEvent(url)).toContain('403')
    await expect(urlClient(url, undefined).request('/cluster/units')).rejects.toThrow(
      '--management-token-file',
    )
  })

  test('the token opens the rest, also as the password of a browser', async () => {
    const { url } = await member({ token: TOKEN })
    const browser = { authorization: `Basic ${btoa(`anyone:${TOKEN}`)}` }
    expect(await served(url)).toEqual(OPEN)
    expect(await firstEvent(url)).toContain('401')
    expect((await fetch(url)).headers.get('www-authenticate')).toMatch(/^Basic/)
    await expect(urlClient(url, undefined).request('/cluster/units')).rejects.toThrow('--token-file')
    for (const headers of [BEARER, browser]) {
      expect(await served(url, headers)).toEqual(READS)
      expect(await firstEvent(url, headers)).toContain('snapshot')
    }
  })

  test('a read token also closes metrics and bootstrap', async () => {
    const { url } = await member({ readToken: TOKEN })
    expect(await served(url)).toEqual(OPEN.filter((path) => path.startsWith('/health/')))
  })

  test('a host name counts as the address that it resolves to', async () => {
    expect(await served((await member({}, '0x7f000001')).url)).toEqual(READS)
    expect(await served((await member({}, '0x0')).url)).toEqual(OPEN)
  })

  test('what is open shows no lock name, entity id or error text', async () => {
    const { node, url } = await member({ token: TOKEN })
    const fail = () => {
      throw new Error(`duplicate key ${PRIVATE}`)
    }
    await node.lock(`checkout:${PRIVATE}`)
    node.handle('signUp', fail)
    await expect(node.request(node.self, 'signUp', '')).rejects.toThrow(PRIVATE)
    await expect(node.sharded('carts', { factory: fail }).entity(PRIVATE).request('')).rejects.toThrow()
    const read = async (path: string, headers = {}) => (await fetch(url + path, { headers })).text()
    expect(await read('/cluster/units', BEARER)).toContain(PRIVATE)
    expect(await read('/metrics')).toContain('carts')
    for (const path of OPEN) expect(await read(path)).not.toContain(PRIVATE)
  })

  test('only a token shows why a node is not ready', async () => {
    const { port } = await reserveAddress()
    const url = `http://127.0.0.1:${port}`
    const stop = new AbortController()
    const discovery = {
      name: 'registry',
      lookup: () => Promise.reject(new Error(`no access for ${PRIVATE}`)),
    }
    const joining = joinCluster({
      name: 'shop',
      listen: '127.0.0.1:0',
      management: { listen: `0.0.0.0:${port}`, host, token: TOKEN },
      bootstrap: { discovery, requiredContactPoints: 1 },
      downing: manual(),
      signal: stop.signal,
    }).catch(() => {})
    onTestFinished(async () => {
      stop.abort()
      await joining
    })
    const read = (path: string, headers = {}) =>
      fetch(url + path, { headers }).then((one) => one.text(), String)
    await waitFor(async () => (await read('/health/ready', BEARER)).includes(PRIVATE), { intervalMs: 50 })
    for (const path of OPEN) expect(await read(path)).not.toContain(PRIVATE)
    expect(await read('/health/startup')).toContain('send a token')
  })

  test("a transport's server is closed alike, and hides the error of a metric", async () => {
    await using transport = await createTransport()
    const registry = new Registry()
    const collect = () => Promise.reject(new Error(PRIVATE))
    new Gauge({ name: 'orders', help: 'Orders', registers: [registry], collect })
    const { port } = await serveManagement(transport, { listen: '0.0.0.0:0', host, registry })
    const get = (path: string) => fetch(`http://127.0.0.1:${port}${path}`)
    expect([(await get('/health/ready')).status, (await get('/openapi.json')).status]).toEqual([200, 403])
    const metrics = await get('/metrics')
    expect([metrics.status, await metrics.text()]).toEqual([500, expect.not.stringContaining(PRIVATE)])
  })
}
