/** The report of work that keeps ending its process. */
import { expect, onTestFinished, test } from 'vitest'
import { type Cluster, dispatch, message, on } from '../../../src/node/index.js'
import { executeEntityRequest } from '../../../src/operate/control-socket/entities.js'
import { silent } from '../../../src/transport/network-options.js'
import { testCluster } from '../../support/test-cluster.js'

const work = message<void, void>('work')

test.each(['succeeds', 'is deleted'])('a crash loop is reported until its message %s', async (end) => {
  let [crashes, isHandled] = [0, false]
  let victim: Cluster | undefined
  const setup = (node: Cluster) => {
    const reports = node.singleton('reports', {
      state: {},
      handle: dispatch(
        on(work, async () => {
          isHandled = crashes === 3
          if (isHandled) return
          victim = node
          await run.sleep(5000)
        }),
      ),
    })
    node.sharded('orders', { shards: 1, state: {}, handle: dispatch(on(work, () => reports.send(work))) })
  }
  const run = await testCluster({ nodes: 3, logger: silent, setup })
  onTestFinished(() => run.close())
  await run.advanceUntil(
    run.nodes[0].shardedProxy('orders').then((orders) => orders.entity('a').request(work)),
  )
  while (crashes < 3) {
    await run.advanceUntil(() => victim, { timeoutMs: 120_000 })
    crashes += 1
    const node = victim!
    victim = undefined
    run.crash(node)
    await run.restart(node)
  }
  const crashFaults = () =>
    run.running.map(({ operator }) => operator.faults().find(({ reason }) => reason === 'crash'))
  await run.advanceUntil(() => crashFaults().every(Boolean), { timeoutMs: 60_000 })
  expect(crashFaults()[0]!.why).toMatch(/^unit "reports" .* backing off .* has ended 2 times/)
  if (end === 'is deleted') {
    const { operator } = run.running[0]!
    const { messages } = await run.advanceUntil(
      executeEntityRequest(operator, { action: 'messages', name: 'orders' }),
    )
    const message = messages![0]!.id
    await run.advanceUntil(
      executeEntityRequest(operator, { action: 'deleteMessage', name: 'orders', message }),
    )
  }
  await run.advance(65_000)
  expect(isHandled).toBe(end === 'succeeds')
  for (const node of run.running) {
    expect(node.operator.faults()).toEqual([])
    expect(node.directory.list('unit-failure/')).toEqual([])
  }
})
