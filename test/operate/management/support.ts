/** Test helpers: management servers of real nodes, and their clients. */
import diagnostics from 'node:diagnostics_channel'
import { connect, type Socket } from 'node:net'
import { WebSocket } from 'ws'
import { EVENT_CHANNEL } from '../../../src/cluster/events/hub.js'
import type { Membership } from '../../../src/cluster/membership.js'
import type { Controlled } from '../../../src/operate/control-socket/commands.js'
import type { ManagementExtras } from '../../../src/operate/management/answers.js'
import { MANAGEMENT_LIMITS, type ManagementLimits } from '../../../src/operate/management/limits.js'
import type { ManagementOptions } from '../../../src/operate/management/options.js'
import { type ManagementServer, openManagement } from '../../../src/operate/management/server.js'

export const TOKEN = 'a token of the test'.replaceAll(' ', '-')

export type HostChoice = 'http' | 'uws'

export interface ServerSetting {
  readonly limits?: Partial<ManagementLimits>
  readonly extras?: ManagementExtras
  readonly options?: ManagementOptions
}

/** Servers of one test on one host; `end` closes them. */
export class Servers {
  readonly #host: HostChoice
  readonly #open: ManagementServer[] = []
  readonly #clients: (Socket | WebSocket)[] = []

  constructor(host: HostChoice) {
    this.#host = host
  }

  async open(cluster: Membership | undefined, setting: ServerSetting = {}): Promise<ManagementServer> {
    const controlled: Controlled = {
      name: { cluster: 'orders', nodeId: 'n1' },
      cluster: () => cluster,
      leave: () => void cluster?.leave().catch(() => {}),
    }
    const { limits, extras, options } = setting
    const given = { listen: '127.0.0.1:0', token: TOKEN, host: this.#host, ...options }
    const server = await openManagement(controlled, given, extras, { ...MANAGEMENT_LIMITS, ...limits })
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
