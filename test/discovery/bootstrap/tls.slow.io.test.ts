/** Tests contact points that require TLS and a token, and a rolling migration to them. */
import { afterEach, expect, it } from 'vitest'
import { ContactClient } from '../../../src/discovery/bootstrap/contact-client.js'
import { Credentials } from '../../../src/discovery/bootstrap/credentials.js'
import { staticDiscovery } from '../../../src/discovery/static.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { type JoinOptions, joinCluster } from '../../../src/node/join-cluster.js'
import type { Cluster } from '../../../src/node/skein-node.js'
import { loadUws } from '../../../src/operate/management/hosts/uws-api.js'
import type { ManagementOptions } from '../../../src/operate/management/options.js'
import { QUICK } from '../../cluster/support.js'
import { reservePorts } from '../../support/ports.js'
import { WAIT_MS } from '../../support/wait.js'
import { Authority } from '../../transport/tls-certificates.js'

const [OLD, NEW] = ['the-token-of-before', 'the-token-from-now-on']
const tls = new Authority('ours').issue({ hosts: ['127.0.0.1'] })
const named = new Authority('theirs').issue({ hosts: ['n1.example'] })
const hosts = await loadUws().then(
  () => ['http', 'uws'] as const,
  () => ['http'] as const,
)
const open: Cluster[] = []

afterEach(() => Promise.all(open.splice(0).map((node) => node.close())))

function start(port: number, management: ManagementOptions, more: Partial<JoinOptions> = {}) {
  return joinCluster({
    name: 'found',
    listen: '127.0.0.1:0',
    downing: keepMajority(),
    management: { listen: `127.0.0.1:${port}`, ...management },
    setup: (node) => open.push(node),
    ...QUICK,
    ...more,
  })
}

function among(ports: readonly number[], allowPlainHttp = false): Partial<JoinOptions> {
  const discovery = staticDiscovery(ports.map((port) => `127.0.0.1:${port}`))
  const fast = { probeIntervalMs: 100, stableMarginMs: 200, lookupIntervalMs: 100 }
  return { bootstrap: { discovery, requiredContactPoints: ports.length, allowPlainHttp, ...fast } }
}

async function ask(port: number, ca: string, tokens: readonly string[] = [], timeoutMs = WAIT_MS) {
  const credentials = new Credentials(tokens)
  credentials.trust({ ca })
  const client = new ContactClient(timeoutMs, credentials)
  return client.ask({ host: '127.0.0.1', port }, 'n2').finally(() => client.close())
}

it('nodes find each other with their own certificates, and with any token that they have in common', async () => {
  const ports = await reservePorts(2)
  const tokens = [[OLD, NEW], [NEW]]
  const nodes = await Promise.all(
    ports.map((port, index) =>
      start(port, { tls: true, readToken: tokens[index] }, { tls, ...among(ports) }),
    ),
  )
  await expect.poll(() => nodes[0]!.state.members.length).toBe(2)
  await expect(ask(ports[0]!, tls.ca, ['a-token-of-nobody-here'])).rejects.toThrow('management.readToken')
  await expect(ask(ports[0]!, named.ca, [NEW])).rejects.toThrow(/unable to verify|self.signed/)
})

it.each(hosts)('a node with TLS joins one without on %s only with allowPlainHttp', async (host) => {
  const [plain, one, other] = (await reservePorts(3)) as [number, number, number]
  await start(plain, { host, readToken: host === 'http' ? NEW : undefined })
  // uWebSockets.js does not respond to the start of a TLS handshake.
  await expect(ask(plain, tls.ca, [], host === 'uws' ? 1000 : WAIT_MS)).rejects.toThrow('allowPlainHttp')
  await start(one, { host, tls, readToken: NEW }, among([plain, one], true))
  const last = await start(other, { tls, readToken: NEW }, among([one, other], true))
  expect(last.state.members).toHaveLength(3)
})

it('accepts a certificate for the probed or the advertised host, and follows setTls', async () => {
  const [one, other] = (await reservePorts(2)) as [number, number]
  const node = await start(one, { tls: true }, { tls })
  await ask(one, tls.ca)
  expect(() => node.setTls(named)).toThrow('does not name 127.0.0.1')
  await ask(one, tls.ca)
  node.setTls(named, 'management')
  await expect(ask(one, named.ca)).rejects.toThrow('its certificate is not for 127.0.0.1')
  node.setTls(tls)
  await ask(one, tls.ca)
  const apart = await start(other, { tls }, { advertise: 'n1.example:0' })
  apart.setTls(named, 'management')
  expect(await ask(other, named.ca)).toMatchObject({ address: { host: 'n1.example' } })
})

it('management.tls: true requires node certificates', async () => {
  await expect(start(0, { tls: true })).rejects.toMatchObject({ path: 'management.tls' })
})
