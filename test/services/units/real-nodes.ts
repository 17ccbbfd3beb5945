/** Real nodes of one cluster for the tests of a file, each with a disk of its own; after each test they are closed, and their disks removed. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach } from 'vitest'
import { type Cluster, type DowningStrategy, joinCluster } from '../../../src/index.js'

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
