/** Locks and elections on whole nodes, in virtual time. */
import { describe, expect, it } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { type Cluster, keepMajority, type Lock, manual, type Tenure } from '../../../src/node/index.js'
import type { TestCluster } from '../../../src/node/subpaths/testing.js'
import { testCluster } from '../../support/test-cluster.js'

const downing = keepMajority({ stableAfterMs: 4000 })
const code = (name: string) => ({ code: `ERR_SKEIN_${name}` })

/** Exposes the current state of a promise. */
function pending<T>(promise: Promise<T>) {
  const seen: { value?: T; error?: unknown; promise: Promise<T> } = { promise }
  promise.then(
    (value) => Object.assign(seen, { value }),
    (error) => Object.assign(seen, { error }),
  )
  return seen
}

const take = (test: Pick<TestCluster, 'advanceUntil'>, node: Cluster, name = 'x') =>
  test.advanceUntil(node.lock(name))

describe('a lock', () => {
  it('is granted in FIFO order with rising fencing tokens', async () => {
    await using test = await testCluster(3)
    const [a, b, c] = test.nodes
    for (const node of test.nodes) await test.advanceUntil((await take(test, node)).release())
    let lock = await take(test, b)
    const waits = []
    for (const node of [c, b, a, c]) {
      waits.push(pending(node.lock('x')))
      await test.advance(10)
    }
    expect(await test.advanceUntil(a.tryLock('x'))).toBeUndefined()
    expect(await test.advanceUntil(a.tryLock('y'))).toMatchObject({ name: 'y' })
    for (const [index, wait] of waits.entries()) {
      expect(waits.filter(({ value }) => value !== undefined)).toHaveLength(index)
      const { fence, signal } = lock
      await test.advanceUntil(lock.release())
      expect(signal.aborted).toBe(true)
      lock = await test.advanceUntil(wait.promise)
      expect(lock.fence).toBeGreaterThan(fence)
    }
    await test.advanceUntil(lock[Symbol.asyncDispose]())
    expect(await test.advanceUntil(b.tryLock('x'))).toBeDefined()
    expect(a.directory.list('').filter(({ key }) => /x$/.test(key))).toEqual([])
  })

  it('is not granted after a timeout or abort, and the error gives the reason', async () => {
    await using test = await testCluster(2)
    const [a, b] = test.nodes
    const lock = await take(test, a)
    const controller = new AbortController()
    const [late, aborted] = [pending(b.lock('x', { timeoutMs: 1000 })), pending(b.lock('x', controller))]
    await test.advance(2000)
    controller.abort()
    await test.advanceUntil(lock.release())
    expect(late.error).toMatchObject({ ...code('TIMEOUT'), message: expect.stringContaining('by node-0') })
    expect(aborted.error).toMatchObject(code('ABORTED'))
    await test.advance(10)
    expect(await test.advanceUntil(a.tryLock('x'))).toBeDefined()
    await expect(a.lock('')).rejects.toMatchObject({ path: 'name' })
    await expect(a.lock('x', { timeout: 5 } as never)).rejects.toMatchObject({ path: 'timeout' })
    const waiting = pending(b.lock('x'))
    await test.advanceUntil(b.close())
    expect(waiting.error).toMatchObject(code('CLOSED'))
    await expect(b.lock('x')).rejects.toMatchObject(code('CLOSED'))
  })

  it('stays with a holder that is unreachable', async () => {
    await using test = await testCluster(3, { downing: manual() })
    const [a, b, c] = test.nodes
    await take(test, a, 'first')
    const lock = await take(test, c)
    test.cut(c)
    const wait = pending(b.lock('x', { timeoutMs: 600_000 }))
    await test.advance(90_000)
    expect(wait.value).toBeUndefined()
    expect(await take(test, b, 'another')).toBeDefined()
    void lock.release()
    test.heal()
    expect((await test.advanceUntil(wait.promise)).fence).toBeGreaterThan(lock.fence)
  })

  it.each([
    ['crash', 'holder'],
    ['crash', 'holder and table'],
    ['cut', 'holder'],
    ['cut', 'holder and table'],
  ] as const)('moves after the %s of its %s, when that has stopped', async (fault, who) => {
    await using test = await testCluster(3, { downing })
    const [a, b, c] = test.nodes
    const holder = who === 'holder' ? c : a
    await take(test, a, 'first')
    const [lock, other] = [await take(test, holder), await take(test, b, 'other')]
    const wait = b.lock('x').then((next) => ({ next, hasStopped: lock.signal.aborted }))
    await test.advance(100)
    const sinceMs = test.nowMs
    test[fault](holder)
    const { next, hasStopped } = await test.advanceUntil(wait)
    expect(hasStopped).toBe(true)
    expect(next.fence).toBeGreaterThan(other.fence)
    // The lock moves when the lease of 4.6 s has ended, which was requested up to 0.92 s before the fault.
    expect(test.nowMs - sinceMs).toBeLessThan(5000)
    expect(test.nowMs - sinceMs).toBeGreaterThan(3600)
    expect(other.signal.aborted).toBe(false)
    expect(await test.advanceUntil(b.tryLock('other'))).toBeUndefined()
  })

  it('stays reserved for a holder that has not reported to the new table', async () => {
    await using test = await testCluster(5, { downing, rejoin: true })
    const [, b, c, d] = test.nodes
    await take(test, b, 'first')
    const lock = await take(test, c)
    test.crash(b)
    test.pause(c)
    const sinceMs = test.nowMs
    const next = await take(test, d)
    expect(test.nowMs - sinceMs).toBeGreaterThan(3600)
    expect(c.explain().authority?.hasLease).toBe(false)
    expect(next.fence).toBeGreaterThan(lock.fence)
    test.resume(c)
    await expect(test.advanceUntil(lock.ready())).rejects.toMatchObject(code('FENCED'))
    await test.advanceUntil(Promise.all([next.release(), lock.release()]))
    expect((await take(test, c)).fence).toBeGreaterThan(next.fence)
  })

  it('is handed on by a node that leaves, once it is released', async () => {
    await using test = await testCluster(3)
    const [a, b, c] = test.nodes
    const [lock, kept] = [await take(test, a), await take(test, c, 'kept')]
    const [own, wait] = [pending(a.lock('kept')), pending(b.lock('x'))]
    const left = a.leave()
    await test.advanceUntil(() => lock.signal.aborted)
    await test.advance(3000)
    expect([wait.value, own.error]).toMatchObject([undefined, code('CLOSED')])
    void lock.release()
    await test.advance(500)
    expect(wait.value?.fence).toBeGreaterThan(kept.fence)
    expect(await test.advanceUntil(b.tryLock('kept'))).toBeUndefined()
    await test.advanceUntil(left)
  })

  it('can be acquired again after all nodes were paused', async () => {
    await using test = await testCluster(2, { downing })
    const [a, b] = test.nodes
    await take(test, a, 'first')
    const lock = await take(test, b)
    for (const node of test.nodes) test.pause(node)
    await test.advance(60_000)
    for (const node of test.nodes) test.resume(node)
    await test.advance(10_000)
    void lock.release()
    expect((await take(test, a)).fence).toBeGreaterThan(lock.fence)
  })

  const seeds = Array.from({ length: Number(process.env['SKEIN_LOCK_SEEDS'] ?? 1) }, (_, index) => index + 1)
  it.each(seeds)('has one holder under random faults (seed %i)', async (seed) => {
    const random = createRandom(seed)
    const held = new Map<string, { lock: Lock; node: Cluster }>()
    const fences = new Map<string, number>()
    const paused = new Set<Cluster>()
    const broken: string[] = []
    let taken = 0
    const work = async (node: Cluster, test: Pick<TestCluster, 'sleep' | 'running'>, name: string) => {
      const lock = await node.lock(name, { timeoutMs: 20_000 })
      const before = held.get(name)
      // A paused holder cannot be notified. Its fencing token covers that case.
      if (before !== undefined && !before.lock.signal.aborted && !paused.has(before.node))
        broken.push(`two hold ${name}`)
      if (lock.fence <= (fences.get(name) ?? 0)) broken.push(`the fence of ${name} has not risen`)
      held.set(name, { lock, node })
      fences.set(name, lock.fence)
      taken += 1
      await test.sleep(random() * 1500)
      void lock.release()
    }
    const loop = async (node: Cluster, test: Pick<TestCluster, 'sleep' | 'running'>) => {
      while (test.running.includes(node)) {
        await work(node, test, `lock ${Math.floor(random() * 3)}`).catch(() => {})
        await test.sleep(100)
      }
    }
    await using test = await testCluster(5, { downing, seed, rejoin: seed % 2 === 1 })
    for (const node of test.nodes) void loop(node, test)
    for (let round = 0; round < 4; round++) {
      const node = test.nodes[Math.floor(random() ** 2 * 5)]!
      const fault = (['crash', 'cut', 'pause', 'leave'] as const)[Math.floor(random() * 4)]!
      await test.advance(random() * 3000)
      if (fault === 'pause') paused.add(node)
      if (fault === 'leave') node.leave().catch(() => {})
      else test[fault](node)
      await test.advance(random() * 30_000)
      test.heal()
      if (fault === 'pause') test.resume(node)
      await test.advance(5000)
      paused.clear()
      if (!test.running.includes(node)) void loop(await test.restart(node), test)
    }
    const before = taken
    await test.advanceUntil(() => taken > before + 5)
    expect(broken).toEqual([])
  })
})

describe('an election', () => {
  it('has one leader, known to all, that stays when older members become candidates', async () => {
    await using test = await testCluster(3, { downing })
    const [a, b, c] = test.nodes
    const third = c.election('boss')
    await test.advanceUntil(() => third.isLeader)
    const all = [a.election('boss'), b.election('boss'), third]
    const seen = () => all.map(({ isLeader, leader }) => [isLeader, leader?.nodeId])
    await test.advance(2000)
    expect(seen()).toEqual([false, false, true].map((isLeader) => [isLeader, 'node-2']))
    test.crash(c)
    await test.advance(10_000)
    expect(seen().slice(0, 2)).toEqual([true, false].map((isLeader) => [isLeader, 'node-0']))
    await test.advanceUntil(Promise.all([all[1]!.close(), all[0]!.close()]))
    await test.advance(2000)
    expect(seen().slice(0, 2)).toEqual([false, false].map((isLeader) => [isLeader, undefined]))
    const again = a.election('boss')
    expect(() => a.election('boss')).toThrow('has not declared yet')
    await test.advance(2000)
    expect([again.isLeader, all[1]!.leader?.nodeId]).toEqual([true, 'node-0'])
  })

  it('runs the loop once per tenure, and hands over after the iteration ends', async () => {
    await using test = await testCluster(3)
    const log: string[] = []
    const tenures: Tenure[] = []
    const stand = async (node: Cluster, isOnce: boolean) => {
      for await (const tenure of node.election('boss')) {
        log.push(`${node.self.nodeId} begins`)
        tenures.push(tenure)
        if (isOnce) break
        while (!tenure.signal.aborted) await test.sleep(2000)
        log.push(`${node.self.nodeId} ends`)
      }
    }
    const [a, b, c] = test.nodes
    const loops = [stand(a, false)]
    await test.advance(500)
    loops.push(stand(b, true), stand(c, false))
    await test.advanceUntil(a.leave())
    await test.advance(2000)
    await test.advanceUntil(c.close())
    await test.advanceUntil(Promise.all(loops))
    expect(log).toEqual(['node-0 begins', 'node-0 ends', 'node-1 begins', 'node-2 begins', 'node-2 ends'])
    const fences = tenures.map(({ fence }) => fence)
    expect(fences).toEqual([...new Set(fences)].sort((x, y) => x - y))
  })
})
