/** A `save()` that has no state to store rejects, and says what to change. */
import { expect, test } from 'vitest'
import type { Cluster, Unit, UnitContext } from '../../../../src/node/index.js'
import { testCluster } from '../../../support/test-cluster.js'

type Save = (context: UnitContext) => Promise<undefined>

const snapshot = () => Uint8Array.of(1)
const entities = (node: Cluster, options: Parameters<Cluster['sharded']>[1]) =>
  ['a', 'b'].map(node.sharded('carts', { shards: 2, ...options }).entity)

const DECLARATIONS: [string, RegExp, (node: Cluster, save: Save) => readonly Unit[]][] = [
  [
    'an entity without remember',
    /carts#.\/. .*remember: true/,
    (node, save) => entities(node, { factory: (_id, context) => ({ handle: () => save(context) }) }),
  ],
  [
    'an entity without a snapshot',
    /carts#.\/. .*snapshot\(\)/,
    (node, save) =>
      entities(node, { remember: true, factory: (_id, context) => ({ handle: () => save(context) }) }),
  ],
  [
    'a factory',
    /carts#.\/. .*from handle/,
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
  await using test = await testCluster(1, { snapshots: 'replicated' })
  const errors: unknown[] = []
  const save: Save = (context) =>
    context.save().then(
      () => undefined,
      (error) => void errors.push(error),
    )
  for (const unit of declare(test.nodes[0], save)) await test.advanceUntil(unit.request(''))
  const refusal = { code: 'ERR_SKEIN_INVALID_OPTION', message: expect.stringMatching(remedy) }
  expect(errors).toMatchObject([refusal, refusal])
})
