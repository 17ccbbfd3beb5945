/** The public API of `testCluster`: time, faults, restarts and closing. */
import { setTimeout as realSleep } from 'node:timers/promises'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { Deferred } from '../../src/base/time/deferred.js'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import { MESSAGING_LIMITS } from '../../src/messaging/limits.js'
import { type Cluster, manual, text } from '../../src/node/index.js'
import { type TestCluster, testCluster } from '../../src/node/subpaths/testing.js'
import { ProcessClock } from '../../src/node/test-cluster/test-process.js'

const idsOf = (node: Cluster) => node.state.members.map(({ nodeId, status }) => `${nodeId} ${status}`).sort()
const unreachableOf = (node: Cluster) => node.state.unreachable.length
const ALL_UP = ['node-0 up', 'node-1 up', 'node-2 up']
const invalid = (path: string) => ({ code: 'ERR_SKEIN_INVALID_OPTION', path })

afterEach(() => void vi.useRealTimers())

describe('forming', () => {
  it('resolves with the nodes, oldest first, once each sees all as up', async () => {
    await using test = await testCluster(3)
    const [a, b, c] = test.nodes
    for (const node of [a, b, c]) expect(idsOf(node)).toEqual(ALL_UP)
    expect([a, b, c].map(({ self }) => self.upNumber)).toEqual([1, 2, 3])
  })

  it('converges first, so that a majority survives an immediate crash', async () => {
    await using test = await testCluster(3)
    const [a, b, c] = test.nodes
    expect(test.nodes.map(({ state }) => state.converged)).toEqual([true, true, true])
    test.crash(a)
    await test.advance(30_000)
    expect(test.running).toEqual([b, c])
  })

  it('accepts shared options and per-node overrides', async () => {
    const each = (index: number) => ({ roles: index === 1 ? ['gpu'] : undefined })
    await using test = await testCluster(2, { roles: ['web'], minMembers: 2, each })
    expect(test.nodes.map(({ self }) => self.roles)).toEqual([['web'], ['gpu']])
    await using named = await testCluster(2, (index) => ({ nodeId: `n${index}` }))
    expect(idsOf(named.nodes[0])).toEqual(['n0 up', 'n1 up'])
  })

  it('does not fast-forward while setup awaits real I/O', async () => {
    const setup = async (node: Cluster) => {
      await realSleep(30)
      node.handle('who', () => node.self.nodeId)
    }
    await using test = await testCluster(2, { setup })
    const [a, b] = test.nodes
    expect(text(await a.request(b.self, 'who', ''))).toBe('node-1')
    expect(test.nowMs).toBeLessThan(2000)
  })

  it('closes the started nodes if a later one fails', async () => {
    const made: Cluster[] = []
    const each = (index: number) => ({ name: 'test', joinTimeoutMs: index === 1 ? -1 : undefined })
    const forming = testCluster(2, { each, setup: (node) => void made.push(node) })
    await expect(forming).rejects.toMatchObject(invalid('joinTimeoutMs'))
    expect((await made[0]!.closed).reason).toBe('closed')
  })

  it('times out if required members never join', async () => {
    await expect(testCluster(1, { minMembers: 2 })).rejects.toMatchObject({ code: 'ERR_SKEIN_JOIN_TIMEOUT' })
  })

  it('rejects invalid options', async () => {
    await expect(testCluster(0)).rejects.toMatchObject(invalid('count'))
    await expect(testCluster(1, { listen: '10.0.0.1:1' } as object)).rejects.toMatchObject(invalid('listen'))
    const latency = { minMs: 2, maxMs: 1 }
    await expect(testCluster(1, { latency })).rejects.toMatchObject(invalid('latency.maxMs'))
    await using test = await testCluster(1)
    await using other = await testCluster(1)
    expect(() => test.crash(other.nodes[0])).toThrow(/one of the `nodes` of this test cluster/)
    await expect(test.advance(Number.NaN)).rejects.toMatchObject(invalid('ms'))
    await expect(test.advanceUntil(true as never)).rejects.toMatchObject(invalid('condition'))
  })
})

describe('time', () => {
  it('advances by itself during a plain await', async () => {
    await using test = await testCluster(2, { latency: { minMs: 5, maxMs: 5 } })
    const [a, b] = test.nodes
    b.handle('echo', (bytes) => text(bytes))
    const sinceMs = test.nowMs
    expect(text(await a.request(b.self, 'echo', 'hello'))).toBe('hello')
    expect(test.nowMs - sinceMs).toBeGreaterThanOrEqual(10)
    await a.leave()
    expect(test.running).toEqual([b])
  })

  it('advances exactly, and settles promises between timers', async () => {
    await using test = await testCluster(1)
    const sinceMs = test.nowMs
    const ticks: number[] = []
    void (async () => {
      for (;;) {
        await test.sleep(10_000)
        for (let i = 0; i < 100; i++) await Promise.resolve()
        ticks.push(test.nowMs - sinceMs)
      }
    })()
    await test.advance(30_500)
    expect([test.nowMs - sinceMs, ticks]).toEqual([30_500, [10_000, 20_000, 30_000]])
  })

  it('advances for fractional and zero delays', async () => {
    const clock = new VirtualClock()
    const own = new ProcessClock(clock)
    const seen: number[] = []
    for (const delayMs of [0, 1e-8, 1.2]) own.schedule(delayMs, () => seen.push(own.nowMs()))
    clock.runFor(10)
    expect(seen).toEqual([1, 1, 2])
    await using test = await testCluster(1)
    const sinceMs = test.nowMs
    await test.sleep(0)
    expect(test.nowMs).toBeGreaterThan(sinceMs)
  })

  it('is shared by concurrent calls', async () => {
    await using test = await testCluster(1)
    const sinceMs = test.nowMs
    const passed = (ms: number) => test.advance(ms).then(() => test.nowMs - sinceMs)
    expect(await Promise.all([passed(5000), passed(2000)])).toEqual([5000, 2000])
  })

  it('advances until a condition holds, a promise settles, or an asynchronous condition holds', async () => {
    await using test = await testCluster(2, { downing: manual() })
    const [a, b] = test.nodes
    const sinceMs = test.nowMs
    b.handle('late', () => test.sleep(3000).then(() => 'now'))
    expect(text(await test.advanceUntil(a.request(b.self, 'late', '')))).toBe('now')
    b.handle('age', () => String(test.nowMs - sinceMs))
    await test.advanceUntil(async () => Number(text(await a.request(b.self, 'age', ''))) > 9000)
    expect(test.nowMs - sinceMs).toBeGreaterThan(9000)
    test.cut(a, b)
    await test.advanceUntil(() => unreachableOf(a) === 1)
    await expect(test.advanceUntil(a.request(b.self, 'age', ''))).rejects.toMatchObject({
      name: 'SkeinError',
    })
  })

  it('reports an unmet condition, and propagates its errors', async () => {
    await using test = await testCluster(1)
    const sinceMs = test.nowMs
    const waiting = test.advanceUntil(() => test.nodes.length === 2, { timeoutMs: 7000 })
    await expect(waiting).rejects.toThrow(/length === 2` does not hold after 7000 ms of virtual time/)
    expect(test.nowMs - sinceMs).toBe(7000)
    await expect(test.advanceUntil(new Promise(() => {}))).rejects.toMatchObject({
      code: 'ERR_SKEIN_TIMEOUT',
    })
    await expect(test.advanceUntil(() => JSON.parse('{'))).rejects.toThrow(SyntaxError)
    await expect(test.advanceUntil(async () => JSON.parse('{'))).rejects.toThrow(SyntaxError)
  })

  it('also drives `until` and `shutdown`', async () => {
    await using test = await testCluster(2, { downing: manual() })
    const [a, b] = test.nodes
    const waiting = a.until(({ members }) => members.length === 3, { timeoutMs: 100_000 })
    await expect(test.advanceUntil(waiting)).rejects.toThrow(/did not occur within 100000 ms/)
    test.cut(a, b)
    await test.advanceUntil(a.shutdown({ timeoutMs: 100_000 }))
    expect(test.running).toEqual([b])
  })

  it('is not stopped by the fake timers of a test runner', async () => {
    vi.useFakeTimers()
    await using test = await testCluster(2)
    const [a, b] = test.nodes
    await b.leave()
    await test.advanceUntil(() => a.state.members.length === 1)
  })
})

describe('a start date', () => {
  const startDateMs = Date.UTC(2026, 0)

  /** The uids, the fencing tokens and the time of each event in a run with a partition and a restart. */
  async function historyOf(seed: number): Promise<string[]> {
    const history: string[] = []
    await using test = await testCluster(3, {
      seed,
      startDateMs,
      rejoin: true,
      snapshots: 'replicated',
      setup: (node, test) => {
        const note = (what: unknown) => void history.push(`${test.nowMs} ${node.self.uid} ${what}`)
        node.singleton('job', ({ fence }) => note(fence))
        for (const type of ['memberUp', 'unreachable', 'memberRemoved'] as const)
          node.on(type, () => note(type))
      },
    })
    test.cut(test.nodes[0])
    await test.advance(45_000)
    test.heal()
    await test.advance(15_000)
    await test.restart(test.nodes[1])
    const { fence } = await test.advanceUntil(test.nodes[2].lock('report'))
    return [...history, String(fence)]
  }

  it('makes the seed determine the run', async () => {
    const history = await historyOf(1)
    expect(history).toContainEqual(expect.stringContaining('memberRemoved'))
    expect(await historyOf(1)).toEqual(history)
    expect(await historyOf(2)).not.toEqual(history)
  })

  it('is refused in seconds', async () => {
    await expect(testCluster(1, { startDateMs: startDateMs / 1000 })).rejects.toThrow(/startDateMs/)
  })
})

describe('faults', () => {
  it('a short partition heals, and a long one downs the minority', async () => {
    await using test = await testCluster(3)
    const [a, b, c] = test.nodes
    test.cut(a, [b, c])
    await test.advance(8000)
    expect([a, b, c].map(unreachableOf)).toEqual([2, 1, 1])
    test.heal()
    await test.advance(30_000)
    expect([idsOf(a), [a, b, c].map(unreachableOf)]).toEqual([ALL_UP, [0, 0, 0]])
    const rejoining = new Promise((resolve) => c.once('rejoining', resolve))
    test.cut(c)
    await test.advance(60_000)
    expect(await rejoining).toMatchObject({ reason: 'downed' })
    expect(idsOf(a)).toEqual(['node-0 up', 'node-1 up'])
  })

  it('a node with rejoin returns when the partition heals', async () => {
    await using test = await testCluster(3, { dataDir: false })
    const [a, , c] = test.nodes
    const { uid } = c.self
    test.cut(c)
    await test.advanceUntil(() => a.state.members.length === 2)
    test.heal(c)
    await test.advanceUntil(() => idsOf(a).join() === ALL_UP.join())
    expect(c.self.uid).not.toBe(uid)
  })

  it('a paused node notices nothing until it resumes', async () => {
    await using test = await testCluster(3)
    const [a, , c] = test.nodes
    test.pause(c)
    await test.advance(60_000)
    expect([idsOf(a).length, idsOf(c), test.running.length]).toEqual([2, ALL_UP, 3])
    test.resume(c)
    await test.advanceUntil(new Promise((resolve) => c.once('rejoined', resolve)))
  })

  it('restarts the first node into the same cluster, and adds another one', async () => {
    await using test = await testCluster(3, { roles: ['web'] })
    const [a, b] = test.nodes
    test.crash(a)
    expect(test.running).not.toContain(a)
    const again = await test.restart(a, { appVersion: '2' })
    expect(again.self).toMatchObject({ nodeId: 'node-0', roles: ['web'], appVersion: '2' })
    test.crash(a)
    const added = await test.add({ roles: ['gpu'] })
    expect(test.nodes).toEqual([again, b, test.nodes[2], added])
    await test.advance(60_000)
    expect(idsOf(b)).toEqual([...ALL_UP, 'node-3 up'])
  })
})

describe('closing', () => {
  const timers = () =>
    process.getActiveResourcesInfo().filter((kind) => /Timeout|Immediate/.test(kind)).length

  it('leaves nothing running, whatever state its nodes are in', async () => {
    const before = timers()
    const test: TestCluster<4> = await testCluster(4)
    const [a, b, c, d] = test.nodes
    d.handle('echo', () => '')
    await a.request(d.self, 'echo', '')
    test.network.flap(a.self.address, d.self.address, { downMs: 10, upMs: 10 })
    test.pause(b)
    test.crash(c)
    const adding = test.add().catch((error) => error.code)
    await test.close()
    expect(await adding).toBe('ERR_SKEIN_CLOSED')
    for (const node of test.nodes) expect((await node.closed).reason).toBe('closed')
    await new Promise((resolve) => setImmediate(resolve))
    expect(timers()).toBeLessThanOrEqual(before)
    await expect(test.advance(1)).rejects.toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
    await expect(test.add()).rejects.toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
  })
})

it('a partitioned seed that rejoins without a dataDir stays apart only until the partition heals', async () => {
  await using test = await testCluster(3, { dataDir: false })
  const [seed, b] = test.nodes
  test.cut(seed)
  await test.advance(60_000)
  expect([seed.state.members.length, b.state.members.length]).toEqual([1, 2])
  test.heal()
  await test.advanceUntil(() => seed.state.members.length === 3)
})

describe('backpressure', () => {
  it('handles the messages that have waited for earlier handlers', async () => {
    await using test = await testCluster(2)
    const [a, b] = test.nodes
    const release = new Deferred<void>()
    let started = 0
    b.handle('work', async () => {
      started += 1
      await release.promise
    })
    const count = MESSAGING_LIMITS.runningMessagesMax + 10
    for (let sent = 0; sent < count; sent++) a.send(b.self, 'work', '')
    await test.advance(500)
    expect(started).toBe(MESSAGING_LIMITS.runningMessagesMax)
    release.resolve()
    await test.advance(500)
    expect(started).toBe(count)
  })
})
