// nats 2, with a nats-server that the server process starts and stops. The broker's CPU time is included.
import { spawn, spawnSync } from 'node:child_process'
import { connect as natsConnect } from 'nats'
import { freePort } from '../../../lib/free-port.mjs'

export const name = 'nats'
export const modes = ['']

const UNFLUSHED_BYTES_MAX = 1024 * 1024
const START_TIMEOUT_MS = 10_000

export function missing() {
  return spawnSync('nats-server', ['--version']).error === undefined
    ? undefined
    : 'no nats-server on the PATH'
}

/** Resolves when the broker accepts connections. */
export async function startBroker() {
  const port = await freePort()
  const broker = spawn('nats-server', ['-a', '127.0.0.1', '-p', String(port)], { stdio: 'ignore' })
  process.once('exit', () => broker.kill('SIGKILL'))
  const address = `127.0.0.1:${port}`
  await (await whenUp(() => natsConnect({ servers: address, noAsyncTraces: true }))).close()
  return { address, children: [broker.pid], close: () => broker.kill('SIGKILL') }
}

export async function serve({ onMessage, onRequest, receivers = 1 }) {
  const broker = await startBroker()
  const { address } = broker
  const connection = await natsConnect({ servers: address, noAsyncTraces: true })
  const others = Array.from({ length: receivers - 1 }, () =>
    natsConnect({ servers: address, noAsyncTraces: true }),
  )
  for (const receiver of [connection, ...(await Promise.all(others))])
    receiver.subscribe('sink', { callback: (_, message) => onMessage(message.data) })
  const respond = (_, message) => {
    const answer = onRequest(message.data)
    if (answer instanceof Promise) answer.then((bytes) => message.respond(bytes))
    else message.respond(answer)
  }
  connection.subscribe('echo', { callback: respond })
  await connection.flush()
  return broker
}

export async function connect(address) {
  const connection = await natsConnect({ servers: address, noAsyncTraces: true })
  let unflushed = 0
  return {
    request: async (bytes) => (await connection.request('echo', bytes, { timeout: 30_000 })).data,
    send: (bytes) => {
      connection.publish('sink', bytes)
      unflushed += bytes.length
      return unflushed < UNFLUSHED_BYTES_MAX
    },
    drain: async () => {
      unflushed = 0
      await connection.flush()
    },
    close: () => connection.close(),
  }
}

async function whenUp(attempt) {
  const deadline = performance.now() + START_TIMEOUT_MS
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      if (performance.now() > deadline) throw error
      await new Promise((resolve) => setTimeout(resolve, 50))
    }
  }
}
