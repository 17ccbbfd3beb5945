/** Formation by discovery, on real nodes. */
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterEach, describe, expect, test } from 'vitest'
import type { Membership } from '../../../src/cluster/membership.js'
import type { BootstrapExplanation } from '../../../src/discovery/bootstrap/bootstrap.js'
import type { Discovery } from '../../../src/discovery/discovery.js'
import { staticDiscovery } from '../../../src/discovery/static.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { type JoinOptions, joinCluster } from '../../../src/node/join-cluster.js'
import { QUICK } from '../../cluster/support.js'
import { reserveAddress, reservePorts } from '../../support/ports.js'
import { waitFor } from '../../support/wait.js'

const TOKEN = 'a-token-of-the-test'
const FAST = { probeIntervalMs: 100, stableMarginMs: 200, lookupIntervalMs: 100, probeTimeoutMs: 500 }

const open: Membership[] = []
const servers: Server[] = []

afterEach(async () => {
  await Promise.all(open.splice(0).map((cluster) => cluster.close()))
  for (const server of servers.splice(0)) {
    server.closeAllConnections()
    server.close()
  }
})

/** A node whose contact point is `port`, and whose discovery returns `ports`. */
function start(
  port: number,
  ports: readonly number[],
  bootstrap: Partial<JoinOptions['bootstrap']> = {},
  options: Partial<JoinOptions> = {},
): Promise<Membership> {
  const joining = joinCluster({
    name: 'found',
    listen: '127.0.0.1:0',
    downing: keepMajority(),
    management: { listen: `127.0.0.1:${port}`, token: TOKEN },
    bootstrap: {
      discovery: staticDiscovery(ports.map((each) => `127.0.0.1:${each}`)),
      requiredContactPoints: ports.length,
      ...FAST,
      ...bootstrap,
    },
    ...QUICK,
    ...options,
  })
  joining.then((cluster) => open.push(cluster)).catch(() => {})
  return joining
}

async function explained(port: number): Promise<BootstrapExplanation | undefined> {
  const response = await fetch(`http://127.0.0.1:${port}/bootstrap/explain`).catch(() => undefined)
  return response?.ok ? ((await response.json()) as BootstrapExplanation) : undefined
}

/** Polls, because a node that has not joined does not announce itself. */
async function explainedSo(port: number, waitsFor: string): Promise<BootstrapExplanation> {
  let last: BootstrapExplanation | undefined
  let asking = false
  await waitFor(() => {
    if (!asking) {
      asking = true
      void explained(port).then((explanation) => {
        last = explanation
        asking = false
      })
    }
    return last?.waitsFor === waitsFor
  })
  return last as BootstrapExplanation
}

async function serve(answer: Parameters<typeof createServer>[1]): Promise<number> {
  const server = createServer(answer as never)
  servers.push(server)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return (server.address() as AddressInfo).port
}

test('discovered nodes form one cluster, founded by the lowest address', async () => {
  const ports = await reservePorts(4)
  const nodes = await Promise.all(ports.slice(0, 3).map((port) => start(port, ports.slice(0, 3))))
  await waitFor(() => nodes.every(({ state }) => state.members.length === 3 && state.converged))
  const oldest = nodes[0]!.state.members.find(({ upNumber }) => upNumber === 1)
  expect(oldest).toEqual(nodes[0]!.state.members[0])

  const late = await start(ports[3]!, ports, { newClusterEnabled: false })
  await waitFor(() => late.state.members.length === 4)
})

test('a lone node reports its wait, and joins the seeds that an operator names', async () => {
  const [port, absent] = (await reservePorts(2)) as [number, number]
  const joining = start(port, [port, absent])
  const { why, contactPoints } = await explainedSo(port, 'contactPoints')
  expect(why).toMatch(/^1 of 2 required contact points answer/)
  expect(contactPoints.find(({ address }) => address.endsWith(`:${absent}`))?.fault).toMatch(/ECONNREFUSED/)

  const elsewhere = await joinCluster({
    name: 'found',
    listen: '127.0.0.1:0',
    downing: keepMajority(),
    ...QUICK,
  })
  open.push(elsewhere)
  const { host, port: seedPort } = elsewhere.self.address
  const response = await fetch(`http://127.0.0.1:${port}/cluster/join`, {
    method: 'POST',
    headers: { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' },
    body: JSON.stringify({ seeds: [`${host}:${seedPort}`] }),
  })
  expect(response.status).toBe(202)
  expect((await joining).state.members).toHaveLength(2)
})

test('halves that discovery separates found no cluster if a majority is required', async () => {
  const ports = await reservePorts(4)
  const halves = [ports.slice(0, 2), ports.slice(2)]
  const joins = halves.flatMap((half) =>
    half.map((port) => start(port, half, { requiredContactPoints: 3, timeoutMs: 1500 })),
  )
  for (const join of await Promise.allSettled(joins)) {
    expect(join).toMatchObject({ status: 'rejected', reason: { code: 'ERR_SKEIN_BOOTSTRAP_TIMEOUT' } })
    expect((join as PromiseRejectedResult).reason.message).toMatch(/[12] of 3 required contact points answer/)
  }
})

test('tolerates invalid responses from contact points', async () => {
  const [port] = (await reservePorts(1)) as [number]
  const rubbish = await Promise.all([
    serve((_, response) => response.end('{"cluster":7}')),
    serve((_, response) => response.writeHead(500).end()),
    serve((_, response) => response.end('x'.repeat(1_000_000))),
    serve(() => {}),
    serve((_, response) => response.socket?.destroy()),
    serve((_, response) => {
      response.writeHead(200, { 'content-length': 100 }).write('{')
      setTimeout(() => response.socket?.end(), 20)
    }),
  ])
  const abort = new AbortController()
  const joining = start(port, [port, ...rubbish], { requiredContactPoints: 2 }, { signal: abort.signal })
  await explainedSo(port, 'contactPoints')
  let faults: readonly (string | null)[] = []
  for (let tries = 0; tries < 100 && faults.filter((fault) => fault !== null).length < 6; tries++) {
    await new Promise((resolve) => setTimeout(resolve, 50))
    const explanation = await explained(port)
    faults = (explanation?.contactPoints ?? []).map(({ fault }) => (fault === 'not asked yet' ? null : fault))
  }
  expect(faults).toEqual([
    null,
    'the response is not that of a contact point',
    'it answers with status 500',
    'the response is too large for a contact point',
    'no answer within 500 ms',
    expect.stringMatching(/socket hang up|ECONNRESET/),
    'aborted',
  ])
  abort.abort()
  await expect(joining).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
})

test('an abort ends the search, and frees the contact point', async () => {
  const [port, absent] = (await reservePorts(2)) as [number, number]
  const abort = new AbortController()
  const joining = start(port, [port, absent], {}, { signal: abort.signal })
  await explainedSo(port, 'contactPoints')
  abort.abort()
  await expect(joining).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
  expect(await explained(port)).toBeUndefined()
})

test('rejects a loopback management server on a node with an external address', async () => {
  const advertise = 'node.example:7355'
  await expect(start(0, [1], {}, { advertise })).rejects.toMatchObject({
    code: 'ERR_SKEIN_INVALID_OPTION',
    path: 'management.listen',
  })
})

describe('options that contradict each other', () => {
  const bootstrap = { discovery: staticDiscovery(['127.0.0.1:1']), requiredContactPoints: 1 }
  const base = { name: 'x', listen: '127.0.0.1:0' }
  test.each([
    ['management', { ...base, bootstrap, downing: keepMajority() }],
    ['seeds', { ...base, bootstrap, management: {}, seeds: ['127.0.0.1:1'], downing: keepMajority() }],
    [
      'bootstrap.probeIntervalMs',
      { ...base, bootstrap: { ...bootstrap, probeIntervalMs: 1 }, management: {}, downing: keepMajority() },
    ],
    ['management.token', { ...base, management: { token: 'short' } }],
    ['bootstrapp', { ...base, bootstrapp: {} }],
  ])('%s', async (path, options) => {
    await expect(joinCluster(options as JoinOptions)).rejects.toMatchObject({
      code: 'ERR_SKEIN_INVALID_OPTION',
      path,
    })
  })
})

test('clusters founded from different lists merge once discovery lists all nodes', async () => {
  const ports = await reservePorts(3)
  const lists = ports.map(() => new Set<number>())
  const discoveryOf = (i: number): Discovery => ({
    name: 'growing',
    lookup: () => Promise.resolve([...lists[i]!].map((port) => ({ host: '127.0.0.1', port }))),
  })
  const [a, b, c] = ports as [number, number, number]
  for (const [i, seen] of [[a, b], [a, b], [c]].entries()) for (const port of seen) lists[i]!.add(port)
  const nodes = await Promise.all(
    ports.map(async (port, i) =>
      start(
        port,
        ports,
        { discovery: discoveryOf(i), requiredContactPoints: i < 2 ? 2 : 1 },
        { nodeId: `n${i}`, listen: await reserveAddress() },
      ),
    ),
  )
  await waitFor(() => nodes.map(({ state }) => state.members.length).join() === '2,2,1')
  const met = new Set<string>()
  for (const [i, node] of nodes.entries())
    node.on('otherCluster', ({ outcome }) => met.add(`${i} ${outcome}`))
  for (const list of lists) for (const port of ports) list.add(port)
  await waitFor(() => nodes.every(({ state }) => state.members.length === 3 && state.converged))
  expect(met).toContain('2 yields')
})
