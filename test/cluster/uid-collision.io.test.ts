/** A node that draws the uid of a member joins with another one. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { startOf } from '../../src/base/address.js'
import { nextUid } from '../../src/transport/incarnation.js'
import { waitFor } from '../support/wait.js'
import { NATIVE_MISSING, Nodes, statuses } from './support.js'

/**
 * Uses up all uids of the cluster up to a future millisecond. The generator then counts on from there, so the
 * same `aheadMs` leads to the same next uid.
 */
function exhaustUids(cluster: string, aheadMs: number): void {
  // This evicts the cluster's last uid, which another process would not know.
  for (let i = 0; i < 1024; i++) nextUid(`other-${i}`)
  const clock = vi.spyOn(Date, 'now').mockReturnValue(aheadMs)
  let uid = nextUid(cluster)
  while (startOf(uid) === aheadMs) uid = nextUid(cluster)
  clock.mockRestore()
}

describe.each(['net', 'native'] as const)('%s', (transport) => {
  const nodes = new Nodes(transport)
  afterEach(() => nodes.end())

  it.skipIf(transport === 'native' && NATIVE_MISSING)(
    'joins, and the member keeps its incarnation',
    async () => {
      const aheadMs = Date.now() + 600_000
      const a = await nodes.join({ nodeId: 'a' })
      exhaustUids(nodes.name, aheadMs)
      const b = await nodes.join({ nodeId: 'b' }, [a])
      const { uid } = b.self
      exhaustUids(nodes.name, aheadMs)
      const c = await nodes.join({ nodeId: 'c' }, [a])
      await waitFor(() => [a, b, c].every((node) => statuses(node.state) === 'up,up,up'))
      expect(b.self.uid).toBe(uid)
      expect(BigInt(`0x${c.self.uid}`)).toBeGreaterThan(BigInt(`0x${uid}`))
    },
  )
})
