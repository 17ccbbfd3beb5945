/** A running cluster gains a secret by the steps of docs/operating/security.md. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'
import {
  type Cluster,
  createTransport,
  type JoinOptions,
  joinCluster,
  keepMajority,
} from '../../src/node/index.js'
import { nativeAvailable } from '../../src/transport/native/load.js'
import { reserveAddress } from '../support/ports.js'
import { waitFor } from '../support/wait.js'

const [SECRET, OTHER] = ['6f1c0d2a9b8e47c3a5d4e3f2a1b0c9d8', '0b9d1c7e5a3f48e2b6c477e1a9c3d5b2']
const TRANSPORTS = nativeAvailable() ? (['native', 'net'] as const) : (['net'] as const)

type Secret = JoinOptions['secret']

describe.each(TRANSPORTS)('on %s', (transport) => {
  it.each([true, false])('no call fails during the rollout, with unixSockets: %s', async (unixSockets) => {
    const seeds = await Promise.all([0, 1, 2].map(reserveAddress))
    const failures: unknown[] = []
    let answers = 0

    /** A node that calls every member in turn, with small and large messages, until it stops. */
    async function start(index: number, secret: Secret) {
      const node: Cluster = await joinCluster({
        ...{ name: 'orders', nodeId: `n${index}`, listen: seeds[index]!, seeds, roles: ['orders'] },
        ...{ secret, transport, unixSockets, downing: keepMajority() },
        setup: (own) => own.handle('size', (bytes) => `${bytes.length}`),
      })
      const router = node.router('orders', { strategy: 'roundRobin', includeSelf: true })
      let isRunning = true
      const calls = (async () => {
        for (let i = 0; isRunning; i++, await nextTurn())
          await router
            .request('size', new Uint8Array(i % 7 === 0 ? 100_000 : 10), { timeoutMs: 30_000 })
            .then(
              () => answers++,
              (error: unknown) => failures.push(error),
            )
      })()
      const stopCalls = () => {
        isRunning = false
        return calls
      }
      onTestFinished(() => stopCalls().then(() => node.close()))
      return { node, stopCalls }
    }

    const running = await Promise.all(seeds.map((_, index) => start(index, false)))
    for (const secret of [[SECRET, false], SECRET] as const)
      for (const [index, { node, stopCalls }] of running.entries()) {
        await stopCalls()
        await node.shutdown()
        running[index] = await start(index, secret)
        await waitFor(() => running.every((one) => one.node.state.members.length === 3))
        const before = answers
        await waitFor(() => answers > before + 100 || failures.length > 0)
      }
    expect(failures).toEqual([])
    await using stranger = await createTransport({ name: 'orders', transport })
    await expect(stranger.request(seeds[0]!, 'size', '')).rejects.toThrow('secret')
  })

  describe.each(TRANSPORTS)('and %s', (other) => {
    it.each<[Secret, Secret, boolean]>([
      [[SECRET, false], undefined, true],
      [[SECRET, false], false, true],
      [[SECRET, false], SECRET, true],
      [[SECRET, false], [false, OTHER], true],
      [[SECRET, false], OTHER, false],
      [SECRET, false, false],
    ])('%j and %j connect in both directions: %s', async (one, two, connects) => {
      for (const [ofService, ofCaller] of [
        [one, two],
        [two, one],
      ]) {
        await using service = await createTransport({ listen: '127.0.0.1:0', transport, secret: ofService })
        await using caller = await createTransport({ transport: other, secret: ofCaller })
        service.handle('ping', () => 'pong')
        const answer = caller.request(service.address, 'ping', '', { timeoutMs: 30_000 })
        if (connects) expect(await answer).toHaveLength(4)
        else await expect(answer).rejects.toThrow('secret')
      }
    })
  })
})
