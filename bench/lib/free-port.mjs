// A port of 127.0.0.1 that nobody holds just now, for those who must name it before they listen. It is none of those that Linux gives away by
// itself, from 32768 on: whoever listens on port 0 or dials meanwhile could get the same.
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
