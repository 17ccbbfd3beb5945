/** The unit service during membership changes, shutdown and rejoin. */
import { describe, expect, test } from 'vitest'
import { InvalidOptionError } from '../../../src/base/options/invalid-option.js'
import { RequestDeclined } from '../../../src/messaging/failures.js'
import { fencingToken, termOf } from '../../../src/services/units/allocation/fencing-token.js'
import type { AllocationMessage } from '../../../src/services/units/allocation/machine-io.js'
import { host } from '../../../src/services/units/host.js'
import { decodeAllocation, encodeAllocation } from '../../../src/services/units/io/codec.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { type Singleton, singleton } from '../../../src/services/units/singleton.js'
import { failure, gate, lower, member, outcome, type ScriptedNode, settled, uidOf } from './scripted-node.js'
import { working } from './scripted-service.js'

const KEPT = { create: () => 0, restore: () => 0, snapshot: () => Uint8Array.of(1) }
const term = { number: 1, coordinator: uidOf('a') }
const nothing = () => {}
const other = (fence: number | string) => ({ nodeId: 'f', uid: uidOf('f'), fence })
const say = (node: ScriptedNode, message: AllocationMessage, from = 'a') =>
  node.receive(from, 'skein:work', encodeAllocation(message))
const lastSent = (node: ScriptedNode) => decodeAllocation(node.calls.at(-1)!.bytes)
const assignment = (number: number, units: string[], mismatched: string[] = []): AllocationMessage => ({
  type: 'orders',
  term,
  number,
  report: 99,
  units,
  assignmentNumbers: [1],
  mismatched,
})

function rejoin(node: ScriptedNode): void {
  node.change(node.nodeId, { uid: uidOf('e') })
  node.emit('rejoining', { uid: uidOf('e') })
}

/** Node `b`, to which coordinator `a` has assigned `job`. */
async function assigned(unit: Singleton = {}) {
  const made = working('abc', 'b')
  const job = singleton(made.work, 'job', () => unit)
  await say(made.node, { type: 'ask', term })
  await say(made.node, assignment(1, ['job']))
  await settled()
  return { ...made, job }
}

describe('an offer', () => {
  test.each(['', 'x'.repeat(129), 'a#1', 'taken'])('is refused under the name %j', (name) => {
    const { work } = working()
    for (const good of ['taken', 'x'.repeat(128)]) singleton(work, good, nothing)
    expect(() => singleton(work, name, nothing)).toThrow(InvalidOptionError)
  })

  test('is rejected beyond offersMax until one is withdrawn', async () => {
    lower(UNIT_LIMITS, { offersMax: 2 })
    const { work } = working('ab', 'b')
    for (const name of 'xy') singleton(work, name, nothing)
    expect(() => singleton(work, 'z', nothing)).toThrow('no more than 2 names')
    await work.withdraw('x')
    singleton(work, 'x', nothing)
  })

  test('needs a store only if it is persisted', () => {
    const { work } = working('a', 'a', { snapshots: undefined })
    expect(() => host(work, 'job', KEPT)).toThrow('dataDir')
    singleton(work, 'job', nothing)
  })

  test('that conflicts with other members is reported', async () => {
    const { node, failures } = await assigned()
    await say(node, assignment(2, [], ['job']))
    expect(failures()).toMatchObject([{ unit: 'job', error: { code: 'ERR_SKEIN_INVALID_OPTION' } }])
  })

  test('is withdrawn for all callers once its own units have stopped', async () => {
    const { work, node } = working()
    const stop = gate()
    singleton(work, 'job', () => ({ stop: () => stop.passed }))
    singleton(work, 'other', nothing)
    await settled()
    const both = [work.withdraw('job'), work.withdraw('job')]
    expect([work.countOf('job'), work.countOf('other')]).toEqual([0, 1])
    expect(await outcome(Promise.race(both))).toBe('pending')
    stop.open()
    expect(await outcome(Promise.all(both))).toEqual([undefined, undefined])
    expect(work.supervisor('job')).toBeUndefined()
    await Promise.all([work.withdraw('other'), work.withdraw('unknown')])
    await settled()
    expect(node.waitMs).toBeUndefined()
  })

  test('without running units survives the withdrawal of another', async () => {
    const { work, job } = await assigned()
    singleton(work, 'waits', nothing)
    await job.close()
    expect(() => singleton(work, 'waits', nothing)).toThrow('not declared yet')
  })
})

describe('the fencing token of a unit', () => {
  test('ranks its record, which holds the highest token that the owner can reach', async () => {
    const { node, store } = await assigned()
    expect(node.directory.get('unit/job')?.value).toEqual({
      tenure: 1,
      receipts: false,
      nodeId: 'b',
      uid: uidOf('b'),
      fence: fencingToken(1, 2) - 1,
    })
    expect(node.directory.lastRank).toBe(fencingToken(1, 1))
    expect(store.claims).toEqual([])
  })

  test('rises by one within an assignment, and exceeds all known tokens', async () => {
    const { node, fences } = await assigned()
    const changes = [
      nothing,
      () => node.directory.put('unit/job', other(fencingToken(7, 1))),
      () => node.directory.remove('unit/job'),
    ]
    for (const [at, change] of changes.entries()) {
      await say(node, assignment(2 * at + 2, []))
      await settled()
      change()
      await say(node, {
        ...assignment(2 * at + 3, ['job']),
        assignmentNumbers: [at + 1],
      } as AllocationMessage)
      await settled()
    }
    expect(fences()).toEqual([
      fencingToken(1, 1),
      fencingToken(1, 1) + 1,
      fencingToken(7, 2),
      fencingToken(7, 3),
    ])
  })

  test('has a term above all terms in which units have run, also after a rejoin', async () => {
    const { node, coordination, work, fences } = working()
    node.directory.put('unit/x', other(fencingToken(70, 1)))
    node.directory.put('unit/y', other('none'))
    singleton(work, 'job', nothing)
    await settled()
    node.directory.put('unit/y', other(fencingToken(90, 1)))
    node.directory.put('unit/x', other(fencingToken(80, 1)))
    node.directory.put('kept/x', other(fencingToken(200, 1)))
    await coordination.stop()
    rejoin(node)
    await settled()
    expect(fences().map(termOf)).toEqual([71, 91])
  })

  test('yields only to a higher token of another owner, and the report is delayed', async () => {
    const { node, job, stops } = await assigned()
    node.directory.put('unit/job', other(fencingToken(1, 1)))
    expect(job.isRunning).toBe(true)
    node.directory.put('unit/job', other(fencingToken(1, 1) + 1))
    await node.pass(UNIT_LIMITS.fencedMs - 1)
    expect(stops()).toEqual(['fenced'])
    expect(lastSent(node)).toMatchObject({ holds: ['job'] })
    await node.pass(1)
    expect(lastSent(node)).toMatchObject({ holds: [] })
  })

  test('yields to a token that arrived during the start, even if directory writes fail', async () => {
    const { node, work, stops } = working()
    singleton(work, 'job', () => {
      node.directory.put('unit/job', other(fencingToken(9, 1)))
      node.directory.isFull = true
    })
    await settled()
    expect(stops()).toEqual(['fenced'])
    expect(node.warnings).toEqual(['cannot record the owner of job'])
  })
})

describe('other members', () => {
  test.each(['memberUp', 'reachable', 'recovered'])(
    'may bring a missing state along with %s',
    async (type) => {
      const { node, work, store } = working()
      store.beforeClaim = () => Promise.reject(failure('ERR_SKEIN_STORAGE'))
      host(work, 'job', KEPT)
      await settled()
      node.emit(type, { member: member('b') })
      await settled()
      expect(store.claims).toHaveLength(2)
    },
  )

  test.each(['memberDowned', 'memberRemoved'])('no longer block a claim after %s', async (type) => {
    const { node, work, store } = working()
    store.beforeClaim = () => Promise.reject(failure('ERR_SKEIN_STORAGE'))
    host(work, 'job', KEPT)
    await settled()
    node.emit(type, { type, member: member('b'), cause: 'downed' })
    await settled()
    expect(store.claims).toHaveLength(2)
  })

  test('get reports from a node without offers, which ignores non-members and malformed messages', async () => {
    const { node } = working('ab', 'b')
    await say(node, { type: 'ask', term }, 'f')
    await node.receive('a', 'skein:work', Uint8Array.of(1))
    expect(node.topics.named('skein:unit').handler).toBeUndefined()
    await say(node, { type: 'ask', term })
    expect(lastSent(node)).toMatchObject({ type: 'report', offers: [] })
    expect(node.calls).toMatchObject([{ timeoutMs: UNIT_LIMITS.repeatMs }])
  })

  test.each([
    ['unreachable', 0],
    ['stalled', 1],
  ] as const)('that are %s get %i messages', (reachability, count) => {
    const { node, work } = working('ab', 'b')
    node.change('a', { reachability })
    singleton(work, 'job', nothing)
    expect(node.calls).toHaveLength(count)
  })

  test('count as copies while they are members', async () => {
    const { work } = await assigned()
    expect(work.supervisor('job')?.copies()).toEqual(['a'])
  })
})

describe('a node with unconfirmed membership', () => {
  test('declines requests while it has no lease', async () => {
    const { coordination, ask } = await assigned({ handle: (bytes) => bytes })
    await expect(ask('other')).rejects.toBeInstanceOf(RequestDeclined)
    expect(await outcome(ask('job', Buffer.of(7)))).toEqual(Uint8Array.of(7))
    coordination.authority.isLeased = false
    await expect(ask('job')).rejects.toBeInstanceOf(RequestDeclined)
  })

  test('claims no snapshot until it is confirmed', async () => {
    const { node, work, store } = working('ab', 'b')
    host(work, 'job', KEPT)
    node.fenced = true
    await say(node, { type: 'ask', term })
    await say(node, assignment(1, ['job']))
    await settled()
    expect(store.claims).toEqual([])
    node.fenced = false
    node.emit('selfConfirmed')
    await settled()
    expect(store.claims).toEqual([uidOf('b')])
  })

  test.each([false, true])(
    'acknowledges no save or request during which it was downed (has rejoined: %s)',
    async (hasRejoined) => {
      const { node, coordination, work, store, ask } = working()
      const write = gate()
      store.beforeSave = () => write.passed
      const job = host(work, 'job', { ...KEPT, handle: nothing })
      await settled()
      const saved = job.save()
      await settled()
      node.fenced = true
      const answer = ask('job')
      await settled()
      void coordination.stop()
      node.fenced = false
      if (hasRejoined) rejoin(node)
      write.open()
      expect(await Promise.all([saved, answer].map(outcome))).toMatchObject(
        Array(2).fill({ code: 'ERR_SKEIN_FENCED' }),
      )
    },
  )
})

describe('a closing node', () => {
  test('stops all units when downed, starts none, leaves no timer, and may exit', async () => {
    const { node, stops, fences } = await assigned()
    node.emit('memberDowned', { member: node.self })
    await settled()
    await say(node, assignment(2, []))
    await say(node, assignment(3, ['job']))
    expect(await outcome(node.exit())).toBeUndefined()
    expect([stops(), fences().length, node.waitMs]).toEqual([['closed'], 1, undefined])
  })

  test('waits a bounded time for a hung unit', async () => {
    const { node, coordination } = await assigned({ stop: () => gate().passed })
    const stopped = coordination.stop()
    await node.pass(UNIT_LIMITS.turnMs - 1)
    expect(await outcome(stopped)).toBe('pending')
    await node.pass(1)
    expect(await outcome(stopped)).toBeUndefined()
  })

  test('resolves pending withdrawals, rejects offers, and sends nothing more', async () => {
    const { node, work, job } = await assigned({ stop: () => gate().passed })
    const before = job.close()
    node.emit('closed')
    expect(await outcome(Promise.all([before, job.close()]))).toEqual([undefined, undefined])
    expect(() => singleton(work, 'x', nothing)).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_CLOSED' }))
    node.calls.length = 0
    await node.pass(1000)
    expect(node.calls).toEqual([])
  })

  test('exits once its units have stopped', async () => {
    const { node, stops } = await assigned()
    expect([await outcome(node.exit()), stops()]).toEqual([undefined, ['withdrawn']])
  })

  test('hands its copies over after the last write, and waits for that', async () => {
    const [handed, writes] = [gate(), [] as number[]]
    const handOver = () => {
      writes.push(store.kept.length)
      return handed.passed
    }
    const { node, work, store } = working('a', 'a')
    node.shutdown.add('replicateState', handOver)
    host(work, 'job', KEPT)
    await settled()
    const exit = node.exit()
    expect([await outcome(exit), writes]).toEqual(['pending', [1]])
    handed.open()
    expect(await outcome(exit)).toBeUndefined()
  })
})

describe('the next incarnation', () => {
  test.each([false, true])(
    'runs a unit when it has stopped, unless it was withdrawn: %s',
    async (isWithdrawn) => {
      const { node, coordination, work, store } = working()
      const stop = gate()
      const job = host(work, 'job', { ...KEPT, stop: () => stop.passed })
      await settled()
      void coordination.stop()
      if (isWithdrawn) void job.close()
      rejoin(node)
      await settled()
      expect(store.claims).toHaveLength(1)
      stop.open()
      await node.pass(1000)
      expect(store.claims.slice(1)).toEqual(isWithdrawn ? [] : [uidOf('e')])
    },
  )

  test('ignores inputs for the previous one', async () => {
    const { node, work, fences } = working()
    singleton(work, 'job', nothing)
    await settled()
    node.emit('selfFenced', { cause: 'tooFew' })
    await settled()
    node.emit('memberRemoved', { type: 'memberRemoved', member: member('c'), cause: 'downed' })
    rejoin(node)
    await settled()
    singleton(work, 'other', nothing)
    await node.pass(UNIT_LIMITS.fencedMs)
    expect(fences()).toHaveLength(3)
  })
})
