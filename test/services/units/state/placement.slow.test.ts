/** Units with a typed state run on nodes that can load it. */
import { expect, it, onTestFinished } from 'vitest'
import {
  type Cluster,
  dispatch,
  message,
  on,
  type Unit,
  type UnitContext,
} from '../../../../src/node/index.js'
import { testCluster } from '../../../support/test-cluster.js'
import { KINDS } from './app.js'

const add = message<void, number>('add')
const IDS = Array.from({ length: 24 }, (_, id) => `${id}`)

/** Three nodes with the same `appVersion`. The last one has written version 1 of every state. */
async function migrated(kind: (typeof KINDS)[number]) {
  const test = await testCluster({ nodes: 3, snapshots: 'replicated' })
  onTestFinished(() => test.close())
  function declare(node: Cluster, version: number): (id: string) => Unit {
    const handle = dispatch<[{ n: number }, Uint8Array, UnitContext]>(on(add, (_, state) => ++state.n))
    const options = { state: { n: 0 }, version, handle }
    if (kind === 'sharded') return node.sharded('app', { shards: 6, ...options }).entity
    if (kind === 'singleton') node.singleton('app', options)
    else node.host('app', { ...options, standBy: version > 0 && { afterMs: 100 } })
    return () => node.unit('app')
  }
  const failures = async (unitOf: (id: string) => Unit) => {
    await test.advance(8000)
    const calls = IDS.map((id) => unitOf(id).request(add, undefined, { timeoutMs: 1000 }))
    return (await test.advanceUntil(Promise.allSettled(calls))).filter((one) => 'reason' in one).length
  }
  const [first, second, canary] = test.nodes
  expect(await failures(declare(canary, 1))).toBe(0)
  declare(first, 0)
  const unitOf = declare(second, 0)
  return { test, first, canary, declare, failures: () => failures(unitOf) }
}

it.each(KINDS)('%s: stays away from older nodes, also under a new coordinator', async (kind) => {
  const { test, first, canary, declare, failures } = await migrated(kind)
  let stops = 0
  canary.on('unitStopped', () => void stops++)
  expect(await failures()).toBe(0)
  await test.advanceUntil(first.shutdown())
  declare(await test.restart(first), 0)
  expect([await failures(), stops]).toEqual([0, 0])
})

it.each(KINDS)('%s: leaves an older node for a newer one, even if its record was lost', async (kind) => {
  const { test, first, canary, declare, failures } = await migrated(kind)
  for (const { key } of first.directory.list('unit-version/')) first.directory.remove(key)
  await test.advanceUntil(canary.shutdown())
  expect(await failures()).toBe(IDS.length)
  declare(await test.restart(canary), 2)
  expect(await failures()).toBe(0)
})
