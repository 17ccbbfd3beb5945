/** Ports that stay free while a test does not listen on them: before a start, or during a restart. */
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Server } from 'node:net'
import type { Address } from '../../src/base/address.js'

const HOST = '127.0.0.1'
/** The range is below the kernel's ephemeral ports, and below the ports that `skein` commands choose. */
const PORT_MIN = 11_000
const BLOCK_SIZE = 100
const BLOCKS = 90

function tryListen(port: number): Promise<Server | undefined> {
  const server = createServer((socket) => socket.destroy())
  return once(server.listen(port, HOST), 'listening').then(
    () => server,
    () => undefined,
  )
}

/** A process owns a block while it listens on the block's first port, which it does until it exits. */
async function* ownPorts(): AsyncGenerator<number, void> {
  const start = randomInt(BLOCKS)
  for (let block = start; block < start + BLOCKS; block++) {
    const first = PORT_MIN + (block % BLOCKS) * BLOCK_SIZE
    const lock = await tryListen(first)
    if (lock === undefined) continue
    lock.unref()
    for (let port = first + 1; port < first + BLOCK_SIZE; port++) {
      const probe = await tryListen(port)
      if (probe === undefined) continue
      await once(probe.close(), 'close')
      yield port
    }
  }
}

const owned = ownPorts()

/**
 * Returns a free loopback address that no other test receives, in this process or another. A call can leave
 * one descriptor open, so make it before a test counts descriptors.
 */
export async function reserveAddress(): Promise<Address> {
  const { done, value: port } = await owned.next()
  if (done) throw new Error(`no block of ports from ${PORT_MIN} is free. End other test runs`)
  return { host: HOST, port }
}

/** Returns the ports of `count` reserved addresses, in ascending order. */
export async function reservePorts(count: number): Promise<number[]> {
  const addresses = await Promise.all(Array.from({ length: count }, reserveAddress))
  return addresses.map(({ port }) => port).sort((a, b) => a - b)
}
