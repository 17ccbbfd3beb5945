/** What many streams and departed peers may keep in memory. */
import { expect, it } from 'vitest'
import { createTransport } from '../../../src/node/index.js'
import { waitFor } from '../../support/wait.js'
import { never, range, trio } from './support.js'

it('a stream beyond the first 1,024 buffers little, and still carries bulk data', async () => {
  const { test, a, b } = await trio({ messaging: { streamsMax: 1025 } })
  let made = 0
  b.handleStream('idle', never)
  b.handleStream('bulk', async function* () {
    for (; made < 1000; made += 1) yield new Uint8Array(1024)
  })
  for (const _ of range(1024)) a.stream(b.self, 'idle')
  const bulk = a.stream(b.self, 'bulk')
  expect(() => a.stream(b.self, 'idle')).toThrow('messaging.streamsMax')
  await test.advance(500)
  expect(made).toBeLessThanOrEqual(16)
  let bytes = 0
  const read = async () => {
    for await (const chunk of bulk) bytes += chunk.length
  }
  await test.advanceUntil(read())
  expect(bytes).toBe(1_024_000)
})

it.each(['native', 'net'] as const)('a peer that closes is forgotten (%s)', async (transport) => {
  await using hub = await createTransport({ listen: '127.0.0.1:0', transport })
  await using guest = await createTransport({ listen: '127.0.0.1:0', transport })
  hub.handle('ping', () => {})
  await guest.request(hub.address, 'ping', '')
  expect(hub.counters()['associationsEnded']).toBe(0)
  await guest.close()
  await waitFor(() => hub.counters()['associationsEnded'] === 1)
})
