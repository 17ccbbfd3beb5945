/** Certificates, second routes and busy listeners of transports without a cluster, on real sockets. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, expect, it, onTestFinished } from 'vitest'
import {
  type Address,
  type CreateTransportOptions,
  createTransport,
  message,
} from '../../../src/node/index.js'
import { TRANSPORT_LIMITS } from '../../../src/transport/limits.js'
import { errorOf } from '../../support/errors.js'
import { startProxy } from '../../support/tcp-proxy.js'
import { WAIT_MS, waitFor } from '../../support/wait.js'
import { KINDS, ours } from '../../transport/tls-rig.js'

const LARGE = 'x'.repeat(200_000)
const PATIENT = { timeoutMs: WAIT_MS }
/** Responds with the host in `context.from`, or with a large text. */
const from = message<string, string>('from')
const callBack = message<null, string>('callBack')
const certificate = (...hosts: string[]) => ({ tls: ours.issue({ hosts }) })
const [pricing, stock] = [certificate('pricing.test'), certificate('*.stock.test')]
const withAddress = certificate('reports.test', '127.0.0.1')
const named = (serverName: string, address: Address) => ({
  name: serverName,
  serverName,
  lookup: async () => [address],
})

describe.each(KINDS)('%s', (transport) => {
  async function start(options: CreateTransportOptions = {}) {
    const node = await createTransport({ transport, listen: '127.0.0.1:0', ...options })
    onTestFinished(() => node.close())
    node.handle(from, (size, context) => (size === 'large' ? LARGE : context.from.address.host))
    node.handle(callBack, (_, context) => node.request(context.from, from, LARGE, PATIENT))
    return node
  }

  it('needs no address in a certificate, and shows none that it lacks', async () => {
    const [caller, service] = [await start(pricing), await start(stock)]
    const router = caller.router(named('eu.stock.test', service.address))
    expect(await router.request(from, '', PATIENT)).toBe(`pricing.test%${caller.uid}`)
    expect(await router.request(from, 'large', PATIENT)).toBe(LARGE)
    expect(await router.request(callBack, null, PATIENT)).toBe(`caller.stock.test%${service.uid}`)
    expect(service.counters()['dials']).toBe(0)
  })

  it('shows an address that the certificate has', async () => {
    const [caller, service] = [await start(withAddress), await start(withAddress)]
    const router = caller.router(named('reports.test', service.address))
    expect(await router.request(from, '', PATIENT)).toBe('127.0.0.1')
    expect(await router.request(callBack, null, PATIENT)).toBe('127.0.0.1')
  })

  it('certifies no name by a connection that the peer has dialled', async () => {
    const [orders, reports] = [await start(withAddress), await start(withAddress)]
    const router = orders.router(named('pricing.test', reports.address))
    await errorOf(router.request(from, '', PATIENT))
    await reports.request(orders.address, from, '', PATIENT)
    expect((await errorOf(router.request(from, '', PATIENT))).message).toMatch(/certificate/)
    expect(router.members()).toEqual([])
  })

  async function overTwoRoutes() {
    const [caller, service] = [await start({ listen: undefined }), await start()]
    const proxy = await startProxy(service.address)
    for (const port of [service.address.port, proxy.port])
      await caller.request(`127.0.0.1:${port}`, from, '', PATIENT)
    proxy.stopListening()
    return { caller, service, proxy }
  }

  it('dials a lane at another name if the latest refuses connections', async () => {
    const { caller, service } = await overTwoRoutes()
    expect(await caller.request(service.address, from, 'large', PATIENT)).toBe(LARGE)
  })

  it('gets a pending response at another name if the latest is gone', async () => {
    const { caller, service, proxy } = await overTwoRoutes()
    service.handle('cut', async () => {
      proxy.cut()
      await waitFor(() => caller.counters()['dialsFailed']! > 0)
      return LARGE
    })
    expect(await caller.request(service.address, 'cut', '', PATIENT)).toHaveLength(LARGE.length)
  })

  it('lets more callers begin their handshakes at once than a member would', async () => {
    const service = await start()
    const count = TRANSPORT_LIMITS.pendingHandshakesMax + 20
    const sockets = Array.from({ length: count }, () => connect(service.address).on('error', () => {}))
    onTestFinished(() => {
      for (const socket of sockets) socket.destroy()
    })
    await Promise.all(sockets.map((socket) => once(socket, 'connect')))
    expect(await (await start()).request(service.address, from, 'large', PATIENT)).toBe(LARGE)
  })
})
