import { once } from 'node:events'
import { connect, type LookupFunction } from 'node:net'
import { expect, test } from 'vitest'
import { objectSnapshots } from '../../../src/services/snapshots/object/object-snapshots.js'
import { reservePorts } from '../../support/ports.js'

test('a store that is unreachable at all addresses reports each reason', async () => {
  const [port] = await reservePorts(1)
  const addresses = ['127.0.0.1', '::1'].map((address, i) => ({ address, family: 4 + 2 * i }))
  const lookup: LookupFunction = (_host, _options, found) => found(null, addresses)
  const fail = () => once(connect({ host: 'store', port: port!, lookup }), 'connect') as Promise<never>
  const store = objectSnapshots({ get: fail, put: fail, delete: fail })
  await expect(store.claim('job', { nodeId: 'a', uid: '0000000000000001' })).rejects.toThrow(
    `are intact: connect ECONNREFUSED 127.0.0.1:${port}, `,
  )
})
