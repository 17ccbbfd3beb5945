/** A request that would wait for its own chain of callers. */
import { expect, it } from 'vitest'
import { dispatch, message, on, type Unit, type UnitContext } from '../../../../src/node/index.js'
import { testCluster } from '../../../support/test-cluster.js'
import { app } from '../state/app.js'

/** Visits the named units in turn, and returns the headers that the last one sees. */
const visit = message<string[], string[]>('visit')

async function town() {
  const test = await testCluster({ nodes: 2, snapshots: 'replicated' })
  const [first, second] = test.nodes
  const unitOf = (name: string): Unit => (name === 'mayor' ? second.unit(name) : people.entity(name))
  const handle = dispatch<[object, Uint8Array, UnitContext]>(
    on(visit, async ([next, ...rest], _, { headers }) => {
      await test.sleep(1)
      if (next !== 'later') return next ? unitOf(next).request(visit, rest) : Object.keys(headers)
      later = unitOf(rest[0]!).request(visit, rest.slice(1))
      return []
    }),
  )
  let later: Promise<unknown> | undefined
  const people = first.sharded('people', { shards: 2, state: {}, handle })
  second.singleton('mayor', { state: {}, handle })
  const go = (...[name, ...rest]: string[]) =>
    test.advanceUntil(unitOf(name!).request(visit, rest), { timeoutMs: 5000 })
  return { go, later: () => test.advanceUntil(later!), [Symbol.asyncDispose]: () => test.close() }
}

it.each([
  [['anna', 'anna'], 'people/anna -> people/anna'],
  [['ben', 'anna b', 'mayor', 'anna b'], 'people/anna b -> mayor -> people/anna b'],
  [['mayor', 'ben', 'mayor'], 'mayor -> people/ben -> mayor'],
])('fails soon, and names the cycle %j', async (names, cycle) => {
  await using all = await town()
  await expect(all.go(...names)).rejects.toThrow(`in the cycle ${cycle}.`)
  expect(await all.go('anna', 'mayor', 'ben')).toEqual([])
})

it('succeeds if its caller has ended', async () => {
  await using all = await town()
  await all.go('anna', 'later', 'mayor', 'anna')
  expect(await all.later()).toEqual([])
})

it.each([
  ['the caller does not await its request', false, 20],
  ['the callee has answered, and the caller works on', true, 2000],
])('succeeds if %s', async (_, isAwaited, workMs) => {
  const { test, begin, call } = await app({ state: { n: 0 } })
  await call(async () => {}, 'ben')
  let back: Promise<unknown> | undefined
  let there: Promise<unknown> | undefined
  await call(async () => {
    there = begin(async () => {
      back = begin((state) => ++state.n)
      if (!isAwaited) await back
    }, 'ben')
    if (isAwaited) await there
    await test.sleep(workMs)
  })
  await test.advanceUntil(there!)
  expect(await test.advanceUntil(back!)).toBe(1)
})

it('is not handled after its refusal', async () => {
  const { begin, call, read } = await app({ state: { n: 0 } })
  await call(async () => {})
  await expect(call(async () => await begin((state) => ++state.n))).rejects.toThrow('in the cycle')
  expect(await read()).toEqual({ n: 0 })
})
