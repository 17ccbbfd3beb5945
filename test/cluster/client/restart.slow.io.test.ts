/** A client whose members all crash, and restart at their addresses. */
import { describe, expect, test } from 'vitest'
import { type Cluster, connectCluster, joinCluster, keepMajority, message } from '../../../src/node/index.js'
import { reserveAddress } from '../../support/ports.js'

const who = message<void, string>('who')

describe.each(['native', 'net'] as const)('on the %s transport', (transport) => {
  const setup = (node: Cluster) => {
    node.handle(who, () => node.self.uid)
    node.sharded('where', { shards: 1, factory: () => ({ handle: () => node.self.uid }) })
  }
  const options = { name: 'shop', transport, downing: keepMajority(), setup }

  test.each(['its contact', 'another member'])(
    'a client finds the cluster at the address of %s',
    async (which) => {
      await using a = await joinCluster({ ...options, listen: await reserveAddress() })
      await using b = await joinCluster({
        ...options,
        listen: await reserveAddress(),
        seeds: [a.self.address],
      })
      await using client = await connectCluster({ name: 'shop', transport, contacts: [a.self.address] })
      await client.until((members) => members.filter(({ status }) => status === 'up').length === 2)
      const router = client.router()
      const entity = (await client.shardedProxy('where')).entity('one')
      await Promise.all([router.request(who), entity.request('')])
      await Promise.all([a.close(), b.close()])
      await client.until(() => client.contact === undefined)
      await expect(router.request(who)).rejects.toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE' })

      await using next = await joinCluster({
        ...options,
        listen: (which === 'its contact' ? a : b).self.address,
      })
      await client.until(() => client.contact?.uid === next.self.uid)
      expect(await router.request(who)).toBe(next.self.uid)
      expect(Buffer.from(await entity.request('')).toString()).toBe(next.self.uid)
    },
  )
})
