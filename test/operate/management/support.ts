/** Test helpers: management servers of real nodes, and their clients. */
import diagnostics from 'node:diagnostics_channel'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { WebSocket } from 'ws'
import { EVENT_CHANNEL } from '../../../src/cluster/events/hub.js'
import type { Membership } from '../../../src/cluster/membership.js'
import type { Controlled } from '../../../src/operate/control-socket/commands.js'
import type { ManagementExtras } from '../../../src/operate/management/answers.js'
import { MANAGEMENT_LIMITS, type ManagementLimits } from '../../../src/operate/management/limits.js'
import type { ManagementOptions } from '../../../src/operate/management/options.js'
import { type ManagementServer, openManagement } from '../../../src/operate/management/server.js'
import { serveSocket } from '../../../src/operate/management/socket.js'
import { folderForFile } from '../../support/folders.js'

export const TOKEN = 'a token of the test'.replaceAll(' ', '-')

export type HostChoice = 'http' | 'uws'

/** A control socket takes no options and no extras. */
export type Served = HostChoice | 'socket'

export interface ServerSetting {
  readonly limits?: Partial<ManagementLimits>
  readonly extras?: ManagementExtras
  readonly options?: ManagementOptions
}

/** Servers of one test on one host; `end` closes them. */
export class Servers {
  readonly #host: Served
  readonly #open: ManagementServer[] = []
  readonly #clients: (Socket | WebSocket)[] = []

  constructor(host: Served) {
    this.#host = host
  }

  async open(cluster: Membership | undefined, setting: ServerSetting = {}): Promise<ManagementServer> {
    const controlled: Controlled = {
      name: { cluster: 'orders', nodeId: 'n1' },
      cluster: () => cluster,
      leave: () => void cluster?.leave().catch(() => {}),
    }
    const { limits, extras, options } = setting
    const host = this.#host
    const given = { listen: '127.0.0.1:0', token: TOKEN, ...options }
    const server =
      host === 'socket'
        ? await forwardedSocket(controlled, limits)
        : await openManagement(controlled, { host, ...given }, extras, { ...MANAGEMENT_LIMITS, ...limits })
    this.#open.push(server)
    return server
  }

  /** Items as they come. */
  follow(server: ManagementServer, query = ''): Follower {
    const client = new WebSocket(`ws://127.0.0.1:${server.port}/events${query}`)
    this.#clients.push(client)
    return new Follower(client)
  }

  raw(server: ManagementServer): Socket {
    const socket = connect(server.port, '127.0.0.1')
    socket.on('error', () => {})
    this.#clients.push(socket)
    return socket
  }

  async end(): Promise<void> {
    for (const client of this.#clients) 'terminate' in client ? client.terminate() : client.destroy()
    await Promise.all(this.#open.map((server) => server.close()))
  }
}

/** A control socket behind a loopback port, so that `fetch` and the other clients of the contracts reach it. */
async function forwardedSocket(
  controlled: Controlled,
  limits: ServerSetting['limits'],
): Promise<ManagementServer> {
  const { path, close, counters } = await serveSocket(controlled, join(folderForFile(), 'control'), limits)
  const forwarder = createServer({ allowHalfOpen: true }, (outer) => {
    const inner = connect({ path, allowHalfOpen: true })
    outer.on('error', () => inner.destroy()).pipe(inner)
    inner.on('error', () => outer.destroySoon()).pipe(outer)
  })
  await once(forwarder.listen(0, '127.0.0.1'), 'listening')
  const { port } = forwarder.address() as AddressInfo
  const closeBoth = async () => {
    close()
    forwarder.close()
  }
  return { url: `http://127.0.0.1:${port}`, port, host: 'http', counters, setTls: () => {}, close: closeBoth }
}

export class Follower {
  readonly client: WebSocket
  readonly items: { readonly type: string; readonly [field: string]: unknown }[] = []
  closed: { readonly code: number; readonly reason: string } | undefined

  constructor(client: WebSocket) {
    this.client = client
    client.on('message', (data) => this.items.push(JSON.parse(String(data))))
    client.on('close', (code, reason) => {
      this.closed = { code, reason: String(reason) }
    })
    client.on('error', () => {})
  }
}

/** Publishes an event in the node's name, bypassing its limits. */
export function emitAs({ self }: Membership, event: object): void {
  diagnostics.channel(EVENT_CHANNEL).publish({ uid: self.uid, event })
}

/** Asks for JSON. The server may change between requests. */
export function requester(server: () => ManagementServer) {
  return async (path: string, init?: RequestInit) => {
    const response = await fetch(`${server().url}${path}`, init)
    const text = await response.text()
    const headers = Object.fromEntries(response.headers)
    return { status: response.status, headers, body: text === '' ? undefined : JSON.parse(text) }
  }
}
