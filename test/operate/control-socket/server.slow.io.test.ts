/** What is specific to a control socket. It also runs the HTTP contracts: see management/socket.slow.io.test.ts. */
import { once } from 'node:events'
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { SkeinError } from '../../../src/base/errors.js'
import { follow } from '../../../src/cli/operate/follow.js'
import { SocketClient } from '../../../src/cli/operate/socket-client.js'
import type { Membership } from '../../../src/cluster/membership.js'
import type { ClusterState } from '../../../src/membership/model/model.js'
import { serveSocket } from '../../../src/operate/management/socket.js'
import { aMember, aState } from '../../support/members.js'
import { waitFor } from '../../support/wait.js'
import { desk } from '../management/desk.js'
import { ControlServers } from './support.js'

let controls: ControlServers

beforeEach(() => {
  controls = new ControlServers()
})

afterEach(() => controls.end())

const MEMBER = aMember(1)

function state(change: Partial<ClusterState> = {}): ClusterState {
  return aState([MEMBER], change)
}

/** Large enough that a few replies fill the kernel's socket buffer. */
const LARGE = state({ members: Array.from({ length: 2000 }, () => MEMBER) })

const GET = 'GET /cluster/members HTTP/1.1\r\nHost: localhost\r\n\r\n'

describe('a control socket', () => {
  it('is private, and is removed on close with its connections', async () => {
    const control = await controls.open({ state: state() })
    expect(statSync(control.path).mode & 0o777).toBe(0o600)
    const socket = controls.raw(control)
    socket.write(GET)
    expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 200 /)
    control.close()
    expect(existsSync(control.path)).toBe(false)
    await once(socket, 'close')
  })

  it('reports only its identity before the node has joined', async () => {
    const { client } = await controls.open(undefined)
    const { who } = await client.identify()
    expect(who).toEqual({ pid: process.pid, cluster: 'orders', nodeId: 'n1', status: 'starting' })
    for (const path of ['/cluster/members', '/control/view'])
      await expect(client.state(path)).rejects.toMatchObject({ code: 'ERR_NOT_JOINED', exit: 1 })
  })

  it('has routes that a management server lacks, even with its token', () => {
    const { get, post } = desk()
    const reads = ['who', 'view', 'record'].map((name) => get(`/control/${name}`).status)
    expect([...reads, post('/control/leave', {}).status]).toEqual([404, 404, 404, 404])
  })

  it('refuses a foreign host name, in case its owner forwards it to a port', async () => {
    const socket = controls.raw(await controls.open({ state: state() }))
    socket.write(GET.replace('localhost', 'page.example'))
    expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 403 /)
  })

  it("gives the node's own error code", async () => {
    const ownership = () => Promise.reject(new SkeinError('ERR_SKEIN_BUSY', 'four queries are running'))
    const { client } = await controls.open({ operator: { ownership } as unknown as Membership['operator'] })
    await expect(client.units()).rejects.toMatchObject({ code: 'ERR_SKEIN_BUSY', exit: 1 })
  })

  it('neither caches nor limits the requests of a script', async () => {
    let asked = 0
    const peers = () => [++asked] as never
    const { client } = await controls.open({ peers })
    for (let count = 1; count <= 1100; count++)
      expect(await client.request('/cluster/peers')).toEqual({ peers: [count] })
  })

  it('refuses the JSON lines of 0.9.0, and ends only that connection', async () => {
    const control = await controls.open({ state: state() })
    const socket = controls.raw(control)
    socket.write('{"v":1,"id":1,"cmd":"leave"}\n')
    expect(await text(socket)).toMatch(/^HTTP\/1.1 400 /)
    expect(await control.client.state()).toMatchObject({ cluster: 'orders' })
  })
})

describe('a client cannot block the node', () => {
  it('by many connections: those over the limit are closed', async () => {
    const control = await controls.open({ state: state() }, { connectionsMax: 1 })
    const socket = controls.raw(control)
    socket.write(GET)
    await once(socket, 'data')
    await expect(control.client.state()).rejects.toThrow('it closed the connection')
  })

  it('by silence', async () => {
    const control = await controls.open({ state: state() }, { headersTimeoutMs: 50, sweepIntervalMs: 10 })
    const socket = controls.raw(control)
    socket.write('GET /clu')
    expect(await text(socket)).toMatch(/^HTTP\/1.1 408 /)
  })

  it('by asking without reading: its connection ends', async () => {
    const limits = { headersTimeoutMs: 200, requestTimeoutMs: 200, connectionsMax: 1 }
    const control = await controls.open({ state: LARGE }, limits)
    controls.raw(control).write(GET.repeat(20))
    await waitFor(() => control.counters()['requests']! > 0)
    const isAnswered = () => control.client.request('/health/alive').then(Boolean, () => false)
    await waitFor(isAnswered, { intervalMs: 20 })
  })
})

describe('following a view', () => {
  it('yields it at once, and after a change without an event', async () => {
    const cluster = { state: state(), self: MEMBER }
    const items = follow((await controls.open(cluster)).client)
    expect((await items.next()).value).toMatchObject({ state: { converged: true } })
    cluster.state = state({ converged: false })
    expect((await items.next()).value).toMatchObject({ state: { converged: false } })
    await items.return()
  })

  it('shows the empty view of a node that rejoins', async () => {
    const { controlled, node, outsider } = desk()
    const { path, close } = await serveSocket(controlled, join(controls.folder, 'rejoining'))
    onTestFinished(close)
    const items = follow(new SocketClient(path))
    await items.next()
    outsider.why = 'downed'
    node.state = state({ members: [] })
    expect((await items.next()).value).toMatchObject({ state: { members: [] } })
    await items.return()
  })

  it('ends without a close reason if the socket closes', async () => {
    const control = await controls.open({ state: state(), self: MEMBER })
    const items = follow(control.client)
    await items.next()
    control.close()
    expect((await items.next()).done).toBe(true)
  })

  it('replaces control characters in member data', async () => {
    const hostile = { ...MEMBER, nodeId: 'n1\x1b[2J\x07\n' }
    const { client } = await controls.open({ state: state({ self: hostile }), self: hostile })
    const items = follow(client)
    for (const seen of [await client.state(), (await items.next()).value!.state])
      expect(seen!.self.nodeId).toBe('n1\ufffd[2J\ufffd\ufffd')
    await items.return()
  })
})
