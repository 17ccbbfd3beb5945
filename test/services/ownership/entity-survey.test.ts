/** Any member describes an entity, and says what it does not know. */
import { expect, test } from 'vitest'
import type { NamingOperator } from '../../../src/cluster/entity-operator.js'
import { dispatch, message, on } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const [pay, credit] = [message<string, void>('pay'), message('credit')]

test('a lookup counts parked messages, starts no entity, and names an owner that does not answer', async () => {
  await using run = await testCluster({ nodes: 3 })
  const [asker, , host] = run.nodes
  const wallets = host.sharded('wallets', {
    shards: 2,
    state: {},
    handle: dispatch(
      on(pay, (to): void => void wallets.entity(to).send(credit)),
      on(credit, () => Promise.reject(new Error('frozen'))),
    ),
  })
  const survey = (name: string, id: string) =>
    run.advanceUntil((asker.operator as unknown as NamingOperator).survey({ name, id }))
  await run.advanceUntil(wallets.entity('anna').request(pay, 'ben'))
  await run.advance(3000)
  const ben = {
    name: 'wallets',
    id: 'ben',
    owner: host.self.nodeId,
    parked: 1,
    lastError: { message: 'frozen' },
  }
  for (const id of ['ben', '']) expect(await survey('', id)).toMatchObject({ entities: [ben], unknown: [] })
  expect((await survey('wallets', 'nobody')).entities).toMatchObject([{ isRunning: false, failures: 0 }])
  for (const [name, id] of [
    ['', 'nobody'],
    ['wall', 'ben'],
  ] as const)
    expect(await survey(name, id)).toEqual({ entities: [], unknown: [] })
  await expect(survey('', 'x'.repeat(257))).rejects.toMatchObject({ code: 'ERR_SKEIN_INVALID_OPTION' })
  run.crash(host)
  await run.advanceUntil(() => asker.state.unreachable.length > 0)
  expect(await survey('', 'ben')).toEqual({
    entities: [],
    unknown: [`"ben" of "wallets": ${host.self.nodeId} is unreachable`],
  })
})
