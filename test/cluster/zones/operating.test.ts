import { Registry } from 'prom-client'
import { expect, it } from 'vitest'
import { clusterFacts } from '../../../src/cli/operate/explain-lines.js'
import { manual } from '../../../src/node/index.js'
import { collectCluster } from '../../../src/operate/metrics/index.js'
import { testCluster } from '../../support/test-cluster.js'

it('a lost zone and a lost centre are named in the log, the explanation and the metrics', async () => {
  const sites = [{ zone: 'a' }, { zone: 'b' }, { zone: 'c' }, { dataCenter: 'us' }]
  const warned: string[] = []
  const logger = {
    debug() {},
    info() {},
    error() {},
    warn: (_: unknown, text: string) => void warned.push(text),
  }
  await using test = await testCluster(4, (i) => ({
    dataCenter: 'eu',
    downing: manual(),
    ...sites[i],
    ...(i === 0 && { logger }),
  }))
  const [node] = test.nodes
  const registry = new Registry()
  collectCluster(node, { registry })
  test.cut(node)
  await test.advance(15_000)
  expect(warned.join('\n')).toMatch(
    /zones b and c cannot be reached from zone a.*data centre us cannot be reached/s,
  )
  expect(Object.fromEntries(clusterFacts(node.explain()))).toMatchObject({
    zones: [
      'a: 1 member, this node among them',
      expect.stringMatching(/^b: cannot/),
      expect.stringMatching(/^c: cannot/),
    ],
    'data centres': [expect.stringMatching(/^us: cannot be reached/)],
  })
  const metrics = await registry.metrics()
  expect(metrics).toMatch(/^skein_zone_unreachable\{skein_cluster="test\/eu".*zone="a"\} 0$/m)
  expect(metrics).toMatch(/^skein_zone_unreachable\{.*zone="b"\} 1$/m)
  expect(metrics).toMatch(/^skein_data_center_unreachable\{.*center="us"\} 1$/m)
})
