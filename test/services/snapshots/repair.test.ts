/** Replica repair: its timing, its targets and its index updates. */
import { describe, expect, test, vi } from 'vitest'
import { SNAPSHOT_LIMITS } from '../../../src/services/snapshots/limits.js'
import { failure, gate, lower, member, outcome, settled } from '../units/scripted-node.js'
import { BYTES, type LinkedNode, linked, markOf, STORAGE } from './backends.js'

const LATE = failure('ERR_SKEIN_TIMEOUT')
const UNKNOWN = failure('ERR_SKEIN_REMOTE_ERROR')

async function holding(nodeIds: string, at = 'a', mark = markOf('a')) {
  const nodes = linked(nodeIds)
  for (const node of nodes.all) {
    node.believe(mark, at)
    if (at.includes(node.nodeId)) await node.disk.add('job', mark)
  }
  return nodes
}

function round(node: LinkedNode): Promise<void> {
  node.emit('reachable', { members: [] })
  return node.pass(1000)
}

describe('a round', () => {
  test('begins at once when a member comes up, and a second later for those that follow closely', async () => {
    const { a, b, having } = await holding('ab')
    for (const _ of [1, 2]) {
      for (const who of ['ab', 'a']) {
        b.disk.records.clear()
        a.emit('memberUp', { member: a.self })
        await settled()
        expect(having()).toBe(who)
      }
      await a.pass(1000)
      expect(having()).toBe('ab')
    }
  })

  test.each(['memberLeft', 'memberDowned', 'memberRemoved', 'reachable', 'recovered', 'rejoined'])(
    'follows each %s, and is not put off by the next',
    async (type) => {
      const { a, b, having } = await holding('ab')
      for (const _ of [1, 2]) {
        b.disk.records.clear()
        for (const [ms, who] of [
          [999, 'a'],
          [1, 'ab'],
        ] as const) {
          a.emit(type, { member: member('f'), members: [] })
          await a.pass(ms)
          expect(having()).toBe(who)
        }
        expect([a.waitMs, a.store.holders?.('job')]).toEqual([undefined, ['a', 'b']])
      }
    },
  )

  test.each(['newest', 'copy'])(
    'in which %s fails is retried with back-off until it succeeds',
    async (type) => {
      const { a, b } = await holding('ab')
      b.instead[type] = LATE
      await round(a)
      for (const seconds of [10, 20, 40, 80, 160, 320, 600, 600]) {
        expect(a.waitMs).toBe(seconds * 1000)
        await a.pass(seconds * 1000)
      }
      b.instead = {}
      await round(a)
      expect(a.waitMs).toBeUndefined()
      b.instead['newest'] = LATE
      await round(a)
      expect(a.waitMs).toBe(10_000)
    },
  )

  test.each([
    ['ab', 1, 10_000],
    ['a', 0, undefined],
  ])('among %s over a disk that fails gives %i warnings', async (nodeIds, warnings, waitMs) => {
    const { a } = await holding(nodeIds)
    a.disk.fault = 'broken'
    await round(a)
    expect([a.warnings.length, a.waitMs]).toEqual([warnings, waitMs])
  })

  test('follows only an under-replicated save', async () => {
    const { a, b } = linked('ab')
    const claim = await a.claim()
    for (const version of [2, 4]) {
      await claim.save(BYTES)
      expect(a.waitMs).toBeUndefined()
      b.instead['keep'] = failure('ERR_SKEIN_REMOTE_ERROR')
      await claim.save(BYTES)
      b.instead = {}
      await a.pass(10_000)
      const [newest] = (await b.disk.look('job')).snapshots
      expect([newest?.version, a.store.holders?.('job')]).toEqual([version, ['a', 'b']])
    }
  })

  test('takes all units, a few at a time, and remembers a failure among the first', async () => {
    const { a, b, having } = linked('ab')
    const units = Array.from({ length: 16 }, (_, at) => `${at}`)
    for (const unit of units) await a.disk.add(unit, markOf('a'))
    await b.disk.add('8', markOf('a'))
    vi.spyOn(b.disk, 'add').mockRejectedValueOnce(LATE)
    await round(a)
    expect(units.filter((unit) => having(unit) === 'ab')).toHaveLength(15)
    expect([b.heard.filter((type) => type === 'newest').length, a.waitMs]).toEqual([2, 10_000])
  })

  test('is not begun after the close', async () => {
    const { a } = await holding('ab')
    await a.store.close()
    a.emit('memberUp', { member: a.self })
    expect(a.waitMs).toBeUndefined()
  })

  test.each([false, true])('in progress is awaited by close, and stops early (fails: %s)', async (fails) => {
    const { a, b } = await holding('ab')
    const units = gate<string[]>()
    const [listed, closed] = [
      vi.spyOn(a.disk, 'units').mockReturnValue(units.passed),
      vi.spyOn(a.disk, 'close'),
    ]
    await round(a)
    await round(a)
    a.emit('memberUp', { member: a.self })
    const closing = a.store.close()
    await settled()
    expect([listed.mock.calls.length, closed.mock.calls.length]).toEqual([1, 0])
    if (fails) units.fail(LATE)
    else units.open(['job'])
    await closing
    expect([b.heard, a.warnings, a.waitMs, closed.mock.calls.length]).toEqual([[], [], undefined, 1])
  })
})

describe('copies', () => {
  test.each([
    ['b', 'ab', 3],
    ['c', 'bc', 2],
    ['f', 'ab', 2],
    ['f', 'bc', 3],
    ['a', 'b', 3],
  ])('of what %s wrote and %s have are %i after a round of b', async (author, at, count) => {
    const { b, having } = await holding('abcde', at, markOf(author))
    await round(b)
    expect([having().length, b.waitMs]).toEqual([count, undefined])
  })

  test.each([1, 2])('are not even read where others have version %i', async (version) => {
    const { a, b, c } = await holding('abc', 'abc')
    await b.disk.add('job', markOf('a', 1, version))
    await round(a)
    expect([c.heard, a.waitMs, a.directory.get('kept/job')?.version]).toEqual([['newest'], undefined, 1])
  })

  test.each(['newer', 'newer at one that leaves', 'discarded', 'damaged', 'only claimed'])(
    'are not made of what is %s',
    async (what) => {
      const { a, b, c } = await holding('abc')
      if (what.startsWith('newer')) await b.disk.add('job', markOf('b', 2))
      if (what.endsWith('leaves')) a.change('b', { status: 'leaving' })
      if (what === 'discarded') await b.disk.claim('job', { ...markOf('a'), discarded: markOf('a') })
      if (what === 'damaged') vi.spyOn(a.disk, 'read').mockResolvedValue(undefined)
      if (what === 'only claimed') a.disk.records.set('job', { claim: markOf('a'), snapshots: [] })
      await round(a)
      expect([c.disk.records.size, a.waitMs]).toEqual([0, undefined])
      if (what === 'newer') expect(c.heard).toEqual(['newest'])
    },
  )

  test('are made for and instead of members that cannot list their snapshots', async () => {
    const { a, b, c } = await holding('abc', 'ab')
    for (const old of [a, c]) old.instead['newest'] = UNKNOWN
    await round(b)
    expect([a.heard.at(-1), c.heard.at(-1), b.waitMs]).toEqual(['look', 'keep', undefined])
  })

  test.each([
    [false, 'ab'],
    [true, 'a'],
  ])('go to one with a later claim, unless it cannot list its snapshots: %s', async (isOld, at) => {
    const { a, b, having } = await holding('ab')
    await b.disk.claim('job', markOf('b', 2))
    if (isOld) b.instead['newest'] = UNKNOWN
    await round(a)
    expect([having(), a.store.holders?.('job')?.join('')]).toEqual([at, at])
  })
})

describe('a holder that has come back with an empty disk', () => {
  test.each(['a', 'c'])(
    'gets no copy that may be older than the last, where %s knows that it is one',
    async (who) => {
      const { a, b, all, having } = linked('abc')
      await a.disk.add('job', markOf('f', 1, 2))
      all.find(({ nodeId }) => nodeId === who)?.believe(markOf('f'), 'b')
      await round(a)
      expect([having(), a.store.holders?.('job'), a.waitMs]).toEqual(['ac', ['b'], undefined])
      await expect(b.claim()).rejects.toMatchObject(STORAGE)
    },
  )

  test('gets the last one from another holder', async () => {
    const { a, having } = await holding('ab', 'a', markOf('f'))
    a.believe(markOf('f'), 'ab')
    await round(a)
    expect(having()).toBe('ab')
  })

  test.each([
    ['f', 'a', 1000],
    ['a', 'ab', 10_000],
  ])('cannot be ruled out without a quorum: a snapshot by %s is at %s', async (author, at, waitMs) => {
    const { a, c, having } = linked('abc', { downing: { isEnough: () => false } })
    await a.disk.add('job', markOf(author))
    c.instead = { look: LATE, copy: LATE }
    await round(a)
    expect([having(), a.waitMs]).toEqual([at, waitMs])
    c.instead = {}
    await a.pass(waitMs)
    expect(having()).toBe('abc')
  })
})

describe('new holders', () => {
  test.each([
    ['f', 'ae', 'abe'],
    ['b', 'ae', 'ae'],
    ['f', 'e', 'e'],
  ])('of a snapshot by %s, indexed at %s, become %s', async (author, before, after) => {
    const { a } = await holding('ab', 'a', markOf(author))
    a.believe(markOf(author), before)
    await round(a)
    expect([a.store.holders?.('job')?.join(''), a.waitMs]).toEqual([after, undefined])
  })

  test.each([
    ['has come back with an empty disk', 'abc'],
    ['is silent', 'abcd'],
    ['cannot list its snapshots, and is silent', 'abcd'],
  ])('beside one that %s are %s', async (what, at) => {
    const { a, d } = await holding('abcd', 'abc')
    a.believe(markOf('a'), 'abcd')
    if (what.endsWith('silent')) d.instead = { newest: what.includes('list') ? UNKNOWN : LATE, look: LATE }
    await round(a)
    expect(a.store.holders?.('job')?.join('')).toBe(at)
  })

  test('are indexed if an indexed holder has the same snapshot', async () => {
    const { a } = await holding('ab', 'ab')
    a.believe(markOf('a'), 'b')
    await round(a)
    expect(a.store.holders?.('job')).toEqual(['a', 'b'])
  })

  test.each([
    ['', 'ab'],
    ['next', 'a'],
    ['next, long ago', 'ab'],
  ])('where their author has begun %j are %s', async (begun, at) => {
    lower(SNAPSHOT_LIMITS, { unitsKnownMax: 1 })
    const { a, b } = linked('ab')
    b.instead['keep'] = failure('ERR_SKEIN_REMOTE_ERROR')
    const claim = await a.claim()
    await claim.save(BYTES)
    if (begun !== '') vi.spyOn(a.disk, 'write').mockReturnValueOnce(gate<undefined>().passed)
    await outcome(claim.save(BYTES))
    if (begun.endsWith('ago')) await (await a.claim('other')).save(BYTES)
    await round(a)
    expect(a.store.holders?.('job')?.join('')).toBe(at)
  })

  test('are indexed only after the directory has synced', async () => {
    const { a } = await holding('ab')
    a.directory.isWhole = false
    await round(a)
    expect([a.store.holders?.('job'), a.waitMs]).toEqual([['a'], 10_000])
  })
})

describe('a member that leaves', () => {
  test('replicates without counting its own copy, even if not responsible', async () => {
    const { b, having } = await holding('abcde', 'ab')
    await b.store.handOver()
    expect(having()).toHaveLength(4)
  })

  test.each([
    ['ab', undefined],
    ['abd', 'pending'],
    ['abcd', undefined],
  ])('%s, where d is silent: %s', async (nodeIds, result) => {
    const { a, all } = await holding(nodeIds)
    for (const node of all) if (node.nodeId === 'd') node.instead['newest'] = LATE
    expect(await outcome(a.store.handOver())).toBe(result)
  })

  test.each(['peer', 'disk', 'directory'])(
    'gives up at the deadline on its %s, and leaves no timer',
    async (what) => {
      const { a, b } = await holding('ab')
      if (what === 'peer') b.instead['copy'] = LATE
      else if (what === 'disk') a.disk.fault = 'broken'
      else a.directory.isWhole = false
      const deadline = new AbortController()
      const handed = a.store.handOver(deadline.signal)
      await a.pass(7800)
      expect([await outcome(handed), a.waitMs]).toEqual(['pending', 200])
      deadline.abort()
      await a.pass(200)
      expect([await outcome(handed), a.waitMs]).toEqual([undefined, undefined])
    },
  )

  test.each([
    ['abc', undefined],
    ['ac', 'pending'],
  ])('%s, where the disk of c refuses copies: %s', async (nodeIds, result) => {
    const { a, all } = await holding(nodeIds)
    all.at(-1)!.disk.fault = 'full'
    expect(await outcome(a.store.handOver())).toBe(result)
  })

  test('does not pause once it is closed', async () => {
    const { a, b } = await holding('ab')
    b.instead['newest'] = 'silence'
    const handed = a.store.handOver()
    await settled()
    void a.store.close()
    await a.pass(2000)
    expect(await outcome(handed)).toBeUndefined()
  })
})

describe('among many members', () => {
  const MANY = 'abcdefghijkl'
  const asked = (all: readonly LinkedNode[]) =>
    all.flatMap(({ heard, nodeId }) => (heard.splice(0).length > 0 ? nodeId : [])).join('')

  test('only the holders are asked while they have it', async () => {
    const { a, b, all, having } = await holding(MANY, 'abc')
    for (const _ of [1, 2]) {
      await round(a)
      expect(asked(all)).toBe('bc')
      await round(b)
      expect([asked(all), having()]).toEqual(['ac', 'abc'])
    }
  })

  test('a member with an older snapshot leaves without copying it', async () => {
    const { d, all } = await holding(MANY, 'abc', markOf('a', 2))
    await d.disk.add('job', markOf('d'))
    await round(d)
    expect([await outcome(d.store.handOver()), asked(all)]).toEqual([undefined, 'abc'])
  })

  test.each<[string, (nodes: ReturnType<typeof linked>) => void, number]>([
    ['has lost its disk', ({ c }) => c.disk.records.clear(), 3],
    ['is missed', ({ a }) => a.change('c', { reachability: 'unreachable' }), 4],
    ['is silent', ({ c }) => Object.assign(c.instead, { newest: LATE }), 4],
  ])('all are asked, and one is given a copy, where a holder %s', async (_, happen, count) => {
    const nodes = await holding(MANY, 'abc')
    happen(nodes)
    await round(nodes.a)
    expect(asked(nodes.all)).toMatch(/defghijkl$/)
    expect(nodes.having()).toHaveLength(count)
  })

  test('a holder that leaves gives it to another', async () => {
    const { b, having } = await holding(MANY, 'abc')
    b.change('b', { status: 'leaving' })
    await b.store.handOver()
    expect(having()).toHaveLength(4)
  })
})
