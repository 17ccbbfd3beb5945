/** Starts real nodes with separate data directories, and cleans them up after each test. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach } from 'vitest'
import { type Cluster, type DowningStrategy, joinCluster } from '../../../src/node/index.js'

export function realNodes(name: string, downing: () => DowningStrategy) {
  const folder = mkdtempSync(join(tmpdir(), `skein-${name}-`))
  const nodes: Cluster[] = []

  afterEach(async () => {
    await Promise.all(nodes.splice(0).map((node) => node.close()))
    rmSync(folder, { recursive: true, force: true })
  })

  return async (nodeId: string, seed?: Cluster): Promise<Cluster> => {
    const node = await joinCluster({
      name,
      nodeId,
      listen: '127.0.0.1:0',
      seeds: seed && [`127.0.0.1:${seed.self.address.port}`],
      downing: downing(),
      dataDir: join(folder, nodeId),
    })
    nodes.push(node)
    return node
  }
}
