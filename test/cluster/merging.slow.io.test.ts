/** When a cluster yields to another of the same name, its nodes join that cluster even without `rejoin`. */
import diagnostics from 'node:diagnostics_channel'
import { createServer, type Socket } from 'node:net'
import { afterEach, expect, it } from 'vitest'
import {
  type Cluster,
  type DiagnosticsMessage,
  type JoinOptions,
  joinCluster,
  keepMajority,
} from '../../src/node/index.js'
import { reservePorts } from '../support/ports.js'
import { waitFor } from '../support/wait.js'
import { QUICK } from './support.js'

const nodes: Cluster[] = []

afterEach(async () => {
  await Promise.all(nodes.splice(0).map((node) => node.close()))
})

async function start(options: Partial<JoinOptions> & Pick<JoinOptions, 'listen'>): Promise<Cluster> {
  const node = await joinCluster({
    name: `giving-way-${process.pid}`,
    downing: keepMajority({ stableAfterMs: 1000 }),
    seedNodeTimeoutMs: 200,
    ...QUICK,
    ...options,
  })
  nodes.push(node)
  return node
}

it('two separately founded clusters merge, and registrations keep working', async () => {
  const [first, second] = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string]
  // The node starts alone, because the other seed refuses connections.
  const a = await start({ listen: first, nodeId: 'a', seeds: [first, second] })
  const b = await start({ listen: second, nodeId: 'b' })
  const all = [a, b]
  const reported: string[] = []
  for (const node of all) {
    node.handle('who', () => Buffer.from(node.self.nodeId))
    node.on('otherCluster', ({ outcome }) => reported.push(outcome))
    node.on('rejoining', ({ reason }) => reported.push(reason))
    node.on('rejoined', ({ self }) => reported.push(self.nodeId))
  }
  await waitFor(() =>
    all.every(({ state }) => state.members.filter(({ status }) => status === 'up').length === 2),
  )
  expect(reported).toContain('yielded')
  expect(reported.filter((type) => type === 'yielded')).toHaveLength(1)
  expect(Buffer.from(await a.request('b', 'who', Buffer.alloc(0))).toString()).toBe('b')
  expect(Buffer.from(await b.request('a', 'who', Buffer.alloc(0))).toString()).toBe('a')
})

it('a node that waits for a silent seed founds a cluster after foundAloneAfterMs', async () => {
  const sockets: Socket[] = []
  const mute = createServer((socket) => void sockets.push(socket.on('error', () => {})))
  // Of two seeds, only the lower address may found a cluster alone. This node gets the higher one.
  const [silent, own] = await reservePorts(2)
  await new Promise<void>((resolve) => mute.listen(silent, '127.0.0.1', resolve))
  const waits: (number | undefined)[] = []
  const listener = (message: unknown) => {
    const { event } = message as DiagnosticsMessage
    if (event.type === 'foundingWaits') waits.push(event.foundsInMs)
  }
  diagnostics.subscribe('skein:event', listener)
  try {
    const beganMs = performance.now()
    const seeds = [own, silent].map((port) => `127.0.0.1:${port}`)
    const node = await start({ listen: seeds[0]!, seeds, foundAloneAfterMs: 4000 })
    expect(node.self.status).toBe('up')
    expect(performance.now() - beganMs).toBeGreaterThan(3900)
    expect(waits[0]).toBeLessThan(4000)
  } finally {
    diagnostics.unsubscribe('skein:event', listener)
    for (const socket of sockets) socket.destroy()
    mute.close()
  }
})
