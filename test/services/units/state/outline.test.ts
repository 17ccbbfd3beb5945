/** After handlers that change nothing, skein compares a state with its outline instead of encoding it. */
import { expect, it } from 'vitest'
import { matchesOutline, outlineOf } from '../../../../src/services/units/state/outline.js'
import { app, type State, set } from './app.js'

const initial = (): State => ({ n: 0, nested: { a: 'b' }, list: [1, [], { n: null }], empty: {} })

const CHANGES: ((state: State) => unknown)[] = [
  (state) => state.n++,
  (state) => Object.assign(state, { n: '0' }),
  (state) => Object.assign(state, { added: 0 }),
  (state) => Object.assign(state, { empty: [] }),
  (state) => Object.assign(state, { nested: { b: 'b' } }),
  (state) => Object.assign(state, { list: [1, [{ n: null }]] }),
  (state) => delete state.empty,
  ({ nested }) => delete nested.a,
  ({ list }) => list.pop(),
  ({ list }) => list[1].push(0),
]

const LOSSES: typeof CHANGES = [
  (state) => Object.assign(state, { empty: new Map() }),
  ({ list }) => Object.assign(list, { named: 1 }),
  ({ list }) => Object.assign(list[2], { n: Number.NaN }),
  ({ empty }) => Object.defineProperty(empty, 'toJSON', { value: () => ({}) }),
  (state) => Object.assign(state.nested, { a: state }),
]

it('an outline matches an equal state, and no changed one', () => {
  const outline = outlineOf(initial())
  expect(matchesOutline(initial(), outline)).toBe(true)
  for (const change of [...CHANGES, ...LOSSES]) {
    const state = initial()
    change(state)
    expect(matchesOutline(state, outline), String(change)).toBe(false)
  }
})

it('the outline of a large state is empty, and matches nothing', () => {
  const state = { items: Array(1000).fill(0) }
  expect([outlineOf(state), matchesOutline(state, []), matchesOutline({}, [])]).toEqual([[], false, false])
})

it('after unchanged turns, an equal assignment, a change and its reversal are all stored', async () => {
  const { call, stored } = await app({ state: { n: 0 } })
  for (const values of [[0], [1], [2, 1]]) {
    for (let turn = 0; turn < 3; turn++) await call(() => {})
    for (const n of values) {
      await call(set({ n }))
      expect(Buffer.from((await stored())!).toString()).toContain(`{"n":${n}}`)
    }
  }
})

it('after unchanged turns, an alarm is stored', async () => {
  const { call, deploy } = await app({ state: { n: 0 }, alarm() {} })
  for (let turn = 0; turn < 3; turn++) await call(() => {})
  await call((_, context) => context.setAlarm({ afterMs: 3_600_000 }))
  await deploy()
  expect(await call((_, context) => context.getAlarm() !== null)).toBe(true)
})
