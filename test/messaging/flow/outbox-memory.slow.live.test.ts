/** Real nodes take their outbox budget from the memory limit. A process reads it once, so this file runs alone. */
import { beforeEach, expect, it, vi } from 'vitest'
import { testCluster } from '../../support/test-cluster.js'
import { ends, WAYS } from '../live-ends.js'

const MIB = 2 ** 20
const DOCUMENT = new Uint8Array(MIB)

// A test cannot move its process into a container.
beforeEach(() => void vi.spyOn(process, 'constrainedMemory').mockReturnValue(48 * MIB))

it.each(WAYS)('%s: a burst is refused beyond half of the limit, and drain() makes room', async (way) => {
  const { a, b, to } = await ends(way)
  let [sent, received] = [0, 0]
  b.handle('document', () => void received++)
  b.handle('count', () => '')
  await a.request(to, 'count', DOCUMENT)
  expect(() => {
    for (; sent < 30; sent++) a.send(to, 'document', DOCUMENT)
  }).toThrow(/memory limit/)
  await a.peer(to).drain()
  await a.request(to, 'count', DOCUMENT)
  expect(sent).toBeGreaterThanOrEqual(24)
  expect(received).toBe(sent)
})

it('a test cluster ignores the limit', async () => {
  const { nodes } = await testCluster({ nodes: 2 })
  expect(() => {
    for (let sent = 0; sent < 30; sent++) nodes[0]!.send(nodes[1]!.self, 'document', DOCUMENT)
  }).not.toThrow()
})
