/** Busy polling on real sockets leaves the event loop to its other work. */
import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { expect, it, onTestFinished } from 'vitest'
import { createTransport, text } from '../../../src/node/index.js'
import { Authority } from '../../transport/tls-certificates.js'

const LIBRARY = new URL('../../../dist/node/subpaths/transport.js', import.meta.url)
const SERVER = `
  const { parentPort, workerData } = require('node:worker_threads')
  import('${LIBRARY}').then(async ({ createTransport }) => {
    const node = await createTransport(workerData)
    node.handle('echo', (bytes) => bytes)
    parentPort.postMessage(node.address)
  })`

it.each(['tcp', 'unix', 'tls'])(
  'timers, files and other peers are served during endless requests: %s',
  async (carrier) => {
    const options = {
      listen: '127.0.0.1:0',
      unixSockets: carrier === 'unix',
      tls: carrier === 'tls' ? new Authority('polls').issue({ hosts: ['127.0.0.1'] }) : undefined,
      messaging: { busyPollMicros: 10_000 },
    }
    // A thread polls only for a peer on another thread.
    const server = new Worker(SERVER, { eval: true, workerData: options })
    onTestFinished(async () => void (await server.terminate()))
    const [address] = await once(server, 'message')
    await using a = await createTransport(options)
    await using b = await createTransport(options)
    let [calls, isOver] = [0, false]
    const ask = async () => expect(text(await a.request(address, 'echo', `${++calls}`))).toBe(`${calls}`)
    while (calls < 500) await ask()
    const asking = (async () => {
      while (!isOver) await ask()
    })()
    await setTimeout(1)
    await setImmediate()
    await stat('.')
    expect(text(await b.request(address, 'echo', 'too'))).toBe('too')
    isOver = true
    await asking
  },
)
