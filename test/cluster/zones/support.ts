import type { Cluster } from '../../../src/node/index.js'
import type { TestCluster } from '../../../src/node/subpaths/testing.js'

export const ZONES = ['a', 'b', 'c']

export function inZone(test: Pick<TestCluster, 'running'>, zone: string): readonly Cluster[] {
  return test.running.filter(({ self }) => self.zone === zone)
}

/** One way, between all nodes of different zones. */
export function setDistance(test: Pick<TestCluster, 'nodes' | 'network'>, ms: number): void {
  for (const { self: a } of test.nodes)
    for (const { self: b } of test.nodes)
      if (a.zone !== b.zone) test.network.setLatency(a.address, b.address, { minMs: ms, maxMs: ms })
}

/** Collects a node's later events of the matching types. */
export function record(node: Cluster, types: RegExp): { readonly type: string }[] {
  const reported: { readonly type: string }[] = []
  void (async () => {
    for await (const event of node.events()) if (types.test(event.type)) reported.push(event)
  })()
  return reported
}
