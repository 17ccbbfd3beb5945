/** Test helpers: isolated control sockets, and their clients. */
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { SocketClient } from '../../../src/cli/operate/socket-client.js'
import type { Membership } from '../../../src/cluster/membership.js'
import type { Controlled } from '../../../src/operate/control-socket/commands.js'
import { serveSocket } from '../../../src/operate/management/socket.js'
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

type Served = Awaited<ReturnType<typeof serveSocket>>

/** Servers and folders of one test; `end` removes them. */
export class ControlServers {
  readonly folder = folderForFile()
  readonly #open: Served[] = []
  readonly #sockets: Socket[] = []

  async open(
    cluster: Partial<Membership> | undefined,
    limits: Parameters<typeof serveSocket>[2] = {},
  ): Promise<Served & { readonly client: SocketClient }> {
    const node = cluster && Object.assign(cluster, { closed: new Promise(() => {}) })
    const controlled: Controlled = {
      name: { cluster: 'orders', nodeId: 'n1' },
      cluster: () => node as Membership | undefined,
      leave: () => {},
    }
    const opened = await serveSocket(controlled, join(this.folder, `c${this.#open.length}`), limits)
    this.#open.push(opened)
    return { ...opened, client: new SocketClient(opened.path) }
  }

  /** A connection that reads only on demand. */
  raw({ path }: { readonly path: string }): Socket {
    const socket = connect(path).on('error', () => {})
    this.#sockets.push(socket)
    return socket
  }

  end(): void {
    for (const socket of this.#sockets) socket.destroy()
    for (const opened of this.#open) opened.close()
  }
}
