/** A request that would wait for its own chain of callers. */
import { expect, it } from 'vitest'
import { dispatch, message, on, type Unit, type UnitContext } from '../../../../src/index.js'
import { testCluster } from '../../../support/test-cluster.js'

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
])('fails at once, and names the cycle %j', async (names, cycle) => {
  await using all = await town()
  await expect(all.go(...names)).rejects.toThrow(`in the cycle ${cycle}.`)
  expect(await all.go('anna', 'mayor', 'ben')).toEqual([])
})

it('succeeds if its caller has ended', async () => {
  await using all = await town()
  await all.go('anna', 'later', 'mayor', 'anna')
  expect(await all.later()).toEqual([])
})
