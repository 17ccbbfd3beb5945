/** The everyday API of a node: setup, waits, listeners, health and shutdown. */
import { on, once } from 'node:events'
import { inspect } from 'node:util'
import pino from 'pino'
import { describe, expect, expectTypeOf, it } from 'vitest'
import {
  type Cluster,
  describeOptions,
  type EventOf,
  joinCluster,
  keepMajority,
  type Member,
  manual,
  message,
  text,
} from '../../src/node/index.js'
import { memoryNetwork } from '../../src/node/subpaths/testing.js'
import { codeOf } from '../support/errors.js'
import { testCluster } from '../support/test-cluster.js'

const alone = () => ({ name: 'daily', listen: '10.0.0.1:1', transport: memoryNetwork().transport })

describe('setup', () => {
  it("receives events before the join, and can read the node's identity", async () => {
    const heard: string[] = []
    await using cluster = await joinCluster({
      ...alone(),
      management: { listen: '127.0.0.1:0', host: 'http' },
      setup: (node) => {
        heard.push(`${node.self.nodeId} ${node.health().why}`)
        for (const type of ['listening', 'managementListening', 'memberUp'] as const)
          node.on(type, () => heard.push(type))
      },
    })
    expect(heard).toEqual([
      `${cluster.self.nodeId} this node is in no cluster: it looks for one`,
      'listening',
      'managementListening',
      'memberUp',
    ])
  })

  it('registers handlers before the first request, however long it takes', async () => {
    await using test = await testCluster(1)
    const [a] = test.nodes
    const answers: Promise<Uint8Array>[] = []
    for (const type of ['memberJoined', 'memberUp'] as const)
      a.on(type, ({ member }) => answers.push(a.request(member, 'who', '')))
    const setup = async (node: Cluster) => {
      await test.sleep(3000)
      node.handle('who', () => node.self.nodeId)
    }
    const b = await test.advanceUntil(test.add({ setup }))
    expect((await Promise.all(answers)).map(text)).toEqual([b.self.nodeId, b.self.nodeId])
  })

  it('can register services, which take effect on joining', async () => {
    const got: string[] = []
    await using test = await testCluster(2, {
      setup: (node) => {
        node.setMetadata({ by: 'setup' })
        node.topic('news').subscribe((bytes) => got.push(text(bytes)))
        node.registry.register('api')
        node.singleton('one', () => ({ handle: () => 'here' }))
      },
    })
    const [a, b] = test.nodes
    expect(a.state.members.map((m) => m.metadata)).toEqual([{ by: 'setup' }, { by: 'setup' }])
    expect(a.registry.find('api')).toHaveLength(2)
    expect(text(await test.advanceUntil(b.unit('one').request('')))).toBe('here')
    b.topic('news').publish('hello')
    await test.advance(100)
    expect(got).toEqual(['hello', 'hello'])
  })

  it('is not called again on a rejoin', async () => {
    let calls = 0
    await using test = await testCluster(3, { rejoin: true, setup: () => calls++ })
    const [a, , c] = test.nodes
    const rejoined = c.once('rejoined')
    a.down(c.self)
    await test.advanceUntil(rejoined)
    expect(calls).toBe(3)
  })

  it.each([
    [
      'throws',
      () => {
        throw new Error('no database')
      },
      /^no database$/,
    ],
    ['rejects', () => Promise.reject(new Error('no database')), /^no database$/],
    ['closes the node', (node: Cluster) => node.close(), /is closed/],
    [
      'waits for the cluster',
      (node: Cluster) => node.until((s) => s.formed),
      /setup .* did not finish within 200 ms/,
    ],
  ])('that %s fails the join and releases the address', async (_, setup, words) => {
    const options = { ...alone(), joinTimeoutMs: 200 }
    await expect(joinCluster({ ...options, setup })).rejects.toThrow(words)
    await using second = await joinCluster({ ...options, joinTimeoutMs: 30_000 })
    expect(second.health()).toEqual({ ready: true })
  })

  it('is refused unless it is a function', async () => {
    await expect(joinCluster({ ...alone(), setup: {} as never })).rejects.toThrow(/setup/)
  })
})

describe('waiting', () => {
  it('until resolves with the first matching state', async () => {
    await using test = await testCluster(1)
    const [a] = test.nodes
    expect(await a.until(() => true)).toBe(a.state)
    let asked = 0
    const two = a.until((state) => ++asked && state.members.length === 2)
    await test.add()
    expect((await two).members.map((m) => m.status)).toEqual(['up', 'joining'])
    const before = asked
    await test.add()
    expect(asked).toBe(before)
  })

  it('until also reacts to service registrations', async () => {
    await using test = await testCluster(2)
    const [a, b] = test.nodes
    const offered = a.until(() => a.registry.find('api').length === 1)
    b.registry.register('api')
    const beganMs = test.nowMs
    await test.advanceUntil(offered)
    expect(test.nowMs - beganMs).toBeLessThan(100)
  })

  it('rejects on timeout, abort, predicate error or close', async () => {
    await using test = await testCluster(1)
    const [a] = test.nodes
    const never = () => false
    const stop = new AbortController()
    const ends = [
      a.until(never, { timeoutMs: 500 }),
      a.once('memberLeft', { timeoutMs: 500 }),
      a.until(never, { signal: stop.signal }),
      a.once('memberLeft', { signal: AbortSignal.abort() }),
      a.until(never),
      a.once('memberLeft'),
      a.once('closed'),
      a.until(async () => false),
      a.once('memberup' as never),
      a.until(never, { timeout: 1 } as never),
    ].map(codeOf)
    await expect(a.until(() => JSON.parse('{'))).rejects.toThrow(SyntaxError)
    stop.abort()
    await test.advance(500)
    await a.close()
    const after = [a.until(never), a.once('memberUp'), a.once('closed')].map(codeOf)
    expect((await Promise.all([...ends, ...after])).map((code) => code.replace('ERR_SKEIN_', ''))).toEqual(
      [
        'TIMEOUT TIMEOUT ABORTED ABORTED CLOSED CLOSED resolved',
        'INVALID_OPTION INVALID_OPTION INVALID_OPTION CLOSED CLOSED resolved',
      ].flatMap((line) => line.split(' ')),
    )
  })
})

describe('listening', () => {
  it('each registration ends independently by signal, call or disposal', async () => {
    await using test = await testCluster(1)
    const [a] = test.nodes
    const heard: string[] = []
    const note = ({ name }: EventOf<'broadcast'>) => heard.push(name)
    const say = (name: string) => {
      a.broadcast(name, 'text')
      return test.advance(10)
    }
    const stop = new AbortController()
    a.on('broadcast', note, { signal: stop.signal })
    const off = a.on('broadcast', note, {})
    a.on('broadcast', note, { signal: AbortSignal.abort() })
    {
      using _ = a.on('broadcast', note, {})
      await say('3')
    }
    await say('2')
    stop.abort()
    await say('1')
    off()
    await say('0')
    expect(heard.join('')).toBe('333221')
  })

  it('ends an iterator the same ways', async () => {
    await using test = await testCluster(1)
    const [a] = test.nodes
    const stop = new AbortController()
    const [signalled, disposed] = [a.events({ signal: stop.signal }), a.events()]
    await Promise.all([signalled.next(), disposed.next()])
    const nexts = [signalled.next(), disposed.next(), a.events({ signal: AbortSignal.abort() }).next()]
    stop.abort()
    disposed[Symbol.dispose]()
    expect((await Promise.all(nexts)).map(({ done }) => done)).toEqual([true, true, true])
  })

  it('works with once and on of node:events, and as an EventTarget', async () => {
    await using test = await testCluster(1)
    const [a] = test.nodes
    const loop = on(a, 'broadcast')
    const byTarget = new Promise<Event>((resolve) => a.addEventListener('broadcast', resolve, { once: true }))
    const waits = Promise.all([once(a, 'broadcast'), loop.next(), a.once('broadcast'), byTarget])
    a.broadcast('news', 'ü')
    const [[first], second, third, fourth] = await waits
    await loop.return?.()
    expect([first, second.value[0], (fourth as CustomEvent).detail]).toEqual([third, third, third])
    expect(text(third.bytes)).toBe('ü')
    expectTypeOf<EventOf<'memberUp'>>().toEqualTypeOf<{
      readonly type: 'memberUp'
      readonly member: Member
    }>()
  })
})

describe('shutdown', () => {
  it('leaves, and returns the same result when called again', async () => {
    await using test = await testCluster(3)
    const [a, , c] = test.nodes
    const removed = a.once('memberRemoved')
    // As `process.on` calls it.
    const bySignal = Reflect.apply(c.shutdown, undefined, ['SIGTERM', 15])
    const ends = await test.advanceUntil(Promise.all([bySignal, c.shutdown()]))
    expect([...ends, await c.shutdown()].map(({ reason }) => reason)).toEqual(['left', 'left', 'left'])
    expect((await test.advanceUntil(removed)).cause).toBe('left')
    expect(c.health()).toEqual({ ready: false, why: 'this node has ended' })
  })

  it('shutdown closes a node that cannot leave in time, and says why', async () => {
    await using test = await testCluster(3, { downing: manual(), aggregation: 'any' })
    const [a, b, c] = test.nodes
    test.crash(b)
    await test.advance(5000)
    const ending = c.shutdown({ timeoutMs: 2000 })
    await test.advance(100)
    expect(c.health()).toEqual({ ready: false, why: 'this node is leaving' })
    expect(await test.advanceUntil(ending)).toEqual({
      reason: 'closed',
      detail: expect.stringMatching(/could not leave within 2000 ms \(node-1 .* is unreachable\)/),
    })
    expect(await test.advanceUntil(a.shutdown({ timeoutMs: 0 }))).toEqual({ reason: 'closed', detail: '' })
  })

  it('runs at the end of an `await using` block', async () => {
    await using test = await testCluster(2)
    await test.advanceUntil(Promise.resolve(test.nodes[1][Symbol.asyncDispose]()))
    expect((await test.nodes[1].closed).reason).toBe('left')
  })

  it('aborts a join that waits for minMembers', async () => {
    let ending: Promise<unknown> | undefined
    const setup = (node: Cluster) =>
      node.once('clusterFounded', () => {
        ending = node.shutdown({ timeoutMs: 100 })
      })
    await expect(joinCluster({ ...alone(), minMembers: 2, setup })).rejects.toThrow(/is closed/)
    expect(await ending).toEqual({ reason: 'left', detail: 'before it was up' })
  })
})

describe('names', () => {
  it('an address object identifies its member', async () => {
    await using test = await testCluster(3)
    const [a, b, c] = test.nodes
    b.handle('who', () => b.self.nodeId)
    expect(text(await test.advanceUntil(a.request({ ...b.self.address }, 'who', '')))).toBe('node-1')
    await test.advanceUntil(a.leave(c.self.address))
    expect([a.self.status, a.state.members.length]).toEqual(['up', 2])
    expect(() => a.down({ host: '10.9.9.9', port: 1 })).toThrow(/no member is called "10.9.9.9:1"/)
    expect(() => a.down({} as never)).toThrow(/a member, a uid, a nodeId or an address/)
  })

  it('sendToAll accepts typed values, strings and headers', async () => {
    const forget = message<{ key: string }>('forget')
    const got: string[] = []
    await using test = await testCluster(3, {
      setup: (node) =>
        node.handle(forget, ({ key }, { headers }) => got.push(`${key}${headers['by'] ?? ''}`)),
    })
    expect(test.nodes[0].sendToAll(forget, { key: 'a' }, { headers: { by: '!' } })).toBe(2)
    test.nodes[0].sendToAll('forget', '{"key":"b"}', { includeSelf: true })
    await test.advance(100)
    expect(got.sort()).toEqual(['a!', 'a!', 'b', 'b', 'b'])
  })

  it('inspecting a node shows its identity and no secret', async () => {
    const secret = 'sixteen bytes at the least'
    await using cluster = await joinCluster({ ...alone(), nodeId: 'n1', roles: ['api'], secret })
    const { uid } = cluster.self
    const who = {
      cluster: 'daily',
      nodeId: 'n1',
      uid,
      roles: ['api'],
      address: '10.0.0.1:1',
      status: 'up',
      members: 1,
    }
    expect(inspect(cluster, { depth: null, showHidden: false })).toBe(`Cluster ${inspect(who)}`)
    const lines: string[] = []
    pino({}, { write: (line) => lines.push(line) }).info({ node: cluster })
    expect(JSON.parse(lines[0]!).node).toEqual(who)
  })

  it('describeOptions accepts all options of joinCluster', () => {
    const token = 'a-token-that-is-long-enough'
    const base = { name: 'daily', listen: '127.0.0.1:1', downing: keepMajority() }
    const described = describeOptions({ ...base, dataDir: 'data', management: { token }, setup: () => {} })
    expect(described).toMatchObject({
      dataDir: { value: 'data', origin: 'given' },
      'management.token': { value: '1 (not shown)', origin: 'given' },
      'management.dashboard': { value: true, origin: 'default' },
    })
    expect(JSON.stringify(described)).not.toContain(token)
    expect(() => describeOptions({ ...base, management: { host: 'nginx' as never } })).toThrow(
      /management.host/,
    )
  })
})

it('describes management.allowedHosts', () => {
  const management = { allowedHosts: ['ops.example'] }
  expect(describeOptions({ name: 'shop', listen: '127.0.0.1:0', management })).toMatchObject({
    'management.allowedHosts': { value: ['ops.example'], origin: 'given' },
  })
})
