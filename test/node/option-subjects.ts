/** Starts and stops the objects whose methods `option-calls.ts` calls. */
import { connectWithEnvironment } from '../../src/node/client/connect-cluster.js'
import { startTransport } from '../../src/node/create-transport.js'
import type * as skein from '../../src/node/index.js'
import { ProcessClock } from '../../src/node/test-cluster/test-process.js'
import { sourcesOn, testCluster } from '../support/test-cluster.js'
import type { Subjects } from './option-calls.js'

export async function openSubjects(): Promise<Subjects> {
  const test = await testCluster(2, { roles: ['api'], setup: (node) => void node.handle('echo', (it) => it) })
  const [a, { self: b }] = test.nodes
  const { transport: memory, clock } = test.network
  const contexts: skein.UnitContext[] = []
  const job = a.host('job', { state: {}, run: (_, context) => void contexts.push(context) })
  const entities = a.sharded('entities', { shards: 1, state: {}, handle: () => {} })
  await test.advanceUntil(() => contexts.length > 0)
  const client = await test.advanceUntil(
    connectWithEnvironment(
      { name: 'test', contacts: [b.address], listen: '10.9.0.8:1', transport: memory },
      { ...sourcesOn(clock), clock: new ProcessClock(clock) },
    ),
  )
  const transport = await startTransport(
    { listen: '10.9.0.9:1', transport: memory },
    { clock, defer: queueMicrotask, random: () => 0.5 },
  )
  return { test, a, b, client, transport, entities, job, context: contexts[0]! }
}

export async function closeSubjects({ test, transport, client }: Subjects): Promise<void> {
  await test.advanceUntil(Promise.all([transport.close(), client.close()]))
  await test.close()
}
