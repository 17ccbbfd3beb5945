/** Busy polling on real sockets leaves the event loop to its other work. */
import { stat } from 'node:fs/promises'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { createTransport, text } from '../../../src/node/index.js'

it.each(['auto', 'net'] as const)(
  'timers, files and other peers are served during endless requests: %s',
  async (transport) => {
    const start = async () => {
      const node = await createTransport({
        listen: '127.0.0.1:0',
        transport,
        messaging: { busyPollMicros: 10_000 },
      })
      onTestFinished(() => node.close())
      node.handle('echo', (bytes) => bytes)
      return node
    }
    const [a, b, c] = await Promise.all([start(), start(), start()])
    let isOver = false
    const keepAsking = async () => {
      for (let n = 0; !isOver; n++) expect(text(await a.request(b.address, 'echo', `${n}`))).toBe(`${n}`)
    }
    await a.request(b.address, 'echo', '')
    const asking = keepAsking()
    await setTimeout(1)
    await setImmediate()
    await stat('.')
    expect(text(await c.request(b.address, 'echo', 'too'))).toBe('too')
    isOver = true
    await asking
  },
)
