import { expect, it } from 'vitest'
import { DeathWatch } from '../../../src/membership/leave/death-watch.js'
import { peer, Scene, uid } from '../scene.js'

function setUp() {
  const s = new Scene(5)
  const calls: string[] = []
  const watch = new DeathWatch(s.context, {
    send: (node, notice) => calls.push(`${notice} ${node.nodeId}`),
    failed: (node) => calls.push(`failed ${node.nodeId}`),
  })
  return {
    s,
    watch,
    calls,
    step: s.stepper(() => {
      watch.checkTimeouts()
      watch.evaluate()
    }),
  }
}

it('fires once, with the cause, and never for this node or an unknown one', () => {
  const { s, watch, calls, step } = setUp()
  s.remove(2, 'left')
  for (const n of [1, 2, 3, 3, 4, 5, 9]) watch.watch(uid(n), undefined)
  s.forget(3)
  watch.receive(uid(4), 'ended')
  s.remove(4)
  s.remove(5)
  watch.unwatch(uid(5))
  expect(step().events()).toMatchObject([
    { node: peer(4), cause: 'ended' },
    { node: peer(2), cause: 'left' },
    { node: peer(3), cause: 'downed' },
  ])
  expect(step().events()).toEqual([])
  expect(calls).toEqual(['watch n3', 'watch n4', 'watch n5'])
})

it('keeps the unreachable time when failAfterMs changes, and excludes local pauses', () => {
  const { s, watch, calls, step } = setUp()
  watch.watch(uid(2), 5000)
  watch.watch(uid(3), 9000)
  watch.watch(uid(4), undefined)
  s.setVerdicts([2, 3, 4])
  step(100)
  s.time(600)
  watch.watch(uid(2), 1000)
  watch.discountPause(200)
  expect(watch.nextDeadline()).toBe(1300)
  watch.discountPause(9000)
  expect(step(1599).events()).toEqual([])
  expect(step(1600).events()).toEqual([{ type: 'terminated', node: peer(2), cause: 'failed' }])
  expect(calls.at(-1)).toBe('failed n2')
})

it('announces the exit once, to the remaining watchers', () => {
  const { s, watch, calls } = setUp()
  for (const n of [5, 4, 3, 2]) watch.receive(uid(n), 'watch')
  watch.receive(uid(3), 'unwatch')
  s.remove(4)
  watch.announceExit()
  watch.announceExit()
  expect(calls).toEqual(['ended n2', 'ended n5'])
})
