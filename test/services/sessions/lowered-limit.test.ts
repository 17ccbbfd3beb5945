import { expect, test } from 'vitest'
import { silent } from '../../../src/transport/network-options.js'
import { testCluster } from '../../support/test-cluster.js'

test('an outbox names the limit that its stored message needs, and delivers it under that limit', async () => {
  const warnings: string[] = []
  const logger = { ...silent, warn: (_: unknown, text?: string) => void warnings.push(`${text}`) }
  await using run = await testCluster({ nodes: 1, dataDir: 'data', logger })
  let [node] = run.nodes
  const open = () => run.advanceUntil(node.session('late', { durable: 'orders' }))
  const first = await open()
  first.send('order', new Uint8Array(100_000))
  await run.advanceUntil(first.stored())
  const limits = () =>
    warnings.flatMap((text) => /Raise messageBytesMax to at least (\d+)/.exec(text)?.[1] ?? [])

  node = await run.restart(node, { messaging: { messageBytesMax: 65_536 } })
  await open()
  const messaging = { messageBytesMax: Number(limits()[0]) }
  node = await run.restart(node, { messaging })
  const lengths: number[] = []
  const late = await run.add({ nodeId: 'late', messaging })
  late.handle('order', (bytes) => void lengths.push(bytes.length))
  await run.advanceUntil((await open()).flushed())
  expect(lengths).toEqual([100_000])
  expect(limits()).toHaveLength(1)
})
