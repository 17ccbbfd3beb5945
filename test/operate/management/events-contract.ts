/** The event stream contract of both HTTP servers. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { WebSocket } from 'ws'
import type { Membership } from '../../../src/cluster/membership.js'
import type { ManagementServer } from '../../../src/operate/management/server.js'
import { Nodes } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'
import { emitAs, type Served, Servers } from './support.js'

export function describeEvents(host: Served): void {
  const nodes = new Nodes('memory')
  const servers = new Servers(host)
  let node: Membership
  let server: ManagementServer

  beforeAll(async () => {
    node = await nodes.join({ nodeId: 'n1' })
    server = await servers.open(node)
  })

  afterAll(async () => {
    await servers.end()
    await nodes.end()
  })

  test('a snapshot, then every event after it, none twice', async () => {
    let turn = 0
    const next = () => node.setMetadata({ turn: String(++turn) })
    const early = servers.follow(server)
    await waitFor(() => early.items.length > 0)
    // Subscribers join in the middle of a batch.
    const others = []
    for (let i = 0; i < 10; i++) {
      next()
      next()
      others.push(servers.follow(server))
      await new Promise((later) => setTimeout(later, 7))
    }
    next()
    for (const { items } of [early, ...others]) {
      await waitFor(() => turnsOf(items).at(-1) === turn)
      const [first, ...rest] = turnsOf(items)
      expect(items[0]!.type).toBe('snapshot')
      expect(rest).toEqual(Array.from(rest, (_, i) => first! + i + 1))
    }
  })

  test('only the types that are asked for', async () => {
    const some = servers.follow(server, '?type=broadcast,memberUp&type=selfPaused')
    await waitFor(() => some.items.length > 0)
    node.setMetadata({ zone: 'b' })
    node.broadcast('news', Uint8Array.of(1, 2, 3))
    await waitFor(() => some.items.length > 1)
    expect(some.items).toMatchObject([{ type: 'snapshot' }, { type: 'broadcast', bytes: 'AQID' }])
    const response = await fetch(`${server.url}/events?type=memberup`)
    expect([response.status, await response.json()]).toMatchObject([
      400,
      { error: { code: 'invalidArgument' } },
    ])
  })

  test('as an event stream too', async () => {
    const leave = new AbortController()
    const headers = { accept: 'text/event-stream' }
    const response = await fetch(`${server.url}/events?type=broadcast`, { headers, signal: leave.signal })
    expect(response.headers.get('content-type')).toBe('text/event-stream')
    const chunks = response.body!.pipeThrough(new TextDecoderStream())[Symbol.asyncIterator]()
    let text = ''
    const read = async (events: number) => {
      const parts = () => text.split('\n\n').filter((part) => part !== ':')
      while (parts().length <= events) text += (await chunks.next()).value
      return parts().map((event) => event.replace(/^data: /, ''))
    }
    expect(JSON.parse((await read(1))[0]!)).toMatchObject({ type: 'snapshot' })
    node.broadcast('news', Uint8Array.of(1))
    expect(JSON.parse((await read(2))[1]!)).toMatchObject({ type: 'broadcast', name: 'news' })
    leave.abort()
  })

  test('rejects other origins, and clients that send messages', async () => {
    const url = `ws://127.0.0.1:${server.port}/events`
    const status = (origin: string) =>
      new Promise((done) => {
        const client = new WebSocket(url, { origin })
        client.on('unexpected-response', (_, response) => done(response.statusCode))
        client.on('open', () => done(client.terminate()))
        client.on('error', () => {})
      })
    expect(await status('https://elsewhere.example')).toBe(403)
    expect(await status('null')).toBe(403)
    expect(await status(server.url)).toBeUndefined()
    const speaker = servers.follow(server)
    await waitFor(() => speaker.items.length > 0)
    speaker.client.send('hello')
    await waitFor(() => speaker.closed !== undefined)
    expect(speaker.closed).toMatchObject({ code: 1008 })
  })

  test('a slow client is disconnected with a reason; the others miss nothing', async () => {
    const small = await servers.open(node, { limits: { backlogBytesMax: 100_000, tellIntervalMs: 1 } })
    // A paused node may emit additional events.
    const [slow, quick] = [servers.follow(small, '?type=closed'), servers.follow(small, '?type=closed')]
    await waitFor(() => slow.items.length + quick.items.length === 2)
    slow.client.pause()
    // The system takes megabytes for a reader that does not read.
    const detail = 'x'.repeat(200_000)
    let reported = 0
    while (small.counters()['subscribersCutOff'] === 0 && reported < 1000) {
      emitAs(node, { type: 'closed', reason: reported, detail })
      reported += 1
      await waitFor(() => quick.items.length === reported + 1)
    }
    slow.client.resume()
    await waitFor(() => slow.closed !== undefined)
    expect(slow.closed).toMatchObject({ code: 1013 })
    const heard = slow.items.slice(1).map(({ reason }) => reason)
    expect(heard).toEqual(Array.from(heard, (_, i) => i))
    expect(quick.closed).toBeUndefined()
  })

  // The port in front of a control socket reads on behalf of a client that does not.
  test.skipIf(host === 'socket')('a client that never reads the close reason is dropped', async () => {
    const limits = { backlogBytesMax: 1000, tellIntervalMs: 1, farewellMs: 50 }
    const small = await servers.open(node, { limits })
    const slow = servers.follow(small)
    await waitFor(() => slow.items.length > 0)
    slow.client.pause()
    await waitFor(() => {
      emitAs(node, { type: 'closed', detail: 'x'.repeat(1_000_000) })
      return small.counters()['subscribersCutOff'] === 1
    })
    // In the same process: the server's timer is the earlier one.
    await new Promise((later) => setTimeout(later, 200))
    slow.client.resume()
    await waitFor(() => slow.closed !== undefined)
    expect(slow.closed).toMatchObject({ code: 1006 })
  })

  test('subscribers are limited, and all are notified of the close', async () => {
    const small = await servers.open(node, { limits: { subscribersMax: 2, lingerMs: 100 } })
    const followers = [servers.follow(small), servers.follow(small)]
    await waitFor(() => followers.every(({ items }) => items.length > 0))
    const headers = { accept: 'text/event-stream' }
    const response = await fetch(`${small.url}/events`, { headers })
    expect([response.status, await response.json()]).toMatchObject([
      503,
      { error: { code: 'tooManySubscribers' } },
    ])
    node.setMetadata({ zone: 'last' })
    await small.close()
    await waitFor(() => followers.every(({ closed }) => closed?.code === 1001))
    expect(followers.map(({ items }) => items.at(-1))).toMatchObject([
      { member: { metadata: { zone: 'last' } } },
      { member: { metadata: { zone: 'last' } } },
    ])
  })
}

function turnsOf(items: readonly object[]): number[] {
  return items.map((item) => {
    const { state, member } = item as { state?: Membership['state']; member?: Membership['self'] }
    return Number((state?.self ?? member)?.metadata['turn'] ?? 0)
  })
}
