import { expect, it } from 'vitest'
import { Restarts } from '../../../src/core/leave/restart-detection.js'
import type { UniqueAddress } from '../../../src/core/model/address.js'
import type { DownReason } from '../../../src/core/model/model.js'
import { at, entry, peer, Scene, uid } from '../scene.js'

function setUp(newcomers: UniqueAddress[] = [], isWatched = true, downReason: DownReason = 'replaced') {
  const s = new Scene(3)
  const restarts = new Restarts(
    s.env,
    () => isWatched,
    () => newcomers,
  )
  const step = s.stepper(() => restarts.settle())
  s.move(2, 'down', { downReason })
  return { s, restarts, step, hasEnded: (n = 2) => step().env.agreement.hasEnded(entry(n)) }
}

it.each([
  [peer(9, 2), 1249, true, true],
  [peer(9, 2), 1250, true, false],
  [peer(9, 2), 0, false, false],
  [peer(9, 9, 2), 0, true, false],
  [peer(9, 2, 9), 0, true, false],
])(
  'takes for proof only the same node at the same address, soon after it was heard: %#',
  (actual, ms, isWatched, expected) => {
    const { s, restarts, hasEnded } = setUp([], isWatched)
    restarts.suspicion(uid(2), true)
    s.time(ms)
    restarts.suspicion(uid(2), true)
    restarts.answered(uid(2), actual)
    expect(hasEnded()).toBe(expected)
  },
)

it('calls again a second after a call that said nothing, and no more with a proof', () => {
  const { restarts, step, hasEnded } = setUp()
  expect(step().did()).toEqual(['probe 2'])
  expect(step(2000).did()).toEqual([])
  restarts.probed(uid(2), 'unknown')
  expect(step().did()).toEqual(['probe 2'])
  restarts.refused(at(2))
  restarts.probed(uid(2), 'alive')
  expect(step(2999).did()).toEqual([])
  expect(step(3000).did()).toEqual(['probe 2'])
  restarts.refused(at(3))
  restarts.probed(uid(2), 'gone')
  const { version } = step(9000).env.agreement
  expect(hasEnded()).toBe(true)
  expect(step().did()).toEqual([])
  expect(step().env.agreement.version).toBe(version)
})

it.each([
  [peer(9, 2, 9), true],
  [peer(9), false],
  [{ ...peer(9, 2), address: { host: 'far', port: 2 } }, false],
])('takes a refusal for proof only with a successor on that host: %#', (newcomer, expected) => {
  const { restarts, step, hasEnded } = setUp([newcomer])
  step()
  restarts.refused(at(2))
  restarts.probed(uid(2), 'gone')
  expect(hasEnded()).toBe(expected)
})

it('calls whom an operator has marked only when its successor waits', () => {
  expect(setUp([], true, 'operator').step().did()).toEqual([])
  expect(
    setUp([peer(9, 2), peer(8, 3)], true, 'operator')
      .step()
      .did(),
  ).toEqual(['probe 2'])
})

it('keeps a proof until the member is replaced, beside an earlier one', () => {
  const { s, restarts, hasEnded } = setUp()
  restarts.answered(uid(2), peer(8, 2))
  restarts.answered(uid(3), peer(9, 3))
  expect(hasEnded(3)).toBe(false)
  s.move(3, 'down', { downReason: 'replaced' })
  expect([hasEnded(3), hasEnded(2)]).toEqual([true, true])
})

it('has no proof, and gets none, after it stood still', () => {
  const { s, restarts, hasEnded } = setUp()
  restarts.answered(uid(2), peer(9, 2))
  restarts.forget()
  restarts.answered(uid(2), peer(9, 2))
  expect(hasEnded()).toBe(false)
  expect(s.did()).toEqual([])
})

it.each([
  [9999, false],
  [10_000, true],
])('has proof again of a member that it has not missed for %i ms after a standstill: %s', (ms, expected) => {
  const { s, restarts, hasEnded } = setUp()
  restarts.forget()
  s.time(ms)
  restarts.suspicion(uid(2), true)
  s.time(ms + 100)
  restarts.answered(uid(2), peer(9, 2))
  expect(hasEnded()).toBe(expected)
})
