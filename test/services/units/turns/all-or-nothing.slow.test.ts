/** What a throw or a failed save leaves of a message. */
import { describe, expect, it } from 'vitest'
import {
  type Cluster,
  type ShardedOptions,
  text,
  type Unit,
  type UnitContext,
} from '../../../../src/node/index.js'
import { testCluster } from '../../../support/test-cluster.js'
import { app, KINDS, set } from '../state/app.js'

function refuse(state: { n: number }): never {
  state.n += 1
  throw new Error('declined')
}

describe.each(KINDS)('a typed state (%s)', (kind) => {
  it('loses the messages of a failed save, and the running one that has seen them', async () => {
    const { begin, call, read, test } = await app({ state: { items: [] } }, kind)
    await call((state) => state.items.push(1))
    test.failDisk(test.nodes[0], 'full')
    const first = begin((state) => state.items.push(2))
    const second = begin(async (state) => {
      await test.sleep(100)
      state.items.push(3)
    })
    const outcomes = Promise.allSettled([first, second])
    await test.advance(50)
    test.repairDisk(test.nodes[0])
    expect(await test.advanceUntil(outcomes)).toMatchObject([{ status: 'rejected' }, { status: 'rejected' }])
    expect(await read()).toEqual({ items: [1] })
  })

  it('runs its hooks again after an undo, unless nothing has changed', async () => {
    const hooks: string[] = []
    const run = (_: unknown, { signal }: UnitContext) =>
      new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve())).then(
        () => void hooks.push('run ends'),
      )
    const { call, read, events } = await app(
      {
        state: { n: 0 },
        start: ({ n }) => hooks.push(`start ${n}`),
        async stop(state) {
          hooks.push('stop')
          state.n = 8
        },
        ...(kind !== 'sharded' && { run }),
      },
      kind,
    )
    const failAfter = (fields: object) =>
      call((state) => Promise.reject(Object.assign(state, fields))).catch(() => {})
    await call(set({ n: 1 }))
    await failAfter({})
    await failAfter({ n: 2 })
    expect([await read(), events]).toEqual([{ n: 1 }, []])
    expect(hooks).toEqual(['start 0', ...(kind === 'sharded' ? [] : ['run ends']), 'stop', 'start 1'])
  })

  it('reports a stop that throws or hangs in an undo, and restarts without a backoff', async () => {
    const stops = [() => Promise.reject(new Error('not closed')), () => test.sleep(9000)]
    const { call, read, test, events } = await app({ state: { n: 0 }, stop: () => stops.shift()?.() }, kind)
    const fence = await call((_, context) => context.fence)
    await expect(call(refuse)).rejects.toThrow()
    expect([await call((_, context) => context.fence), events]).toEqual([fence, ['not closed']])
    await expect(call(refuse)).rejects.toThrow()
    await test.advance(8000)
    expect(test.nodes[0].explain().faults).toMatchObject([{ why: expect.stringContaining('stopping') }])
    expect(await read()).toEqual({ n: 0 })
  })

  it('does not report a slow handler as unsaved', async () => {
    const { call, test, events, warnings } = await app({ state: { n: 0 }, intervalMs: 1000 }, kind)
    await call(async (state, { save }) => {
      state.n += 1
      await save()
      await test.sleep(12_000)
    })
    expect([...events, ...warnings].filter((text) => /not saved|failed/.test(text))).toEqual([])
  })

  it('saves what stop changes', async () => {
    const options = { state: { stops: 0 }, stop: (state: { stops: number }) => void state.stops++ }
    const { read, deploy, test } = await app(options, kind)
    await read()
    await test.advanceUntil(test.nodes[0].shutdown())
    await deploy()
    expect(await read()).toEqual({ stops: 1 })
  })
})

it('only the next run waits for the run of an undone instance', async () => {
  const ends: (() => void)[] = []
  const run = () => new Promise<void>((resolve) => ends.push(resolve))
  const { call, read, test } = await app({ state: { n: 0 }, run, stop() {} }, 'singleton')
  for (let count = 0; count < 3; count++) await expect(call(refuse)).rejects.toThrow(/declined/)
  expect(await read()).toEqual({ n: 0 })
  await test.advance(8000)
  expect([ends.length, test.nodes[0].explain().faults]).toMatchObject([1, [{ count: 1 }]])
  ends[0]!()
  await test.advanceUntil(() => ends.length === 2)
  ends[1]!()
})

it('a failed save takes back a deletion and an alarm', async () => {
  const { call, test } = await app({ state: { n: 0 }, alarm() {} })
  await call(set({ n: 1 }))
  test.failDisk(test.nodes[0], 'full')
  await expect(call((_, context) => context.setAlarm({ afterMs: 60_000 }))).rejects.toThrow()
  await expect(call((_, context) => context.delete())).rejects.toThrow()
  test.repairDisk(test.nodes[0])
  expect(await call(({ n }, context) => [n, context.getAlarm()])).toEqual([1, null])
})

it('an alarm that throws leaves no change for its retry', async () => {
  let attempts = 0
  const alarm = (state: { rings: number }) => {
    state.rings += 1
    if (++attempts < 3) throw new Error('not yet')
  }
  const { call, read, test } = await app({ state: { rings: 0 }, alarm })
  await call((_, context) => context.setAlarm({ afterMs: 10 }))
  await test.advanceUntil(() => attempts === 3)
  expect(await read()).toEqual({ rings: 1 })
})

it('stores the result of a state function with the first handler that may write', async () => {
  const { call, read, stored } = await app({ state: (id: string) => ({ id }) })
  await read()
  expect(await stored()).toBeUndefined()
  await call(() => {})
  expect(await stored()).toBeDefined()
})

function count(state: { n: number }, bytes: Uint8Array): string {
  state.n += 1
  if (text(bytes) === 'throw') throw new Error('declined')
  return `${state.n}`
}
const restore = (kept?: Uint8Array) => ({ n: kept === undefined ? 0 : Number(text(kept)) })
const snapshot = ({ n }: { n: number }) => Buffer.from(`${n}`)
const job = { create: () => restore(), restore, snapshot, handle: count }
const factory: ShardedOptions['factory'] = (_id, _context, kept) => {
  const state = restore(kept)
  return { handle: (bytes) => count(state, bytes), snapshot: () => snapshot(state) }
}

it.each<[string, (node: Cluster) => Unit]>([
  ['an entity', (node) => node.sharded('halls', { shards: 1, factory }).entity('main')],
  ['a job', (node) => node.host('hall', job)],
  ['a job with run', (node) => node.host('hall', { ...job, run: async () => {} })],
])('the hand-written snapshot of %s is saved and undone with each message', async (_, declare) => {
  await using test = await testCluster({ nodes: 1, snapshots: 'replicated' })
  let unit = declare(test.nodes[0])
  const ask = (bytes = '') => test.advanceUntil(unit.request(bytes).then(text, () => 'failed'))
  const answers = [await ask('throw'), await ask(), await ask('throw'), await ask()]
  test.failDisk(test.nodes[0], 'full')
  answers.push(await ask())
  test.repairDisk(test.nodes[0])
  answers.push(await ask())
  unit = declare(await test.restart(test.nodes[0]))
  expect([...answers, await ask()]).toEqual(['failed', '1', 'failed', '2', 'failed', '3', '4'])
})

it('refuses a snapshot that would not be stored, unless the declaration says so', async () => {
  await using test = await testCluster({ nodes: 1, snapshots: 'replicated' })
  const ask = (name: string, remember?: boolean) => {
    const entities = test.nodes[0].sharded(name, {
      remember,
      shards: 1,
      factory: (...all) => factory(...all),
    })
    return test.advanceUntil(entities.entity('main').request('').then(text))
  }
  await expect(ask('silent')).rejects.toThrow(/remember/)
  expect(await ask('declared', false)).toBe('1')
})

it('an operator does not see the changes that a running handler has saved for its request', async () => {
  const { begin, call, test } = await app({ state: { cents: 0 } })
  const [node] = test.nodes
  const slow = node.singleton('slow', { handle: () => test.sleep(3000) })
  await call(async (state) => (state.cents = 100))
  const transfer = begin(async (state) => {
    state.cents -= 30
    await slow.request('')
  })
  await test.advance(100)
  const show = () => test.advanceUntil(node.operator.entities('app').show('anna'))
  expect(await show()).toMatchObject({ state: { cents: 100 } })
  await test.advanceUntil(transfer)
  expect(await show()).toMatchObject({ state: { cents: 70 } })
})
