/** Finds free TCP ports for many nodes at once. */
import { createServer } from 'node:net'

/** The range is below the default ephemeral ports, so outgoing connections cannot take a chosen port. */
const PORT_MIN = 20_000
const PORT_MAX = 32_000
/** Attempts per requested port. */
const TRIES_MAX = 20

/** Returns distinct ports that are currently free on `host` and not in `except`. */
export async function freePorts(
  count: number,
  host = '127.0.0.1',
  except: ReadonlySet<number> = new Set(),
): Promise<number[]> {
  const ports = new Set<number>()
  for (let tries = 0; ports.size < count; tries++) {
    if (tries > TRIES_MAX * count)
      throw new Error(`cannot find ${count} free ports between ${PORT_MIN} and ${PORT_MAX}`)
    const port = PORT_MIN + Math.floor(Math.random() * (PORT_MAX - PORT_MIN))
    if (!except.has(port) && (await isFree(port, host))) ports.add(port)
  }
  return [...ports].sort((a, b) => a - b)
}

/** Tests a port by binding it. */
function isFree(port: number, host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen({ port, host, exclusive: true }, () => server.close(() => resolve(true)))
  })
}
