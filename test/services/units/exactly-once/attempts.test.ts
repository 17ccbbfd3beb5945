/** The attempts of a message that has a stamp. */
import { expect, it } from 'vitest'
import type { ShellClock } from '../../../../src/base/time/clock.js'
import { Recipient } from '../../../../src/services/units/delivery/pending-message.js'
import { Route } from '../../../../src/services/units/delivery/route.js'
import { asReceived, declined } from '../../../../src/services/units/delivery/stamp.js'
import { attempt, type Courier } from '../../../../src/services/units/delivery/stamped-calls.js'

it('keeps its deadline if an export has replaced its response', async () => {
  let nowMs = 0
  const timeouts: unknown[] = []
  const courier: Courier = {
    clock: { nowMs: () => nowMs } as ShellClock,
    pause: async () => {},
    submit(message, _, options) {
      nowMs += 2000
      if (timeouts.push(options?.timeoutMs) === 1) message.reject(asReceived(declined('cut', 1)), false)
      else message.resolve(new Uint8Array())
    },
  }
  const to = new Recipient('bank', undefined, new Route('bank'))
  const call = { to, type: undefined, payload: '', key: undefined, maybeHandled: false }
  await attempt(courier, call, { stamp: () => declined('later') }, { timeoutMs: 3000 })
  expect(timeouts).toEqual([3000, 1000])
})
