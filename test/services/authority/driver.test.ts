import { expect, it } from 'vitest'
import { AuthorityDriver, type DriverParts } from '../../../src/services/authority/driver.js'
import type { AuthorityMachine } from '../../../src/services/authority/protocol/machine.js'
import { memberOf } from '../directory/staged-node.js'
import { ScriptedNode } from '../units/scripted-node.js'

// A lease is confirmed by a later round. If that waited for the call before it, a slow member's lease would expire.
it.each([
  { type: 'accept', length: 140, inFlight: 3 },
  { type: 'prepare', length: 140, inFlight: 1 },
  { type: 'prepare', length: 3, inFlight: 3 },
])(
  'a slow one of $length members gets $inFlight of three $type calls',
  async ({ type, length, inFlight }) => {
    const node = new ScriptedNode(
      Array.from({ length }, (_, i) => memberOf(i + 1)),
      'n1',
    )
    const machine = {
      leaseMs: 20_000,
      handle: () =>
        [1, 2, 3].map((round) => ({ type: 'send', to: memberOf(2).uid, message: { type, round } })),
      nextDeadline: () => 1000,
    }
    const parts = { runtime: node.runtime, topic: 'authority', stepped() {} } as DriverParts
    new AuthorityDriver(machine as unknown as AuthorityMachine, parts)
    await Promise.resolve()
    expect(node.calls).toHaveLength(inFlight)
  },
)
