import { expect, it } from 'vitest'
import type { UniqueAddress } from '../../../src/base/address.js'
import { RestartDetection } from '../../../src/membership/leave/restart-detection.js'
import type { DownReason } from '../../../src/membership/model/model.js'
import { at, entry, peer, Scene, uid } from '../scene.js'
import { FULL_STEPS } from '../steps.js'

function setUp(joiners: UniqueAddress[] = [], isWatched = true, downReason: DownReason = 'replaced') {
  const s = new Scene(3)
  const restarts = new RestartDetection(
    s.context,
    () => isWatched,
    () => joiners,
  )
  const step = s.stepper(() => restarts.evaluate())
  s.move(2, 'down', { downReason })
  return { s, restarts, step, hasEnded: (n = 2) => step().context.voters.hasEnded(entry(n)) }
}

it.each([
  [peer(9, 2), 1249, true, true],
  [peer(9, 2), 1250, true, false],
  [peer(9, 2), 0, false, false],
  [peer(9, 9, 2), 0, true, false],
  [peer(9, 2, 9), 0, true, false],
])(
  'accepts as proof only the same nodeId at the same address, soon after it was heard: %#',
  (actual, ms, isWatched, expected) => {
    const { s, restarts, hasEnded } = setUp([], isWatched)
    restarts.suspicion(uid(2), true)
    s.time(ms)
    restarts.suspicion(uid(2), true)
    restarts.answered(uid(2), actual)
    expect(hasEnded()).toBe(expected)
  },
)

it('probes again a second after an inconclusive probe, and stops once it has proof', () => {
  const { restarts, step, hasEnded } = setUp()
  expect(step().effects()).toEqual(['probe 2'])
  expect(step(2000).effects()).toEqual([])
  restarts.probed(uid(2), 'unknown')
  expect(step().effects()).toEqual(['probe 2'])
  restarts.refused(at(2))
  restarts.probed(uid(2), 'alive')
  expect(step(2999).effects()).toEqual([])
  expect(step(3000).effects()).toEqual(['probe 2'])
  restarts.refused(at(3))
  restarts.probed(uid(2), 'gone')
  const { version } = step(9000).context.voters
  expect(hasEnded()).toBe(true)
  expect(step().effects()).toEqual([])
  expect(step().context.voters.version).toBe(version)
})

it.each([
  [peer(9, 2, 9), true],
  [peer(9), false],
  [{ ...peer(9, 2), address: { host: 'far', port: 2 } }, false],
])('accepts a refused connection as proof only with a successor on that host: %#', (joiner, expected) => {
  const { restarts, step, hasEnded } = setUp([joiner])
  step()
  restarts.refused(at(2))
  restarts.probed(uid(2), 'gone')
  expect(hasEnded()).toBe(expected)
})

it('probes a member downed by an operator only if its successor is waiting', () => {
  expect(setUp([], true, 'operator').step().effects()).toEqual([])
  expect(
    setUp([peer(9, 2), peer(8, 3)], true, 'operator')
      .step()
      .effects(),
  ).toEqual(['probe 2'])
})

it('keeps each proof until its member is replaced', () => {
  const { s, restarts, hasEnded } = setUp()
  restarts.answered(uid(2), peer(8, 2))
  restarts.answered(uid(3), peer(9, 3))
  expect(hasEnded(3)).toBe(false)
  s.move(3, 'down', { downReason: 'replaced' })
  expect([hasEnded(3), hasEnded(2)]).toEqual([true, true])
})

it('discards its proof after a process pause, and accepts no new one', () => {
  const { s, restarts, hasEnded } = setUp()
  restarts.answered(uid(2), peer(9, 2))
  restarts.discardEvidence()
  restarts.answered(uid(2), peer(9, 2))
  expect(hasEnded()).toBe(false)
  expect(s.effects()).toEqual([])
})

it.each([
  [9999, false],
  [10_000, true],
])('accepts proof again for a member unsuspected for %i ms after a pause: %s', (ms, expected) => {
  const { s, restarts, hasEnded } = setUp()
  restarts.discardEvidence()
  s.time(ms)
  restarts.suspicion(uid(2), true)
  s.time(ms + 100)
  restarts.answered(uid(2), peer(9, 2))
  expect(hasEnded()).toBe(expected)
})

it.each([
  [1249, true],
  [1250, false],
])('counts the members of a welcome that took %i ms as recently heard: %s', (ms, expected) => {
  const { s, restarts, hasEnded } = setUp()
  s.time(ms)
  restarts.welcomed(0)
  s.move(3, 'down', { downReason: 'replaced' })
  restarts.answered(uid(3), peer(9, 3))
  expect(hasEnded(3)).toBe(expected)
})

it('accepts no proof for a member that was downed before this node joined', () => {
  const { restarts, hasEnded } = setUp()
  restarts.welcomed(0)
  restarts.answered(uid(2), peer(9, 2))
  expect(hasEnded()).toBe(false)
})

it.each([
  [{}, ['probe 4']],
  [FULL_STEPS, []],
])('probes a replaced joiner until it has proof, if Q4 applies: %j', (setup, effects) => {
  const s = new Scene(3, setup)
  const restarts = new RestartDetection(
    s.context,
    () => true,
    () => [],
  )
  const step = s.stepper(() => restarts.evaluate())
  s.admit(4)
  s.move(4, 'down', { downReason: 'replaced' })
  expect(step().effects()).toEqual(effects)
  restarts.probed(uid(4), 'gone')
  step()
  expect(step(9000).effects()).toEqual([])
})
