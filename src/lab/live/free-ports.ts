/** Ports for many nodes at once. */
import { createServer } from 'node:net'

/** Below the range from which kernels take the ports of outgoing connections, so that no dial of a node takes one. */
const PORT_MIN = 20_000
const PORT_MAX = 32_000
/** For each port that is wanted. */
const TRIES_MAX = 20

/** Distinct ports that nobody listens on now at `host`, and that are not among `except`. */
export async function freePorts(
  count: number,
  host = '127.0.0.1',
  except: ReadonlySet<number> = new Set(),
): Promise<number[]> {
  const ports = new Set<number>()
  for (let tries = 0; ports.size < count; tries++) {
    if (tries > TRIES_MAX * count)
      throw new Error(`no ${count} free ports between ${PORT_MIN} and ${PORT_MAX}`)
    const port = PORT_MIN + Math.floor(Math.random() * (PORT_MAX - PORT_MIN))
    if (!except.has(port) && (await isFree(port, host))) ports.add(port)
  }
  return [...ports].sort((a, b) => a - b)
}

/** Asks by binding: the only answer that holds. */
function isFree(port: number, host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen({ port, host, exclusive: true }, () => server.close(() => resolve(true)))
  })
}
