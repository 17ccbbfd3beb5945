/** Certificate checks of an embedded node: refusal in `setTls`, events, health and metrics. */
import { X509Certificate } from 'node:crypto'
import { expect, it, onTestFinished, vi } from 'vitest'
import { connectCluster, type EventOf, type JoinOptions, joinCluster } from '../../src/node/index.js'
import { silent } from '../../src/transport/network-options.js'
import { waitFor } from '../support/wait.js'
import { Authority } from '../transport/tls-certificates.js'

const authority = new Authority('ours')
const hosts = ['127.0.0.1']
const listen = '127.0.0.1:0'
const good = authority.issue({ hosts, days: 30 })
const expiring = authority.issue({ hosts, days: 1, fromDays: -20 })
const expired = authority.issue({ hosts, days: -1 })

async function start(options: Partial<JoinOptions>) {
  const faults: EventOf<'certificateFault'>[] = []
  let url = ''
  const node = await joinCluster({
    name: 'shop',
    listen,
    logger: silent,
    setup: (node) => {
      node.on('certificateFault', (event) => faults.push(event))
      node.on('managementListening', (event) => {
        url = event.url
      })
    },
    ...options,
  })
  onTestFinished(() => node.close())
  return { node, faults, url }
}

it.each([
  ['has expired', expired],
  ['is not valid before', authority.issue({ hosts, fromDays: 1, days: 9 })],
  ['does not name 127.0.0.1', authority.issue({ hosts: ['other.example'] })],
  ['is signed by none', { ...good, ca: new Authority('theirs').pem }],
])('setTls keeps the old certificate if the new one %s', async (text, tls) => {
  const { node, faults } = await start({ tls: good })
  const before = node.health()
  expect(() => node.setTls(tls)).toThrow(text)
  const client = await connectCluster({ name: 'shop', contacts: [node.self.address], tls: good })
  onTestFinished(() => client.close())
  expect(() => client.setTls(tls)).toThrow(text)
  expect([node.health(), faults]).toEqual([before, []])
})

it('warns before expiry, and shows a renewal in health and metrics', async () => {
  const { node, faults, url } = await start({ tls: expiring, management: { listen } })
  await waitFor(() => faults.length > 0)
  expect(faults).toMatchObject([
    { of: 'node', fault: 'expiring', validUntil: node.health().certificateExpiresAt },
  ])
  node.setTls(good)
  expect(Date.parse(node.health().certificateExpiresAt!)).toBe(
    Date.parse(new X509Certificate(good.cert).validTo),
  )
  expect(await (await fetch(new URL('/health/ready', url))).json()).toEqual(node.health())
  const metrics = await (await fetch(new URL('/metrics', url))).text()
  expect(Number(/^skein_certificate_expiry_seconds\S* (\S+)/m.exec(metrics)?.[1]) / 86_400).toBeCloseTo(30, 0)
})

it('is not ready while its certificate has expired', async () => {
  const { node, url } = await start({ tls: expired, management: { listen } })
  const probe = await fetch(new URL('/health/ready', url))
  expect(probe.status).toBe(503)
  expect(await probe.json()).toMatchObject({
    why: expect.stringContaining('certificate of this node has expired'),
  })
  expect(await (await fetch(new URL('/metrics', url))).text()).toMatch(/^skein_ready\S* 0$/m)
  node.setTls(good)
  expect(node.health().ready).toBe(true)
})

it("names the expired certificate in the caller's error", async () => {
  const { node: a } = await start({ tls: good })
  const { node: b } = await start({ tls: good, seeds: [a.self.address] })
  b.handle('never', () => new Promise<void>(() => {}))
  const now = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 40 * 86_400_000)
  onTestFinished(() => now.mockRestore())
  await expect(a.request(b.self, 'never', '', { timeoutMs: 50 })).rejects.toThrow(
    'the certificate of this node has expired',
  )
})

it("checks the management server's own certificate", async () => {
  const { node, faults } = await start({ management: { listen, tls: expired } })
  await waitFor(() => faults.length > 0)
  expect(faults).toMatchObject([{ of: 'management', fault: 'expired' }])
  node.setTls({ cert: good.cert, key: good.key }, 'management')
  expect(() => node.setTls(expired, 'management')).toThrow('has expired')
})
