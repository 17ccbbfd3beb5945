/** skein's own traffic beside stuck user lanes, and through relays. Runs in virtual time. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { type Cluster, text } from '../../src/node/index.js'
import { MemoryNetwork } from '../../src/transport/memory/memory-network.js'
import type { LaneName, TransportEvent } from '../../src/transport/transport.js'
import { testCluster } from '../support/test-cluster.js'

let test: Awaited<ReturnType<typeof testCluster>>
afterEach(async () => {
  vi.restoreAllMocks()
  await test.close()
})

/** The user lanes drop writes above `path.mtu`. */
async function start(size: number) {
  const path = { mtu: Number.POSITIVE_INFINITY }
  const opened: LaneName[][] = []
  const create = MemoryNetwork.prototype.createTransport
  vi.spyOn(MemoryNetwork.prototype, 'createTransport').mockImplementation(function (
    this: MemoryNetwork,
    options,
  ) {
    const lanes: LaneName[] = []
    opened.push(lanes)
    const transport = create.call(this, options)
    const begin = transport.start.bind(transport)
    const adapt = (event: TransportEvent): TransportEvent => {
      if (event.type !== 'laneOpened') return event
      lanes.push(event.lane)
      if (event.lane.startsWith('system')) return event
      const write = event.socket.write.bind(event.socket)
      let isStuck = false
      event.socket.write = (bytes, from, to) => {
        isStuck ||= to - from > path.mtu
        return isStuck ? to - from : write(bytes, from, to)
      }
      return event
    }
    transport.start = (sink) => begin((batch) => sink(batch.map(adapt)))
    return transport
  })
  const events: string[] = []
  const warnings: string[] = []
  test = await testCluster(size, {
    roles: ['worker'],
    logger: {
      debug() {},
      info() {},
      warn: (_: object, line: string) => void warnings.push(line),
      error() {},
    },
    setup: (node) => {
      node.handle('who', () => node.self.nodeId)
      node.on('leaseExpired', () => void events.push('leaseExpired'))
    },
  })
  return { path, opened, events, warnings, oldest: test.nodes[0]!, last: test.nodes.at(-1)! }
}

/** Takes a lock on `node`, and checks that it is still held after several lease times. */
async function keepsLock(node: Cluster, meanwhile = () => {}) {
  const lock = await test.advanceUntil(node.lock('work'))
  meanwhile()
  await test.advance(60_000)
  expect(lock.signal.aborted).toBe(false)
  await test.advanceUntil(lock.release())
  await test.advanceUntil(node.lock('other'))
}

describe('system traffic', () => {
  it('opens no user lane', async () => {
    const { opened, last } = await start(3)
    await keepsLock(last)
    expect(new Set(opened.flat())).toEqual(new Set(['system']))
    expect(last.peers().flatMap(({ lanes = [] }) => lanes)).toContainEqual({
      lane: 'ordinary',
      over: 'tcp',
      isSystem: true,
    })
  })

  it('passes user lanes that are stuck and full', async () => {
    const { path, events, oldest, last } = await start(3)
    await keepsLock(last, () => {
      path.mtu = 1400
      const flood = () => {
        for (;;) last.send(oldest.self, 'who', new Uint8Array(60_000))
      }
      expect(flood).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_OUTBOX_FULL' }))
      last.topic('news').subscribe(() => {})
    })
    expect([events, oldest.topic('news').members().length]).toEqual([[], 1])
  })

  it('is relayed through another member, and logged once', async () => {
    const { events, warnings, oldest, last } = await start(3)
    const lanes = () => last.peers().find(({ uid }) => uid === oldest.self.uid)?.lanes ?? []
    await keepsLock(last, () => test.cut(last, oldest))
    expect(text(await test.advanceUntil(last.request(oldest.self, 'who', '')))).toBe(oldest.self.nodeId)
    expect([events, lanes().some((lane) => lane.isSystem === true && lane.over === 'member')]).toEqual([
      [],
      true,
    ])
    expect(warnings.filter((line) => line.includes('Messages are relayed')).length).toBe(2)
    test.heal()
    await test.advanceUntil(() => lanes().some((lane) => lane.over === 'tcp' && lane.isSystem === true))
  })
})

it('a node whose event loop lags blames that for a stalled lane, and the network only afterwards', async () => {
  const { path, warnings, oldest, last } = await start(2)
  path.mtu = 1400
  last.send(oldest.self, 'who', new Uint8Array(4000))
  for (let i = 0; i < 25; i += 1) {
    test.network.blockLoop(last.self.address)
    await test.advance(450)
    test.network.unblockLoop(last.self.address)
    await test.advance(150)
  }
  const stalls = () => warnings.filter((line) => line.includes('makes no progress'))
  expect(stalls()).toEqual([expect.stringContaining('makes no progress: the event loop')])
  await test.advance(120_000)
  expect(stalls().at(-1)).toContain('MTU black hole')
})

it('a stalled lane is logged and explained, and routers avoid it', async () => {
  const { path, warnings, oldest, last } = await start(2)
  const router = last.router('worker', { strategy: 'roundRobin', includeSelf: true })
  path.mtu = 1400
  last.send(oldest.self, 'who', new Uint8Array(4000))
  await test.advance(12_000)
  expect(warnings.filter((line) => line.includes('MTU black hole')).length).toBe(1)
  expect(last.explain().lanes?.why).toMatch(/no progress to .*MTU black hole/)
  for (let second = 0; second < 40; second += 1) {
    expect(text(await test.advanceUntil(router.request('who', '')))).toBe(last.self.nodeId)
    await test.advance(1000)
  }
  path.mtu = Number.POSITIVE_INFINITY
  await test.advanceUntil(last.once('laneRecovered'))
  await test.advanceUntil(() => router.members().length === 2)
})
