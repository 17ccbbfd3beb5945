/** Lost publications are reported under the application's topic. All times are virtual. */
import { expect, test } from 'vitest'
import { silent } from '../../../src/transport/network-options.js'
import { testCluster } from '../../support/test-cluster.js'

test('every lost publication names its topic, and the log sums them up', async () => {
  const lines: string[] = []
  const warn = (_facts: object, line: string) => void (line.includes('not delivered') && lines.push(line))
  await using cluster = await testCluster(3, { logger: { ...silent, warn } })
  const [a, , c] = cluster.nodes
  const lost = { 'skein:topic/small': 0, 'skein:topic/large': 0 } as Record<string, number>
  a.on('deadLetter', ({ topic, count }) => {
    lost[topic] = (lost[topic] ?? 0) + count
  })
  for (const name of ['small', 'large']) c.topic(name).subscribe(() => {})
  await cluster.advance(1000)
  cluster.crash(c)
  for (let count = 0; count < 400; count += 1) a.topic('small').publish('x')
  for (let count = 0; count < 2; count += 1) a.topic('large').publish(new Uint8Array(300_000))
  await cluster.advance(25_000)
  expect(lost).toEqual({ 'skein:topic/small': 400, 'skein:topic/large': 2 })
  expect(lines).toEqual([
    expect.stringMatching(/^a message \(topic "small", \d+ bytes\) to node-2/),
    expect.stringMatching(/^401 more message\(s\) \(topic "small", topic "large"\) to node-2/),
  ])
})
