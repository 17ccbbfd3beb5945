/** Closing a crashed node of `memoryNetwork` does not hang. */
import { describe, expect, it } from 'vitest'
import { type Cluster, joinCluster, manual } from '../../src/node/index.js'
import { memoryNetwork, type TestNetwork } from '../../src/node/subpaths/testing.js'

async function pair(): Promise<readonly [TestNetwork, Cluster, Cluster]> {
  const network = memoryNetwork()
  const start = (listen: string) =>
    joinCluster({
      name: 'test',
      listen,
      seeds: ['10.0.0.1:1'],
      downing: manual(),
      transport: network.transport,
    })
  return [network, await start('10.0.0.1:1'), await start('10.0.0.2:1')]
}

describe('close settles after a crash', () => {
  it('if the peer has closed and was removed', async () => {
    const [network, a, b] = await pair()
    await b.close()
    const removed = new Promise((resolve) => a.once('memberRemoved', resolve))
    a.down(b.self)
    await removed
    network.crash(a.self.address)
    await a.close()
    expect((await a.closed).reason).toBe('closed')
  })

  it('if the peer is alive and a data lane is open', async () => {
    const [network, a, b] = await pair()
    b.handle('echo', (bytes) => bytes.slice())
    await a.request(b.self, 'echo', Uint8Array.of(1))
    network.crash(a.self.address)
    await Promise.all([a.close(), b.close()])
    expect((await a.closed).reason).toBe('closed')
  })

  it.each(['crash', 'resume'] as const)('if it began during a pause that a %s ends', async (end) => {
    const [network, a, b] = await pair()
    const { address } = a.self
    network.pause(address)
    const closed = a.close()
    await new Promise((resolve) => b.once('memberRemoved', resolve).down(a.self))
    network[end](address)
    await Promise.all([closed, b.close()])
    expect(network.isPaused(address)).toBe(false)
  })
})
