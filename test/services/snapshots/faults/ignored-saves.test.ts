/** A `save()` that has no state to store warns once, and its receipt claims nothing. */
import { expect, test } from 'vitest'
import type { Cluster, Unit, UnitContext } from '../../../../src/index.js'
import { testCluster } from '../../../support/test-cluster.js'

type Save = (context: UnitContext) => Promise<undefined>

const snapshot = () => Uint8Array.of(1)
const entities = (node: Cluster, options: Parameters<Cluster['sharded']>[1]) =>
  ['a', 'b'].map(node.sharded('carts', { shards: 2, ...options }).entity)

const DECLARATIONS: [string, RegExp, (node: Cluster, save: Save) => readonly Unit[]][] = [
  [
    'an entity without remember',
    /carts#.\/a .*remember: true/,
    (node, save) =>
      entities(node, { factory: (_id, context) => ({ handle: () => save(context), snapshot }) }),
  ],
  [
    'an entity without a snapshot',
    /carts#.\/a .*snapshot\(\)/,
    (node, save) =>
      entities(node, { remember: true, factory: (_id, context) => ({ handle: () => save(context) }) }),
  ],
  [
    'a factory',
    /carts#.\/a .*from handle/,
    (node, save) =>
      entities(node, {
        remember: true,
        factory: (_id, context) => save(context).then(() => ({ handle: () => {}, snapshot })),
      }),
  ],
  [
    'a singleton',
    /job .*Declare it with a state/,
    (node, save) => {
      node.singleton('job', { run: () => {}, handle: (_bytes, context) => save(context) })
      return [node.unit('job'), node.unit('job')]
    },
  ],
  [
    'the start of a hosted unit',
    /job .*from handle/,
    (node, save) => {
      const create = (context: UnitContext) => save(context).then(() => save(context))
      node.host('job', { create, restore: () => undefined, snapshot, handle: () => {} })
      return [node.unit('job')]
    },
  ],
]

test.each(DECLARATIONS)('in %s', async (_what, remedy, declare) => {
  const [warnings, receipts]: [string[], unknown[]] = [[], []]
  const ignore = () => {}
  const warn = (_fields: unknown, text: string) => void warnings.push(text)
  const logger = { debug: ignore, info: ignore, warn, error: warn }
  await using test = await testCluster(1, { snapshots: 'replicated', logger })
  const save: Save = async (context) => void receipts.push(await context.save({ receipt: true }))
  for (const unit of declare(test.nodes[0], save)) await test.advanceUntil(unit.request(''))
  const nothing = { version: undefined, copies: undefined }
  expect(receipts).toEqual([nothing, nothing])
  expect(warnings.filter((text) => text.includes('save()'))).toEqual([expect.stringMatching(remedy)])
})
