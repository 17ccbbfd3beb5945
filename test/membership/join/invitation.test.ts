/** A node that has not joined and is found at a member's address is invited, for a limited time. */
import { expect, it } from 'vitest'
import { makeUid } from '../../../src/base/address.js'
import type { Effect } from '../../../src/membership/model/machine-io.js'
import { TestMachines, type TestNode } from '../machines.js'

it('ends an invitation once a newer incarnation has joined from the address', () => {
  const machines = new TestMachines()
  const [member, , lost] = machines.form(3) as [TestNode, TestNode, TestNode]
  const { address, nodeId } = lost.self
  const effects: Effect[] = []
  const handle = member.machine.handle.bind(member.machine)
  member.machine.handle = (inputs, nowMs) => {
    const made = handle(inputs, nowMs)
    effects.push(...made)
    return made
  }
  machines.kill(lost)
  // Seen only once at the address of the lost member.
  const stillborn = { uid: makeUid(1_700_000_000_003, 3, lost.self.uid), nodeId, address }
  machines.input(member, { type: 'identityChanged', expected: lost.self.uid, actual: stillborn })
  expect(effects).toContainEqual({ type: 'connect', address, uid: stillborn.uid })
  effects.length = 0
  const successor = machines.start(3)
  expect(successor.self.uid > stillborn.uid).toBe(true)
  machines.runUntil(() => machines.allUp(3), 5000)
  expect(effects).toContainEqual({ type: 'disconnect', address })
})
