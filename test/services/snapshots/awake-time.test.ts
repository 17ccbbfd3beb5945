import { expect, test } from 'vitest'
import { AwakeTime } from '../../../src/base/time/awake-time.js'
import { ScriptedNode } from '../units/scripted-node.js'

test('time counts while the process runs, from each start until its end', async () => {
  const node = new ScriptedNode('a')
  const time = new AwakeTime(node.runtime.clock)
  for (const _ of [1, 2]) {
    expect(time.elapsedMs).toBe(Number.POSITIVE_INFINITY)
    time.start(3000)
    await node.pass(1000)
    time.start(3000)
    node.stalledMs += 60_000
    await node.pass(2999)
    expect(time.elapsedMs).toBe(2500)
    await node.pass(1)
  }
})
