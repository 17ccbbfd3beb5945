/** Links to a member that has left are closed even if its process keeps running. */
import { expect, it } from 'vitest'
import type { Effect } from '../../../src/membership/model/machine-io.js'
import { TestMachines, type TestNode } from '../machines.js'

it('closes the link to each member that has left, after a delay', () => {
  const net = new TestMachines()
  const [member, ...leavers] = net.form(4) as [TestNode, TestNode, TestNode, TestNode]
  const disconnected: { readonly port: number; readonly atMs: number }[] = []
  const handle = member.machine.handle.bind(member.machine)
  member.machine.handle = (inputs, nowMs) => {
    const effects = handle(inputs, nowMs)
    for (const effect of effects)
      if (effect.type === 'disconnect') disconnected.push({ port: effect.address.port, atMs: nowMs })
    return effects
  }
  for (const leaver of leavers.slice(0, 2)) {
    const { machine, self } = leaver
    const end = machine.handle.bind(machine)
    // Its process does not terminate.
    machine.handle = (inputs, nowMs) =>
      end(inputs, nowMs).filter((effect: Effect) => effect.type !== 'terminate')
    net.input(leaver, { type: 'leave', uid: self.uid })
    net.runUntil(() => net.member(member, leaver) === undefined, 10_000)
    const removedMs = net.nowMs
    net.run(5000)
    const letGo = disconnected.filter(({ port }) => port === self.address.port)
    expect(letGo).toHaveLength(1)
    expect(letGo[0]!.atMs).toBeGreaterThan(removedMs)
  }
})
