/** The rows of the contract of callers that need new nodes for each caller, because interceptors change and callers go. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { HandlerContext } from '../../../src/node/index.js'
import { codeOf } from '../../support/errors.js'
import { CALLERS, type CallerName, type Differences, inspect, startCallers, work } from './callers.js'

const ROWS = Object.entries(CALLERS) as [CallerName, Differences][]
const WAIT = { interval: 2, timeout: 20_000 }
const HOUR = { timeoutMs: 3_600_000 }

const ignore = () => {}
let world: Awaited<ReturnType<typeof startCallers>>

function interceptorContract(name: CallerName): void {
  it('fails if an interceptor stops its request', async () => {
    const removers = world.servers.map((node) =>
      node.use((call, next) => (call.headers['stop'] === undefined ? next() : undefined)),
    )
    const code = await codeOf(world.callers[name].request(work, 'a', { headers: { stop: '' } }))
    for (const remove of removers) remove()
    expect(code).toBe('ERR_SKEIN_REMOTE_ERROR')
  })
}

function departureContract(name: CallerName, { isMember, hasNoStreams }: Differences): void {
  /** Follows the cancellation through a nested call, because an entity's `signal` is that of its shard. */
  async function startPoll(options: object) {
    const { polls } = world.service
    const { length } = polls
    world.callers[name].request(inspect, 'poll', options).catch(ignore)
    await expect.poll(() => polls.length, WAIT).toBe(length + 1)
    return world.parent({ parent: polls[length] })
  }

  it('cancels its handler at the deadline', async () => {
    const { signal } = await startPoll({ timeoutMs: 1000 })
    await expect.poll(() => signal.aborted, WAIT).toBe(true)
    world.service.release()
  })

  it(`cancels its handlers when it ${isMember ? 'is removed' : 'closes'}`, async () => {
    const streams: HandlerContext[] = []
    for (const node of world.servers)
      node.handleStream(inspect, (_, context) => new Promise<void>(() => streams.push(context)))
    if (!hasNoStreams) world.callers[name].stream(inspect as never, [])
    await expect.poll(() => streams.length, WAIT).toBe(hasNoStreams ? 0 : 1)
    const contexts = [await startPoll(HOUR), ...streams]
    const { self } = world.member
    await world.closeCallers()
    if (isMember) {
      const [worker] = world.servers
      await expect.poll(() => worker!.state.unreachable.length, WAIT).toBe(1)
      expect(contexts[0]!.signal.aborted).toBe(false)
      worker!.down(self)
    }
    await expect.poll(() => contexts.every(({ signal }) => signal.aborted), WAIT).toBe(true)
  })
}

describe.each(ROWS)('%s', (name, differences) => {
  beforeAll(async () => {
    world = await startCallers(undefined, { debug: ignore, info: ignore, warn: ignore, error: ignore })
  })
  afterAll(() => world.close())

  interceptorContract(name)
  departureContract(name, differences)
})
