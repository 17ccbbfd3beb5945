/** Without a logger, mistakes cause one process warning each, and graceful operations cause none. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { DefaultLogger, needsAction } from '../../src/base/options/default-logger.js'
import { type Cluster, createTransport, type Sharded } from '../../src/node/index.js'
import { silent } from '../../src/transport/network-options.js'
import { testCluster } from '../support/test-cluster.js'

function recordWarnings(): string[] {
  const warnings: string[] = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text, options) => {
    warnings.push(`${options?.code} ${text}`)
  })
  onTestFinished(() => spy.mockRestore())
  return warnings
}

const LOGGERS = [
  ['no logger', undefined, 1],
  ['a silent logger', silent, 0],
] as const

it.each(LOGGERS)('a stop that hangs, with %s', async (_, logger, count) => {
  const warnings = recordWarnings()
  await using test = await testCluster(1, { logger })
  const job = test.nodes[0].singleton('job', () => test.sleep(30_000))
  await test.advance(5000)
  await test.advanceUntil(job.close())
  const codes = warnings.map((text) => text.split(' ')[0])
  expect(codes).toEqual(count === 0 ? [] : ['SKEIN_HANDOFF_BLOCKED'])
})

it.each([false, true])('a message without a handler, if a listener exists: %s', async (isHeard) => {
  const warnings = recordWarnings()
  await using test = await testCluster(2)
  const [a, b] = test.nodes
  if (isHeard) b.on('deadLetter', () => {})
  for (const topic of ['socket.io/chat', 'odrers', 'odrers', 'bils']) a.send(b.self, topic, '')
  await test.advance(15_000)
  expect(warnings).toEqual(
    isHeard ? [] : [expect.stringMatching(/^SKEIN_NO_HANDLER node node-1: .*"odrers"/)],
  )
})

it.each(LOGGERS)('a transport whose peer has another name, with %s', async (_, logger, count) => {
  const warnings = recordWarnings()
  await using test = await testCluster(1)
  const { transport } = test.network
  const caller = await createTransport({ listen: '10.9.0.1:1', name: 'other', transport, logger })
  for (const _ of [1, 2]) {
    const failed = caller.request(test.nodes[0].self.address, 't', '').catch(() => {})
    await test.advanceUntil(failed)
  }
  await test.advanceUntil(caller.close())
  expect(warnings).toEqual(
    Array(count).fill(expect.stringMatching(/^SKEIN_HANDSHAKE_REFUSED .*`name` differs/)),
  )
})

it('joins, leaves and restarts cause no warning', async () => {
  const warnings = recordWarnings()
  const carts = new Map<Cluster, Sharded>()
  const setup = (node: Cluster) => {
    carts.set(node, node.sharded('carts', { shards: 4, state: { n: 0 }, handle: (cart) => void cart.n++ }))
    node.singleton('job', { state: {}, run: () => {} })
  }
  await using test = await testCluster(3, { snapshots: 'replicated', setup, logger: new DefaultLogger() })
  const write = () => test.advanceUntil(carts.get(test.running.at(-1)!)!.entity('a').request(''))
  await write()
  for (const node of [...test.running]) {
    await test.advanceUntil(node.shutdown())
    await test.restart(node)
    await write()
  }
  await test.advanceUntil((await test.add()).shutdown())
  await test.advance(30_000)
  expect(warnings).toEqual([])
})

it('shows a bounded number of warnings with one code', () => {
  const warnings = recordWarnings()
  const logger = new DefaultLogger()
  for (let name = 0; name < 100; name++) needsAction(logger, 'SKEIN_A', `${name}`).warn({}, 'text')
  needsAction(logger, 'SKEIN_B').error({ err: new Error('cause') }, 'text')
  expect([warnings.length, warnings.at(-1)]).toEqual([65, 'SKEIN_B text (cause)'])
})
