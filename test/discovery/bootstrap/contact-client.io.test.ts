/** How probes use connections. */
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { Address } from '../../../src/base/address.js'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import { ContactClient } from '../../../src/discovery/bootstrap/contact-client.js'
import { PeriodicDiscovery } from '../../../src/discovery/bootstrap/periodic-discovery.js'
import type { ClusterState } from '../../../src/membership/model/model.js'
import { waitFor } from '../../support/wait.js'

const self = { uid: '0000000000000001', nodeId: 'n1', address: { host: '127.0.0.1', port: 1 } }
const other = { uid: '0000000000000002', nodeId: 'n2', address: '127.0.0.1:2' }
const answer = { cluster: 'w', ...other, members: [other.address], mayFound: false, founder: null }

let server: Server
let point: Address
let status = 200
const asked = { questions: 0, connections: 0, open: 0 }

beforeEach(async () => {
  Object.assign(asked, { questions: 0, connections: 0, open: 0 })
  status = 200
  server = createServer((_, response) => {
    asked.questions += 1
    response.statusCode = status
    response.end(JSON.stringify(answer))
  })
  server.on('connection', (socket) => {
    asked.connections += 1
    asked.open += 1
    socket.on('error', () => {})
    socket.once('close', () => {
      asked.open -= 1
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  point = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
})

afterEach(() => {
  server.closeAllConnections()
  server.close()
})

it('reuses one connection, and reconnects after a disconnect or failure', async () => {
  const client = new ContactClient(5000)
  const ask = () => client.ask(point, 'n1')
  for (const round of [1, 2, 3]) {
    for (const _ of [1, 2, 3]) expect(await ask()).toMatchObject({ uid: other.uid })
    expect(asked).toMatchObject({ connections: round, open: 1 })
    if (round === 1) client.disconnect(point)
    else {
      status = 500
      await expect(ask()).rejects.toThrow('status 500')
      status = 200
    }
    await waitFor(() => asked.open === 0)
  }
  await ask()
  client.close()
  client.close()
  await waitFor(() => asked.open === 0)
})

it('a leader keeps searching for other clusters, and holds no connection between rounds', async () => {
  const clock = new VirtualClock()
  const found: (readonly Address[])[] = []
  let lookups = 0
  const periodic = new PeriodicDiscovery({
    discovery: {
      name: 'of the test',
      lookup: async () => {
        lookups += 1
        if (lookups === 2) throw new Error('no word')
        return [point]
      },
    },
    self,
    contactPoint: { host: '127.0.0.1', port: 3 },
    lookupIntervalMs: 1000,
    probeTimeoutMs: 5000,
    clock,
    random: () => 0.5,
    state: () => ({ cluster: 'w', leader: self, members: [self] }) as unknown as ClusterState,
    missing: () => [],
    undiscovered: () => {},
    found: (members) => void found.push(members),
  })
  periodic.start()
  for (let look = 1; look <= 4; look += 1) {
    clock.runFor(10_000)
    await waitFor(() => lookups === look && clock.nextEventMs() !== undefined)
    await waitFor(() => found.length === (look < 2 ? look : look - 1))
    await waitFor(() => asked.open === 0)
  }
  expect(found[0]).toEqual([{ host: '127.0.0.1', port: 2 }])
  periodic.stop()
  periodic.start()
  clock.runFor(60_000)
  await turn()
  expect(lookups).toBe(4)
})
