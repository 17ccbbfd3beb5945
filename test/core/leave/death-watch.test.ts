import { expect, it } from 'vitest'
import { DeathWatch } from '../../../src/core/leave/death-watch.js'
import { peer, Scene, uid } from '../scene.js'

function setUp() {
  const s = new Scene(5)
  const told: string[] = []
  const watch = new DeathWatch(s.env, {
    tell: (node, notice) => told.push(`${notice} ${node.nodeId}`),
    failed: (node) => told.push(`failed ${node.nodeId}`),
  })
  return {
    s,
    watch,
    told,
    step: s.stepper(() => {
      watch.time()
      watch.settle()
    }),
  }
}

it('fires once, with the cause, and never for this node or an unknown one', () => {
  const { s, watch, told, step } = setUp()
  s.remove(2, 'left')
  for (const n of [1, 2, 3, 3, 4, 5, 9]) watch.watch(uid(n), undefined)
  s.forget(3)
  watch.hear(uid(4), 'ended')
  s.remove(4)
  s.remove(5)
  watch.unwatch(uid(5))
  expect(step().events()).toMatchObject([
    { node: peer(4), cause: 'ended' },
    { node: peer(2), cause: 'left' },
    { node: peer(3), cause: 'downed' },
  ])
  expect(step().events()).toEqual([])
  expect(told).toEqual(['watch n3', 'watch n4', 'watch n5'])
})

it('keeps the unreachable time when failAfterMs changes, and excludes local pauses', () => {
  const { s, watch, told, step } = setUp()
  watch.watch(uid(2), 5000)
  watch.watch(uid(3), 9000)
  watch.watch(uid(4), undefined)
  s.misses([2, 3, 4])
  step(100)
  s.time(600)
  watch.watch(uid(2), 1000)
  watch.excuse(200)
  expect(watch.nextDeadline()).toBe(1300)
  watch.excuse(9000)
  expect(step(1599).events()).toEqual([])
  expect(step(1600).events()).toEqual([{ type: 'terminated', node: peer(2), cause: 'failed' }])
  expect(told.at(-1)).toBe('failed n2')
})

it('announces the exit once, to the remaining watchers', () => {
  const { s, watch, told } = setUp()
  for (const n of [5, 4, 3, 2]) watch.hear(uid(n), 'watch')
  watch.hear(uid(3), 'unwatch')
  s.remove(4)
  watch.sayGoodbye()
  watch.sayGoodbye()
  expect(told).toEqual(['ended n2', 'ended n5'])
})
