/**
 * Tests automatic rejoin: user handles keep working across repeated rejoins, and old incarnations leak
 * nothing.
 */
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'
import {
  type Cluster,
  type JoinOptions,
  joinCluster,
  keepMajority,
  type StreamItem,
} from '../../src/node/index.js'
import { folderForFile } from '../support/folders.js'
import { reserveAddress } from '../support/ports.js'
import { waitFor } from '../support/wait.js'
import { QUICK } from './support.js'

const folder = folderForFile()
const nodes: Cluster[] = []
let clusters = 0
let name = ''

afterEach(async () => {
  await Promise.all(nodes.splice(0).map((node) => node.close()))
})

async function start(nodeId: string, options: Partial<JoinOptions> = {}, seed?: Cluster): Promise<Cluster> {
  if (seed === undefined) name = `rejoin-${process.pid}-${++clusters}`
  const node = await joinCluster({
    name,
    nodeId,
    listen: await reserveAddress(),
    seeds: seed && [seed.self.address],
    downing: keepMajority({ stableAfterMs: 1000 }),
    ...QUICK,
    ...options,
  })
  nodes.push(node)
  return node
}

async function pair(options: Partial<JoinOptions> = {}): Promise<readonly [Cluster, Cluster]> {
  const a = await start('a')
  const b = await start('b', { rejoin: true, ...options }, a)
  return [a, b]
}

/** Downs a member by its nodeId, and waits until its next incarnation is up everywhere. */
async function downAndBack(by: Cluster, node: Cluster): Promise<void> {
  const { uid, nodeId } = node.self
  const rejoined = node.once('rejoined')
  by.down(nodeId)
  await rejoined
  const isBack = ({ state }: Cluster) =>
    state.members.some((m) => m.nodeId === nodeId && m.uid > uid && m.status === 'up')
  await waitFor(() => isBack(by) && isBack(node) && by.state.members.length === node.state.members.length)
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()
const bytes = (text: string): Uint8Array => Buffer.from(text)

describe('a member that is downed', () => {
  it('rejoins at the same address as a higher incarnation, and reports it', async () => {
    const [a, b] = await pair()
    const { address, uid } = b.self
    const reported: string[] = []
    for (const type of ['rejoining', 'rejoined', 'closed'] as const) b.on(type, () => reported.push(type))
    const uids = [uid]
    const delaysMs: number[] = []
    b.on('rejoining', (event) => {
      expect(event.reason).toBe('downed')
      delaysMs.push(event.delayMs)
      expect(b.state.members).toEqual([])
      expect(b.self).toMatchObject({ status: 'joining', uid: event.uid })
      expect(() => b.send('a', 'x', bytes('x'))).toThrow(
        expect.objectContaining({ code: 'ERR_SKEIN_NOT_MEMBER', retryable: true }),
      )
    })
    b.on('rejoined', ({ self }) => uids.push(self.uid))
    await downAndBack(a, b)
    await downAndBack(a, b)
    expect(b.self.address).toEqual(address)
    expect(reported).toEqual(['rejoining', 'rejoined', 'rejoining', 'rejoined'])
    expect([...uids].sort()).toEqual(uids)
    expect(new Set(uids).size).toBe(3)
    // A node that is downed repeatedly backs off.
    expect(delaysMs).toEqual([0, expect.toSatisfy((ms: number) => ms >= 250 && ms <= 500)])
  })

  it('closes if rejoin is not set', async () => {
    const [a, b] = await pair({ rejoin: false })
    a.down('b')
    expect(await b.closed).toMatchObject({ reason: 'downed' })
    expect(() => b.send('a', 'x', bytes('x'))).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_CLOSED' }))
  })

  it('keeps its handlers, requests and listeners working', async () => {
    const [a, b] = await pair({ messaging: { handlers: { given: () => bytes('given') } } })
    b.handle('echo', (message) => Buffer.from(message))
    a.handle('echo', (message) => Buffer.from(message))
    const peer = b.peer('a')
    const router = a.router('worker')
    const metadata: Record<string, string> = { zone: 'x' }
    b.setMetadata(metadata)
    const items: StreamItem[] = []
    const reading = (async () => {
      for await (const item of b.events()) items.push(item)
    })()
    for (const round of ['1', '2']) {
      await downAndBack(a, b)
      expect(text(await a.request('b', 'echo', bytes(round)))).toBe(round)
      expect(text(await a.request('b', 'given', bytes(round)))).toBe('given')
      expect(text(await peer.request('echo', bytes(round)))).toBe(round)
      expect(text(await b.request('a', 'echo', bytes(round)))).toBe(round)
      await waitFor(() => a.state.members.find(({ nodeId }) => nodeId === 'b')?.metadata['zone'] === 'x')
    }
    await expect(router.request('echo', bytes('nobody has the role'))).rejects.toMatchObject({
      name: 'SkeinError',
    })
    await b.close()
    await reading
    const types = items.map(({ type }) => type)
    expect(types.filter((type) => type === 'snapshot')).toHaveLength(3)
    expect(types.filter((type) => type === 'rejoined')).toHaveLength(2)
    expect(types.at(-1)).toBe('closed')
    expect(types[types.indexOf('rejoining') + 1]).toBe('snapshot')
  })

  it('registers its services, topics and units again', async () => {
    const [a, b] = await pair({ dataDir: join(folder, 'units') })
    const heard: string[] = []
    b.topic('news').subscribe((message) => void heard.push(text(message)))
    const withdraw = b.registry.register('db', { metadata: { port: '1' } })
    const fences: number[] = []
    const one = b.singleton('one', ({ fence }) => {
      fences.push(fence)
      return { handle: () => bytes(`${fence}`) }
    })
    const kept = b.host('kept', {
      create: () => ({ count: 0 }),
      snapshot: ({ count }) => bytes(`${count}`),
      restore: (bytes) => ({ count: Number(text(bytes)) }),
      handle: (state) => bytes(`${++state.count}`),
    })
    const carts = b.sharded('carts', { factory: () => ({ handle: (message) => message }), shards: 4 })
    await waitFor(() => one.isRunning && kept.isRunning && carts.shardsHere === 4)
    expect(text(await a.unit('kept').request(bytes('')))).toBe('1')
    await kept.save()
    for (const round of [2, 3]) {
      await downAndBack(a, b)
      const answer = await a.unit('one').request(bytes(''), { idempotent: true })
      expect(Number(text(answer))).toBe(fences.at(-1))
      expect(fences).toHaveLength(round)
      expect(text(await b.unit('kept').request(bytes('')))).toBe(`${round}`)
      await kept.save()
      expect(text(await carts.entity('x').request(bytes('cart')))).toBe('cart')
      await waitFor(() => a.registry.find('db').length === 1)
      expect(a.registry.find('db')[0]).toMatchObject({ member: { uid: b.self.uid }, metadata: { port: '1' } })
      await waitFor(() => a.topic('news').members().length === 1)
      a.topic('news').publish(bytes(`${round}`))
      await waitFor(() => heard.includes(`${round}`))
    }
    expect([...fences].sort((x, y) => x - y)).toEqual(fences)
    expect(new Set(fences).size).toBe(3)
    withdraw()
    await waitFor(() => a.registry.find('db').length === 0)
    await one.close()
    expect(one.isRunning).toBe(false)
  })

  it('resumes sessions in both directions, delivering each message once and in order', async () => {
    const [a, b] = await pair()
    const heard: Record<string, string[]> = { a: [], b: [] }
    for (const node of [a, b])
      node.handle('job', (message) => void heard[node.self.nodeId]!.push(text(message)))
    const out = await b.session('a')
    const into = await a.session('b')
    const expected: string[] = []
    const sendSome = (round: number) => {
      for (let i = 0; i < 50; i++) {
        out.send('job', bytes(`${round}.${i}`))
        into.send('job', bytes(`${round}.${i}`))
        expected.push(`${round}.${i}`)
      }
    }
    for (const round of [1, 2, 3]) {
      sendSome(10 * round)
      const back = downAndBack(a, b)
      // Both in the turn in which the incarnation ends and while the node rejoins.
      sendSome(10 * round + 1)
      b.once('rejoining', () => sendSome(10 * round + 2))
      await back
      await Promise.all([out.flushed(), into.flushed()])
    }
    expect(heard['a']).toEqual(expected)
    expect(heard['b']).toEqual(expected)
  })

  it('keeps its death watches, and reports members that ended meanwhile', async () => {
    const [a, b] = await pair()
    const c = await start('c', {}, a)
    const d = await start('d', {}, a)
    await waitFor(() => b.state.members.length === 4)
    const ofA = b.watch('a').terminated
    const ofC = b.watch('c').terminated
    const ofD = b.watch('d').terminated
    const { uid } = c.self
    b.once('rejoining', () => void c.leave())
    await downAndBack(a, b)
    await c.closed
    expect(await ofC).toMatchObject({ node: { uid, nodeId: 'c' } })
    await d.leave()
    expect(await ofD).toMatchObject({ node: { nodeId: 'd' } })
    await b.close()
    expect(await ofA).toBeUndefined()
  })

  it('forms a new cluster with nodes that were downed at the same time', async () => {
    const a = await start('a', { rejoin: true })
    const b = await start('b', { rejoin: true }, a)
    const c = await start('c', { rejoin: true }, a)
    const all = [a, b, c]
    const areUp = () =>
      all.every(({ state }) => state.members.filter(({ status }) => status === 'up').length === 3)
    for (const _ of [1, 2]) {
      await waitFor(areUp)
      const uids = all.map(({ self }) => self.uid)
      for (const node of all) node.down(node.self)
      await waitFor(() => all.every(({ self }, i) => self.uid > uids[i]! && self.status === 'up'))
      await waitFor(areUp, { timeoutMs: 30_000 })
    }
  })

  it('stops immediately on request while it is rejoining', async () => {
    for (const end of ['close', 'leave'] as const) {
      const [a, b] = await pair()
      const outside = new Promise((resolve) => b.once('rejoining', resolve))
      // No member is left to admit it.
      b.once('rejoining', () => void a.close())
      a.down('b')
      await outside
      await a.closed
      const beganMs = performance.now()
      await b[end]()
      expect(performance.now() - beganMs).toBeLessThan(3000)
      expect(await b.closed).toMatchObject({ reason: end === 'close' ? 'closed' : 'left' })
    }
  })

  it('runs its exit tasks when it finally leaves', async () => {
    const [a, b] = await pair()
    let runs = 0
    b.beforeExit(() => void runs++)
    await downAndBack(a, b)
    await downAndBack(a, b)
    expect(runs).toBe(0)
    await b.leave()
    expect(runs).toBe(1)
    expect(await b.closed).toMatchObject({ reason: 'left' })
  })
})
