/** A transport's router and `shutdown()` on real sockets. */
import { describe, expect, it, onTestFinished } from 'vitest'
import type { Address } from '../../../src/base/address.js'
import { withNotes } from '../../../src/discovery/endpoint-notes.js'
import {
  type CreateTransportOptions,
  createTransport,
  message,
} from '../../../src/node/subpaths/transport.js'
import { errorOf } from '../../support/errors.js'
import { reserveAddress } from '../../support/ports.js'
import { startProxy } from '../../support/tcp-proxy.js'
import { WAIT_MS, waitFor } from '../../support/wait.js'
import { KINDS, ours } from '../../transport/tls-rig.js'

const who = message<string, number>('who')
const PATIENT = { timeoutMs: WAIT_MS }
/** No certificate names an IP address. */
const tls = ours.issue({ hosts: ['localhost', 'pricing.test'] })

describe.each(KINDS)('%s', (transport) => {
  async function start(options: CreateTransportOptions) {
    const node = await createTransport({ transport, ...options })
    onTestFinished(() => node.close())
    node.handle(who, () => node.address.port)
    return node
  }

  it.each([{}, { tls }])('fails no call while three instances are replaced (%#)', async (security) => {
    const listening = { listen: '127.0.0.1:0', ...security }
    const instances = await Promise.all([1, 2, 3].map(() => start(listening)))
    const discovery = {
      name: 'test',
      serverName: 'pricing.test',
      lookup: async () => instances.map(({ address }) => address),
    }
    const router = (await start(security)).router(discovery, { strategy: 'roundRobin' })
    const answered = new Set<number>()
    let isCalling = true
    const calling = Promise.all(
      ['', '', 'x'.repeat(100_000)].map(async (value) => {
        while (isCalling) answered.add(await router.request(who, value, PATIENT))
      }),
    )
    for (const [index, instance] of instances.entries()) {
      await Promise.race([calling, waitFor(() => answered.has(instance.address.port))])
      const successor = await start(listening)
      expect(await instance.shutdown(PATIENT)).not.toHaveProperty('cutOff')
      instances[index] = successor
    }
    await Promise.race([calling, waitFor(() => answered.size === 6)])
    isCalling = false
    await calling
  })

  it('resolves a name, and checks the certificate against it', async () => {
    const { address } = await start({ listen: '127.0.0.1:0', tls })
    const router = (await start({ tls })).router(`localhost:${address.port}`)
    expect(await router.request(who, '', PATIENT)).toBe(address.port)
    expect(router.members()).toMatchObject([{ address }])
  })

  it('refuses a certificate that names the address, but not the name', async () => {
    const { address } = await start({ listen: '127.0.0.1:0', tls: ours.issue({ hosts: ['127.0.0.1'] }) })
    const router = (await start({ tls })).router(`localhost:${address.port}`)
    const error = await errorOf(router.request(who, '', PATIENT))
    expect(error).toMatchObject({ maybeHandled: false, message: expect.stringContaining('certificate') })
  })

  const named = (serverName: string, address: Address) => ({
    name: serverName,
    serverName,
    lookup: async () => [address],
  })

  it('checks the target of an SRV record against `serverName`, and any other host against itself', async () => {
    const { address } = await start({ listen: 'localhost:0', tls: ours.issue({ hosts: ['pricing.test'] }) })
    const host = { host: 'localhost', port: address.port }
    const ask = async (point: Address) =>
      (await start({ tls })).router(named('pricing.test', point)).request(who, '', PATIENT)
    expect(await ask(withNotes(host, { srvRank: 0 }))).toBe(address.port)
    expect((await errorOf(ask(host))).message).toContain('certificate')
  })

  it('checks the name of each router that shares an address', async () => {
    const { address } = await start({ listen: '127.0.0.1:0', tls })
    const caller = await start({ tls })
    const ask = (name: string) => caller.router(named(name, address)).request(who, '', PATIENT)
    expect(await ask('localhost')).toBe(address.port)
    expect((await errorOf(ask('orders.test'))).message).toContain('not shown a certificate for orders.test')
    expect(await ask('pricing.test')).toBe(address.port)
  })

  it('checks the name if the address was connected before', async () => {
    const { address } = await start({ listen: '127.0.0.1:0', tls: ours.issue({ hosts: ['127.0.0.1'] }) })
    const caller = await start({ tls })
    expect(await caller.request(address, who, '', PATIENT)).toBe(address.port)
    const error = await errorOf(caller.router(named('pricing.test', address)).request(who, '', PATIENT))
    expect(error).toMatchObject({ maybeHandled: false, message: expect.stringContaining('certificate') })
    expect(await caller.request(address, who, 'x'.repeat(100_000), PATIENT)).toBe(address.port)
  })

  it('uses an address that another service had before', async () => {
    const { address } = await start({ listen: '127.0.0.1:0', tls })
    const caller = await start({ tls })
    const stale = caller.router(named('orders.test', address))
    await errorOf(stale.request(who, '', PATIENT))
    const router = caller.router(named('pricing.test', address))
    await errorOf(router.request(who, '', PATIENT))
    stale.close()
    await waitFor(() => router.members().length === 1)
    expect(await router.request(who, '', PATIENT)).toBe(address.port)
  })

  const secret = 'a secret that is long enough'

  it.each([{ secret }, { tls }])('fails no call in a rollout behind a balancer (%#)', async (security) => {
    const listening = { listen: '127.0.0.1:0', ...security }
    const instances = await Promise.all([1, 2, 3].map(() => start(listening)))
    const balancer = await startProxy(...instances.map(({ address }) => address))
    const target = named('pricing.test', { host: '127.0.0.1', port: balancer.port })
    const router = (await start(security)).router(target, { strategy: 'roundRobin' })
    const answered = new Set<number>()
    let isCalling = true
    const calling = Promise.all(
      ['', 'x'.repeat(100_000)].map(async (value) => {
        while (isCalling) answered.add(await router.request(who, value, PATIENT))
      }),
    )
    await Promise.race([calling, waitFor(() => answered.size === 3)])
    for (const [index, instance] of instances.entries()) {
      instances[index] = await start(listening)
      balancer.backends = instances.map(({ address }) => address)
      await instance.shutdown(PATIENT)
    }
    await Promise.race([calling, waitFor(() => answered.size === 6)])
    isCalling = false
    await calling
  })

  it('leaves out an instance behind a balancer whose certificate lacks the name', async () => {
    const right = await start({ listen: '127.0.0.1:0', tls })
    const wrong = await start({ listen: '127.0.0.1:0', tls: ours.issue({ hosts: ['127.0.0.1'] }) })
    const { port } = await startProxy(right.address, wrong.address)
    const router = (await start({ tls })).router(named('pricing.test', { host: '127.0.0.1', port }))
    await waitFor(() => wrong.counters()['accepts']! >= 3 && router.members().length > 0)
    expect(router.members()).toMatchObject([{ uid: right.uid }])
  })

  it('uses a published port if the advertised address leads to another process', async () => {
    const stranger = await start({ listen: '127.0.0.1:0' })
    const hidden = await reserveAddress()
    await start({ listen: hidden, advertise: stranger.address, nodeId: 'hidden' })
    const { port } = await startProxy(hidden)
    const router = (await start({})).router(`127.0.0.1:${port}`)
    await router.request(who, '', PATIENT)
    expect(router.members()).toMatchObject([{ nodeId: 'hidden', address: { port } }])
    expect(stranger.peers()).toEqual([])
  })

  it('finds its own transport behind a balancer', async () => {
    const [other, self] = [
      await start({ listen: '127.0.0.1:0', secret }),
      await start({ listen: '127.0.0.1:0', secret }),
    ]
    const router = self.router(`127.0.0.1:${(await startProxy(other.address, self.address)).port}`)
    await waitFor(() => router.members().length === 2)
    expect(router.members().map(({ uid }) => uid)).toContain(self.uid)
  })

  it('counts a process once if two addresses lead to it', async () => {
    const { address } = await start({ listen: '127.0.0.1:0' })
    const router = (await start({})).router([address, `localhost:${address.port}`])
    expect(await router.request(who, '', PATIENT)).toBe(address.port)
    expect(router.members()).toHaveLength(1)
  })
})
