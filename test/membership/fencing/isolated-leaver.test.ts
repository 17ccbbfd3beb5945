import { expect, it } from 'vitest'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { IsolatedLeaver } from '../../../src/membership/fencing/self-fence.js'
import { peer, Scene, type Setup } from '../scene.js'

/** Node 3 of three has begun to leave, and node 1 leads. */
function leaving(setup: Setup = {}) {
  const s = new Scene(3, { self: peer(3), ...setup })
  const leaver = new IsolatedLeaver(s.context)
  const at = (nowMs: number) => {
    s.time(nowMs)
    return leaver.overdueMs()
  }
  s.setPresence(1, { cut: 1 })
  at(0)
  s.move(3, 'leaving')
  at(0)
  return { s, leaver, at }
}

it.each<Setup>([{}, { downing: manual() }])(
  'fences 2 s after all staying members become unreachable, each time: %#',
  (setup) => {
    const { s, leaver, at } = leaving(setup)
    s.setPresence(1, { cut: 2 })
    for (const ms of [0, 10_000]) {
      s.setVerdicts([1, 2])
      expect([at(ms), leaver.nextDeadline(), at(ms + 1999)]).toEqual([undefined, ms + 2000, undefined])
      expect([at(ms + 2000), leaver.nextDeadline()]).toEqual([2000, undefined])
      s.setVerdicts([1])
      expect(at(ms + 3000)).toBeUndefined()
    }
  },
)

it('does not fence if no other leader can have received its ack', () => {
  const { s, at } = leaving()
  s.setVerdicts([1, 2])
  s.state.putPresence({ ...s.state.ownPresence, cut: 2 })
  expect([at(0), at(5000)]).toEqual([undefined, undefined])
})

it.each<[string, Setup, number, 'leaving' | 'exiting', number[]]>([
  ['its own side has a quorum', {}, 2, 'leaving', [1]],
  ['a lease decides', { downing: leaseMajorityRule() }, 3, 'leaving', [1, 2]],
  ['it knows that it exits', {}, 3, 'exiting', [1, 2]],
])('does not fence if %s', (_, setup, member, status, missed) => {
  const { s, at } = leaving(setup)
  s.setPresence(1, { cut: 2 })
  at(0)
  s.move(member, status)
  s.setVerdicts(missed)
  expect([at(0), at(5000)]).toEqual([undefined, undefined])
})
