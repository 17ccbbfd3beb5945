/** A client's router connects before its first call. */
import { expect, test } from 'vitest'
import { connectCluster, joinCluster, manual } from '../../../src/node/index.js'
import { waitFor } from '../../support/wait.js'
import { NATIVE_MISSING } from '../support.js'

test.for(['native', 'net'] as const)(
  '%s: it connects to a new member, and reconnects',
  async (transport, { skip }) => {
    skip(transport === 'native' && NATIVE_MISSING, 'needs the addon')
    const options = { name: 'shop', listen: '127.0.0.1:0', transport, downing: manual() }
    await using contact = await joinCluster(options)
    const seeds = [contact.self.address]
    await using client = await connectCluster({ name: 'shop', transport, contacts: seeds })
    client.router('worker')
    // This member closes the lane long before the client's keep-alive is due.
    await using worker = await joinCluster({
      ...options,
      seeds,
      roles: ['worker'],
      messaging: { laneIdleMs: 300 },
    })
    const connected = () => client.peers().filter(({ lanes }) => lanes?.some(({ isSystem }) => !isSystem))
    for (const count of [1, 0, 1]) await waitFor(() => connected().length === count)
    expect(connected().map(({ uid }) => uid)).toEqual([worker.self.uid])
    expect(client.counters()['messagesOut']).toBe(0)
  },
)
