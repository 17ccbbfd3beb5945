import { once } from 'node:events'
import { setImmediate as turn } from 'node:timers/promises'
import { expect, it } from 'vitest'
import type { AgentClient } from '../../src/cli/operate/agent-client.js'
import { follow } from '../../src/cli/operate/follow.js'
import { aMember, aState } from '../support/members.js'

it('does not subscribe again for a slow watcher that has stopped meanwhile', async () => {
  const state = aState([aMember(1)])
  let subscriptions = 0
  const client = {
    polling: { everyMs: 500 },
    state: async () => state,
    async *events(signal: AbortSignal) {
      subscriptions++
      const aborted = once(signal, 'abort')
      yield { type: 'snapshot', state }
      yield { code: 1013 }
      await aborted
    },
  }
  for await (const _ of follow(client as unknown as AgentClient)) break
  await turn()
  expect(subscriptions).toBe(1)
})
