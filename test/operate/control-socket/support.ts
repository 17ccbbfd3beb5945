/** Test helpers: an isolated control socket and a raw client. */
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import type { Membership } from '../../../src/cluster/membership.js'
import type { Controlled } from '../../../src/operate/control-socket/commands.js'
import { CONTROL_LIMITS, type ServerLimits } from '../../../src/operate/control-socket/limits.js'
import type { ControlReply } from '../../../src/operate/control-socket/protocol.js'
import { type OpenedControl, openControl } from '../../../src/operate/control-socket/server.js'
import { folderForFile } from '../../support/folders.js'

/** Makes `controlFolders` look into `folder` only, until the function that it returns is called. */
export function useFolder(folder: string): () => void {
  const { TMPDIR, XDG_RUNTIME_DIR } = process.env
  const set = (name: string, value: string | undefined) => {
    if (value === undefined) delete process.env[name]
    else process.env[name] = value
  }
  set('TMPDIR', folder)
  set('XDG_RUNTIME_DIR', undefined)
  return () => {
    set('TMPDIR', TMPDIR)
    set('XDG_RUNTIME_DIR', XDG_RUNTIME_DIR)
  }
}

/** Reads replies only on demand, so that tests can cause backpressure. */
export class RawClient {
  readonly socket: Socket
  readonly #chunks: AsyncIterator<string, undefined>
  #text = ''

  constructor(path: string) {
    this.socket = connect(path)
    this.socket.setEncoding('utf8')
    this.socket.on('error', () => {})
    this.#chunks = this.socket.iterator({ destroyOnReturn: false }) as AsyncIterator<string, undefined>
  }

  send(text: string): this {
    this.socket.write(text)
    return this
  }

  /** The next reply. Rejects when the connection ends first. */
  async reply(): Promise<ControlReply & { readonly v: number }> {
    for (;;) {
      const end = this.#text.indexOf('\n')
      if (end !== -1) {
        const line = this.#text.slice(0, end)
        this.#text = this.#text.slice(end + 1)
        return JSON.parse(line)
      }
      const { value, done } = await this.#chunks.next()
      if (done === true) throw new Error('the connection has ended')
      this.#text += value
    }
  }

  /** Resolves once the server has ended the connection; what still came before that is thrown away. */
  async ended(): Promise<void> {
    while ((await this.#chunks.next()).done !== true) {}
  }
}

/** Servers and folders of one test; `end` removes them. */
export class ControlServers {
  readonly folder = folderForFile()
  readonly #open: OpenedControl[] = []
  readonly #clients: RawClient[] = []

  async open(
    cluster: Partial<Membership> | undefined,
    limits: Partial<ServerLimits> = {},
  ): Promise<OpenedControl> {
    const controlled: Controlled = {
      name: { cluster: 'orders', nodeId: 'n1' },
      cluster: () => cluster as Membership | undefined,
      leave: () => {},
    }
    const path = join(this.folder, `c${this.#open.length}`)
    const opened = await openControl(controlled, path, { ...CONTROL_LIMITS, ...limits })
    this.#open.push(opened)
    return opened
  }

  client({ path }: { readonly path: string }): RawClient {
    const client = new RawClient(path)
    this.#clients.push(client)
    return client
  }

  end(): void {
    for (const { socket } of this.#clients) socket.destroy()
    for (const opened of this.#open) opened.close()
  }
}

export function request(cmd: string, extra: object = {}, id = 1): string {
  return `${JSON.stringify({ v: 1, id, cmd, ...extra })}\n`
}
