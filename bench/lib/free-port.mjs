// Finds a free loopback port for a process that must know its port before it listens. The port is below
// Linux's ephemeral range, so the kernel cannot assign it to another socket in the meantime.
import { randomInt } from 'node:crypto'
import { createServer } from 'node:net'

const TRIES = 100

export async function freePort() {
  for (let tried = 0; tried < TRIES; tried += 1) {
    const port = randomInt(10_000, 27_000)
    if (await isFree(port)) return port
  }
  throw new Error(`none of ${TRIES} ports of 127.0.0.1 was free`)
}

function isFree(port) {
  const server = createServer()
  return new Promise((resolve) => {
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}
