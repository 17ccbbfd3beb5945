/** Exceptions of application code on nodes without a logger. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { ExceptionWarnings } from '../../../src/messaging/exception-warnings.js'
import { createTransport } from '../../../src/node/create-transport.js'
import { type Cluster, connectCluster, joinCluster } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'
import { recordingLogger } from '../support.js'

function recordWarnings() {
  const warnings: string[] = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text, options) => {
    warnings.push(`${options?.code} ${String(text).replace(/^node \S+ /, '')}`)
  })
  onTestFinished(() => spy.mockRestore())
  return warnings
}

function bug(): never {
  throw new Error('bug')
}

async function failEverywhere(prepare: (node: Cluster) => unknown, options = {}) {
  const warnings = recordWarnings()
  await using test = await testCluster(1, options)
  const [node] = test.nodes
  prepare(node)
  node.topic('news').subscribe(async () => bug())
  node.handle('mail', bug)
  node.handle('query', bug)
  node.singleton('poller', { run: bug })
  node.beforeExit(bug)
  const carts = node.sharded('carts', { shards: 4, factory: () => ({ handle: bug }) })
  for (const id of ['a', 'b', 'c']) {
    node.topic('news').publish('x')
    node.send(node.self, 'mail', 'x')
    node.request(node.self, 'query', 'x').catch(() => {})
    carts.entity(id).send('x')
    await test.advance(3000)
  }
  void node.shutdown()
  await test.advance(3000)
  return warnings.sort()
}

const OF_TASK = 'SKEIN_TASK_FAILED a beforeExit task failed: bug'

it('warns once per source, except of an error that a caller receives', async () => {
  expect(await failEverywhere(() => {})).toEqual([
    'SKEIN_HANDLER_FAILED the handler of "mail" failed: bug',
    'SKEIN_HANDLER_FAILED the handler of "news" failed: bug',
    'SKEIN_HANDLER_FAILED the handler of unit "carts" failed: bug',
    OF_TASK,
    'SKEIN_UNIT_FAILED unit "poller" failed: bug',
  ])
})

it('leaves an event to its listener', async () => {
  const listen = (node: Cluster) => {
    node.on('handlerFailed', () => {})
    node.addEventListener('unitFailed', () => {})
  }
  expect(await failEverywhere(listen)).toEqual([OF_TASK])
})

it('leaves everything to a logger', async () => {
  expect(await failEverywhere(() => {}, { logger: recordingLogger().logger })).toEqual([])
})

it('bounds the number of sources', () => {
  const warnings = recordWarnings()
  const exceptions = new ExceptionWarnings('a')
  for (let i = 0; i < 100; i++) exceptions.warn(`source ${i}`, undefined)
  expect(warnings).toHaveLength(64)
})

it('warns on a standalone transport and on a client', async () => {
  const warnings = recordWarnings()
  // Without the addon, 'auto' would add a warning of its own.
  const [listen, transport] = ['127.0.0.1:0', 'net'] as const
  await using a = await createTransport({ listen, transport })
  await using b = await createTransport({ listen, transport })
  b.handle('mail', bug)
  a.send(b.address, 'mail', 'x')
  await expect(a.request(b.address, 'mail', 'x')).rejects.toThrow('bug')
  expect(warnings).toEqual(['SKEIN_HANDLER_FAILED the handler of "mail" failed: bug'])

  await using node = await joinCluster({ name: 'shop', listen, transport })
  await using client = await connectCluster({ name: 'shop', transport, contacts: [node.self.address] })
  client.use(async (_, next) => {
    await next()
    bug()
  })
  node.handle('post', () => {})
  client.send(node.self, 'post', 'x')
  await expect.poll(() => warnings[1]).toBe('SKEIN_HANDLER_FAILED the handler of "post" failed: bug')
})
