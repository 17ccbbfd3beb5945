import { existsSync, statSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { ClusterState } from '../../../src/membership/model/model.js'
import { ask, follow } from '../../../src/operate/control-socket/client.js'
import { CONTROL_LIMITS } from '../../../src/operate/control-socket/limits.js'
import { aMember, aState } from '../../support/members.js'
import { waitFor } from '../../support/wait.js'
import { ControlServers, request } from './support.js'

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

describe('a control socket', () => {
  it('is private, replies in order, and is removed on close', async () => {
    const control = await controls.open({ state: state(), self: MEMBER, counters: () => ({ a: 1 }) })
    expect(statSync(control.path).mode & 0o777).toBe(0o600)
    const client = controls.client(control)
    client.send(request('counters', {}, 7) + request('state', {}, 8) + request('dance', {}, 9))
    expect(await client.reply()).toEqual({ v: 1, id: 7, ok: true, counters: { a: 1 } })
    expect(await client.reply()).toMatchObject({ id: 8, ok: true, state: { cluster: 'orders' } })
    expect(await client.reply()).toMatchObject({ id: 9, ok: false, code: 'ERR_UNKNOWN_COMMAND' })
    control.close()
    await client.ended()
    expect(existsSync(control.path)).toBe(false)
  })

  it('reports only its identity before the node has joined', async () => {
    const control = await controls.open(undefined)
    expect(await ask(control.path, { cmd: 'who' })).toMatchObject({
      who: { pid: process.pid, cluster: 'orders', nodeId: 'n1', status: 'starting' },
    })
    await expect(ask(control.path, { cmd: 'state' })).rejects.toMatchObject({ code: 'ERR_NOT_JOINED' })
  })

  it('accepts fragmented requests, and a request followed by a half-close', async () => {
    const control = await controls.open({ state: state() })
    const client = controls.client(control)
    const line = request('state')
    client.send(line.slice(0, 9))
    await sleep(20)
    client.send(line.slice(9))
    expect(await client.reply()).toMatchObject({ ok: true })
    client.socket.end(request('state'))
    expect(await client.reply()).toMatchObject({ ok: true })
    await client.ended()
  })
})

describe('bad input ends its connection with a reason, and nothing else', () => {
  const TOO_LONG = request('state', { node: 'x'.repeat(CONTROL_LIMITS.requestBytesMax) })
  it.each([
    ['not JSON', 'GET / HTTP/1.1\r\n\r\n', 'ERR_MALFORMED_REQUEST'],
    ['bytes that are no text', '\xff\xfe\x00\n', 'ERR_MALFORMED_REQUEST'],
    ['JSON that is no request', '[1,2,3]\n', 'ERR_MALFORMED_REQUEST'],
    ['null', 'null\n', 'ERR_MALFORMED_REQUEST'],
    ['a request without an id', '{"v":1,"cmd":"state"}\n', 'ERR_MALFORMED_REQUEST'],
    ['another version', '{"v":2,"id":1,"cmd":"state"}\n', 'ERR_UNSUPPORTED_VERSION'],
    ['a line without end', 'x'.repeat(CONTROL_LIMITS.requestBytesMax + 1), 'ERR_REQUEST_TOO_LONG'],
    ['a line that is too long', TOO_LONG, 'ERR_REQUEST_TOO_LONG'],
  ])('%s', async (_, text, code) => {
    const control = await controls.open({ state: state() })
    const bystander = controls.client(control)
    const client = controls.client(control).send(text)
    expect(await client.reply()).toMatchObject({ v: 1, id: 0, ok: false, code })
    await client.ended()
    expect(await bystander.send(request('state')).reply()).toMatchObject({ ok: true })
  })

  it('half a line before the end', async () => {
    const control = await controls.open({ state: state() })
    const client = controls.client(control)
    client.socket.end('{"v":1,"id":1,')
    expect(await client.reply()).toMatchObject({ code: 'ERR_MALFORMED_REQUEST' })
    await client.ended()
  })

  it('a request at the size limit is accepted', async () => {
    const control = await controls.open({ state: state() })
    const shortest = request('state', { pad: '' }).length - 1
    const line = request('state', { pad: 'x'.repeat(CONTROL_LIMITS.requestBytesMax - shortest) })
    expect(await controls.client(control).send(line).reply()).toMatchObject({ ok: true })
  })

  it('arguments of the wrong type are refused, and the connection stays open', async () => {
    const control = await controls.open({ state: state() })
    const client = controls.client(control)
    for (const node of [undefined, null, 7, { uid: MEMBER.uid }]) {
      expect(await client.send(request('down', { node })).reply()).toMatchObject({
        ok: false,
        code: 'ERR_INVALID_ARGUMENT',
      })
    }
  })
})

describe('a client cannot block the node', () => {
  it('by many connections: those over the limit are refused', async () => {
    const control = await controls.open({ state: state() }, { connectionsMax: 2 })
    const clients = [controls.client(control), controls.client(control)]
    for (const client of clients) await client.send(request('state')).reply()
    const third = controls.client(control)
    expect(await third.reply()).toMatchObject({ ok: false, code: 'ERR_TOO_MANY_CONNECTIONS' })
    await third.ended()
    clients[0]!.socket.end()
    await clients[0]!.ended()
    expect(await controls.client(control).send(request('state')).reply()).toMatchObject({ ok: true })
  })

  it('by silence', async () => {
    const control = await controls.open({ state: state() }, { idleMs: 50 })
    const client = controls.client(control).send('{"v":1')
    expect(await client.reply()).toMatchObject({ code: 'ERR_IDLE' })
    await client.ended()
  })

  it('by asking without reading: requests wait, and then the connection is gone', async () => {
    let asked = 0
    const cluster = {
      get state() {
        asked++
        return LARGE
      },
    }
    const control = await controls.open(cluster, { idleMs: 200, connectionsMax: 1 })
    controls.client(control).send(request('state').repeat(1000))
    await waitFor(() => asked > 0)
    await sleep(50)
    // Each reply is hundreds of kilobytes: only those that the kernel took, and one more, were made.
    expect(asked).toBeLessThan(10)
    // Its place is free again.
    const answered = () =>
      ask(control.path, { cmd: 'who' }).then(
        () => true,
        () => false,
      )
    while (!(await answered())) await sleep(20)
  })

  it('by watching without reading: only the newest state waits for it', async () => {
    let version = 0
    let read = 0
    const cluster = {
      get state() {
        read++
        return { ...LARGE, cluster: String(++version) }
      },
    }
    const control = await controls.open(cluster, { watchIntervalMs: 1 })
    const client = controls.client(control)
    client.send(request('watch'))
    await waitFor(() => read > 50)
    const seen: number[] = []
    while (seen.length < 20) {
      const reply = await client.reply()
      if (reply.ok) seen.push(Number(reply.state!.cluster))
    }
    expect(seen).toEqual([...seen].sort((a, b) => a - b))
    // What changed while it did not read was never sent.
    expect(seen.at(-1)! - seen[0]!).toBeGreaterThan(30)
  })
})

describe('following a view', () => {
  it('yields it at once, after each change, and how the node ended', async () => {
    const cluster = { state: state() }
    const control = await controls.open(cluster, { watchIntervalMs: 5 })
    const items = follow(control.path)
    expect((await items.next()).value).toMatchObject({ state: { converged: true } })
    cluster.state = state({ converged: false })
    expect((await items.next()).value).toMatchObject({ state: { converged: false } })
    control.closeWith({ reason: 'left', detail: '' })
    expect((await items.next()).value).toMatchObject({ closed: { reason: 'left', detail: '' } })
    expect((await items.next()).done).toBe(true)
  })

  it('ends without a close reason if the socket closes', async () => {
    const control = await controls.open({ state: state() })
    const items = follow(control.path)
    await items.next()
    control.close()
    expect((await items.next()).done).toBe(true)
  })

  it('replaces control characters in member data', async () => {
    const hostile = { ...MEMBER, nodeId: 'n1\x1b[2J\x07\n' }
    const control = await controls.open({ state: state({ self: hostile }) })
    const { state: seen } = await ask(control.path, { cmd: 'state' })
    expect(seen!.self.nodeId).toBe('n1\ufffd[2J\ufffd\ufffd')
  })
})
