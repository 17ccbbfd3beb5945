/** Probes, subscribers, the control socket and the data directory keep working across a rejoin. */
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { staticDiscovery } from '../../../src/discovery/static.js'
import {
  type Cluster,
  type JoinOptions,
  joinCluster,
  keepMajority,
  serveControl,
} from '../../../src/node/index.js'
import { QUICK } from '../../cluster/support.js'
import { folderForFile } from '../../support/folders.js'
import { reserveAddress, reservePorts } from '../../support/ports.js'
import { waitFor } from '../../support/wait.js'

const folder = folderForFile()
const nodes: Cluster[] = []

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.close()))
})

async function start(nodeId: string, port: number, options: Partial<JoinOptions>): Promise<Cluster> {
  const node = await joinCluster({
    name: `rejoin-${process.pid}`,
    nodeId,
    listen: await reserveAddress(),
    downing: keepMajority({ stableAfterMs: 1000 }),
    management: { listen: `127.0.0.1:${port}` },
    ...QUICK,
    ...options,
  })
  nodes.push(node)
  return node
}

test('with a bootstrap that finds the cluster again, twice', async () => {
  const ports = await reservePorts(2)
  const bootstrap = {
    discovery: staticDiscovery(ports.map((port) => `127.0.0.1:${port}`)),
    requiredContactPoints: 2,
    probeIntervalMs: 100,
    stableMarginMs: 200,
    lookupIntervalMs: 100,
    probeTimeoutMs: 500,
  }
  const [a, b] = await Promise.all([
    start('a', ports[0]!, { bootstrap }),
    start('b', ports[1]!, { bootstrap, rejoin: true, dataDir: join(folder, 'b') }),
  ])
  await waitFor(() => [a, b].every(({ state }) => state.members.length === 2))
  const url = `http://127.0.0.1:${ports[1]}`
  const control = await serveControl(b, { path: join(folder, 'control') })
  const leave = new AbortController()
  const headers = { accept: 'text/event-stream' }
  const followed = await fetch(`${url}/events?type=rejoining,rejoined`, { headers, signal: leave.signal })
  let text = ''
  void followed
    .body!.pipeThrough(new TextDecoderStream())
    .pipeTo(
      new WritableStream({
        write(chunk) {
          text += chunk
        },
      }),
    )
    .catch(() => {})
  await waitFor(() => text.includes('snapshot'))
  for (const round of [1, 2]) {
    const { uid } = b.self
    const whileOut = new Promise<Response>((resolve, reject) =>
      b.once('rejoining', () => void fetch(`${url}/health/ready`).then(resolve, reject)),
    )
    a.down('b')
    expect((await whileOut).status).toBe(503)
    await waitFor(() => b.self.uid > uid && b.self.status === 'up')
    expect((await fetch(`${url}/health/ready`)).status).toBe(200)
    await waitFor(() => text.split('"type":"rejoined"').length === round + 1)
    expect(text.split('"type":"rejoining"')).toHaveLength(round + 1)
  }
  expect(b.counters()['events.rejoined']).toBe(2)
  leave.abort()
  control.close()
})
