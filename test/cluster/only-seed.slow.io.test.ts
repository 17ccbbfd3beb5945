/** Which live nodes listen before they found a cluster. What comes of that is in `../membership/founding/only-seed.test.ts`. */
import { expect, it } from 'vitest'
import { joinCluster } from '../../src/node/index.js'
import { reservePorts } from '../support/ports.js'

/** Its only seed is its own address, which it never dials. */
async function joinAlone(options: object) {
  const [port] = await reservePorts(1)
  return joinCluster({
    name: 'alone',
    listen: `127.0.0.1:${port}`,
    advertise: `seed.invalid:${port}`,
    ...options,
  })
}

it.each([{}, { management: { listen: '127.0.0.1:0' } }])(
  'listens first where other hosts can know it: %j',
  async (options) => {
    const startedMs = performance.now()
    const cluster = await joinAlone(options)
    const tookMs = performance.now() - startedMs
    await cluster.close()
    // No timer is early, however busy the machine.
    expect(tookMs).toBeGreaterThan(990)
  },
)

it('founds its cluster even with a joinTimeoutMs below one second', async () => {
  const cluster = await joinAlone({ joinTimeoutMs: 900 })
  const { status } = cluster.self
  await cluster.close()
  expect(status).toBe('up')
})
