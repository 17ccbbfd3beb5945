/** A client's member list lags behind the cluster, so its routers can choose a member that has begun to leave. */
import { describe, expect, onTestFinished, test } from 'vitest'
import { connectWithEnvironment } from '../../../src/node/client/connect-cluster.js'
import { CLIENT_LIMITS } from '../../../src/node/client/limits.js'
import { type Router, text } from '../../../src/node/index.js'
import { lower } from '../../services/units/scripted-node.js'
import { errorOf } from '../../support/errors.js'
import { sourcesOn, testCluster } from '../../support/test-cluster.js'

/** The client lists `node-0` as the only member in service. That member refuses calls, and has yet to exit. */
async function startLeave(hasSuccessor: boolean) {
  // The client rests after its first poll, which spans the join and the start of the leave.
  lower(CLIENT_LIMITS, { restMs: 2000 })
  const run = await testCluster({
    nodes: 1,
    setup: (node) => {
      node.handle('who', () => node.self.nodeId)
      node.handleStream('who', async function* () {
        yield node.self.nodeId
      })
      node.beforeExit(() => run.sleep(4000))
    },
  })
  const { network, nodes } = run
  const [old] = nodes
  const listen = { host: '10.0.9.9', port: 1 }
  const options = { name: 'test', contacts: [old.self.address], listen, transport: network.transport }
  const client = await run.advanceUntil(
    connectWithEnvironment(options, { ...sourcesOn(network.clock), clock: network.clock }),
  )
  onTestFinished(async () => {
    await run.advanceUntil(client.close())
    await run.close()
  })
  if (hasSuccessor) await run.add()
  void old.shutdown()
  await run.advance(10)
  expect(client.members).toMatchObject([{ nodeId: 'node-0', status: 'up' }])
  return { run, router: client.router() }
}

const CALLS = {
  request: async (router: Router) => text(await router.request('who', '')),
  stream: async (router: Router) => {
    let all = ''
    for await (const chunk of router.stream('who')) all += text(chunk)
    return all
  },
}

describe.each(['request', 'stream'] as const)('a %s that the last listed member refuses', (kind) => {
  test('reaches a member that has joined meanwhile', async () => {
    const { run, router } = await startLeave(true)
    expect(await run.advanceUntil(CALLS[kind](router))).toBe('node-1')
  })

  test('fails with that refusal if no member has joined', async () => {
    const { run, router } = await startLeave(false)
    expect(await run.advanceUntil(errorOf(CALLS[kind](router)))).toMatchObject({
      code: 'ERR_SKEIN_NO_HANDLER',
      maybeHandled: false,
    })
  })
})

test.each(['cancel', 'signal'])('a stream that waits for the newer list is aborted by %s', async (by) => {
  const { run, router } = await startLeave(true)
  const controller = new AbortController()
  const stream = router.stream('who', undefined, { signal: controller.signal })
  await run.advance(100)
  if (by === 'cancel') stream.cancel()
  else controller.abort()
  expect(await run.advanceUntil(errorOf(stream[Symbol.asyncIterator]().next()))).toMatchObject({
    code: 'ERR_SKEIN_ABORTED',
    maybeHandled: false,
  })
})
