/** The request and response contract of both HTTP servers. */
import { Counter, Registry } from 'prom-client'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { formatAddress } from '../../../src/base/address.js'
import type { Membership } from '../../../src/cluster/membership.js'
import type { ManagementServer } from '../../../src/operate/management/server.js'
import { Nodes, recordingLogger } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'
import { requester, type Served, Servers, TOKEN } from './support.js'

export function describeAnswers(host: Served): void {
  const nodes = new Nodes('memory')
  const servers = new Servers(host)
  let all: Membership[]
  let first: Membership
  let server: ManagementServer
  const ask = requester(() => server)
  const testWithOptions = test.skipIf(host === 'socket')

  beforeAll(async () => {
    all = await nodes.form(3, { rejoin: false })
    first = all[0]!
    // Wait for convergence, so that repeated requests return the same state.
    await waitFor(() => all.every(({ state }) => state.converged))
    server = await servers.open(first)
  })

  afterAll(async () => {
    await servers.end()
    await nodes.end()
  })

  testWithOptions('is the host that was asked for', () => {
    expect(server).toMatchObject({ host, url: `http://127.0.0.1:${server.port}` })
  })

  describe('reading', () => {
    test('the members are the state of the node', async () => {
      const { status, body } = await ask('/cluster/members')
      expect({ status, body }).toEqual({ status: 200, body: JSON.parse(JSON.stringify(first.state)) })
    })

    test('one member by nodeId, address or uid', async () => {
      const { nodeId, address, uid } = all[1]!.self
      for (const name of [nodeId, formatAddress(address), encodeURIComponent(formatAddress(address)), uid])
        expect(await ask(`/cluster/members/${name}`)).toMatchObject({ status: 200, body: { uid } })
      expect(await ask('/cluster/members/n7')).toMatchObject({
        status: 404,
        body: { error: { code: 'notFound' } },
      })
    })

    test('HEAD is GET without the body', async () => {
      const [get, head] = await Promise.all([
        fetch(`${server.url}/cluster/members`),
        fetch(`${server.url}/cluster/members`, { method: 'HEAD' }),
      ])
      expect(head.status).toBe(200)
      expect(head.headers.get('content-length')).toBe(String((await get.text()).length))
      expect(await head.text()).toBe('')
    })

    test('other methods and paths are refused, with what is allowed', async () => {
      expect(await ask('/cluster/members', { method: 'DELETE' })).toMatchObject({
        status: 405,
        headers: { allow: 'GET, HEAD' },
      })
      expect(await ask('/cluster/down')).toMatchObject({ status: 405, headers: { allow: 'POST' } })
      expect(await ask('/events', { method: 'HEAD' })).toMatchObject({ status: 405 })
      for (const path of [
        '/nothing',
        '/cluster',
        '/cluster/members/',
        '/cluster/members/a/b',
        '/cluster/members/%ff',
      ])
        expect(await ask(path)).toMatchObject({ status: 404 })
    })

    testWithOptions('metrics, in a registry of the user where there is one', async () => {
      const registry = new Registry()
      new Counter({ name: 'orders_total', help: 'Orders.', registers: [registry] }).inc()
      const own = await servers.open(first, { options: { registry } })
      for (const [{ url }, orders] of [[server, 0] as const, [own, 1] as const]) {
        const response = await fetch(`${url}/metrics`)
        expect(response.headers.get('content-type')).toMatch(/^text\/plain/)
        const names = (await response.text()).match(/^\w+/gm)!
        expect(names).toContain('skein_members')
        expect(names.filter((name) => name === 'orders_total')).toHaveLength(orders)
      }
    })

    test('headers prevent caching, sniffing and framing', async () => {
      expect((await ask('/cluster/members')).headers).toMatchObject({
        'cache-control': 'no-store',
        'x-content-type-options': 'nosniff',
        'cross-origin-resource-policy': 'same-origin',
      })
    })
  })

  describe('changing', () => {
    const post = (path: string, value: unknown, headers: Record<string, string> = {}) =>
      ask(path, {
        method: 'POST',
        body: typeof value === 'string' ? value : JSON.stringify(value),
        headers: { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json', ...headers },
      })

    testWithOptions('requires the token', async () => {
      for (const authorization of ['', 'Bearer', `Bearer ${TOKEN}x`, `Basic ${TOKEN}`, TOKEN])
        expect(await post('/cluster/down', { node: 'n2' }, { authorization })).toMatchObject({
          status: 401,
          headers: { 'www-authenticate': 'Bearer' },
        })
      const without = await servers.open(first, { options: { token: undefined } })
      const response = await fetch(`${without.url}/cluster/down`, {
        method: 'POST',
        headers: { authorization: 'Bearer undefined' },
      })
      expect([response.status, await response.json()]).toMatchObject([
        403,
        { error: { code: 'mutationsOff' } },
      ])
      expect(first.state.members).toHaveLength(3)
    })

    test.each([
      [415, { node: 'n2' }, { 'content-type': 'text/plain' }],
      [400, '{', {}],
      [400, '[]', {}],
      [400, { nodes: 'n2' }, {}],
      [400, { node: 2 }, {}],
      [400, { node: 'n2', onlyUnreachable: 'yes' }, {}],
      [404, { node: 'n7' }, {}],
      [409, { node: 'n2', onlyUnreachable: true }, {}],
    ])('rejects invalid requests: %i for %j %j', async (status, body, headers) => {
      expect(await post('/cluster/down', body, headers)).toMatchObject({ status })
      expect(first.state.members).toHaveLength(3)
    })

    testWithOptions('downs a member, starts a leave, and logs the caller', async () => {
      const { lines, logger } = recordingLogger()
      server = await servers.open(first, { options: { logger } })
      for (const _ of [1, 2, 3]) await post('/cluster/leave', { node: 'n3' }, { authorization: 'none' })
      expect(await post('/cluster/leave', { node: 'n3' })).toMatchObject({ status: 202 })
      const logged = lines.map(({ level, message }) => `${level} ${message.match(/127.0.0.1.*leave/)}`)
      expect([...new Set(logged)]).toEqual(
        ['warn', 'info'].map((level) => `${level} 127.0.0.1 requested /cluster/leave`),
      )
      expect(logged.length).toBeLessThan(4)
      expect(await all[2]!.closed).toMatchObject({ reason: 'left' })
      expect(await post('/cluster/down', { node: 'n2' })).toMatchObject({ status: 202 })
      expect(await all[1]!.closed).toMatchObject({ reason: 'downed' })
      await waitFor(() => first.state.members.length === 1)
    })

    test('applies found and go-on-without only if their preconditions hold', async () => {
      expect(await post('/cluster/found', {})).toMatchObject({
        status: 409,
        body: { error: { code: 'notWaiting' } },
      })
      expect(await post('/cluster/found', { now: true })).toMatchObject({ status: 400 })
      for (const nodes of [[], ['n1'], 'n1', [1]])
        expect(await post('/cluster/go-on-without', { nodes })).toMatchObject({ status: 400 })
      expect(await post('/cluster/go-on-without', { nodes: ['n7'] })).toMatchObject({ status: 404 })
      expect(first.state.members.every(({ status }) => status === 'up')).toBe(true)
    })

    testWithOptions('joins seeds only while the node looks for some', async () => {
      const seeds = ['10.0.0.5:7355']
      expect(await post('/cluster/join', { seeds })).toMatchObject({ status: 409 })
      const asked: unknown[] = []
      const join = (given: readonly string[]) => asked.push(given) > 0
      server = await servers.open(undefined, { extras: { join } })
      expect(await post('/cluster/join', { seeds })).toMatchObject({ status: 202 })
      for (const wrong of [[], ['nowhere'], 'a:1', Array(65).fill('a:1')])
        expect(await post('/cluster/join', { seeds: wrong })).toMatchObject({ status: 400 })
      expect(asked).toEqual([seeds])
    })
  })

  testWithOptions('a joining node is alive, answers bootstrap probes, and has no members', async () => {
    const contact = (from: string | undefined) => ({ asked: from ?? null })
    server = await servers.open(undefined, { extras: { contact } })
    expect(await ask('/health/alive')).toMatchObject({ status: 200 })
    expect(await ask('/health/startup')).toMatchObject({ status: 503, body: { started: false } })
    expect(await ask('/health/ready')).toMatchObject({ status: 503, body: { ready: false } })
    expect(await ask('/bootstrap/contact?from=10.0.0.5%3A7626')).toMatchObject({
      status: 200,
      body: { asked: '10.0.0.5:7626' },
    })
    expect(await ask(`/bootstrap/contact?from=${'a'.repeat(300)}`)).toMatchObject({ status: 200 })
    expect(await ask(`/bootstrap/contact?from=${'a'.repeat(301)}`)).toMatchObject({ status: 400 })
    const notJoined = { status: 503, body: { error: { code: 'notJoined' } } }
    for (const path of ['members', 'members/n1', 'explain', 'peers', 'counters', 'decisions'])
      expect(await ask(`/cluster/${path}`)).toMatchObject(notJoined)
    expect(await ask('/events', { headers: { accept: 'text/event-stream' } })).toMatchObject(notJoined)
  })

  test('a node that has ended is alive and not ready', async () => {
    const last = await nodes.join({ nodeId: 'n9' }, [first])
    server = await servers.open(last)
    expect(await ask('/health/ready')).toMatchObject({ status: 200 })
    await last.close()
    expect(await ask('/health/ready')).toMatchObject({ status: 503, body: { why: 'this node has ended' } })
    expect(await ask('/health/alive')).toMatchObject({ status: 200 })
  })
}
