/** M3 of docs/internals/membership-protocol.md: the voters on which a weakly up member depends. */
import { expect, it } from 'vitest'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { stayingVoters } from '../../../src/membership/view/staying-voters.js'
import { Scene } from '../scene.js'

const unchanged = () => {}

/** Member 2 has left, and `observer` suspects member 3. */
const suspicion = (observer: number, status: 'unreachable' | 'stalled') => (s: Scene) => {
  s.remove(2, 'left')
  s.admit(4)
  s.suspects(observer, [3], status)
}

/** Members 1 to 3 vote. */
it.each<[string, number[], (s: Scene) => void, string, string]>([
  ['no voter is unreachable', [], (s) => [2, 3].map((n) => s.remove(n, 'left')), 'enough', 'enough'],
  ['all voters are unreachable', [1, 2, 3], unchanged, 'none', 'none'],
  ['one is reachable, and none has left', [2, 3], unchanged, 'enough', 'enough'],
  ['the only reachable one is leaving', [2, 3], (s) => s.move(1, 'leaving'), 'none', 'enough'],
  ['one of two reachable ones is leaving', [3], (s) => s.move(2, 'leaving'), 'last', 'enough'],
  ['one of them is exiting', [3], (s) => s.move(2, 'exiting'), 'last', 'enough'],
  ['one of them has left', [3], (s) => s.remove(2, 'left'), 'last', 'enough'],
  ['one of them was downed', [3], (s) => s.remove(2), 'enough', 'enough'],
  ['only a joiner leaves', [2, 3], (s) => s.admit(5, { status: 'leaving' }), 'enough', 'enough'],
  ['one of two is suspected, without a verdict yet', [], suspicion(1, 'unreachable'), 'last', 'enough'],
  ['one of two is stalled', [], suspicion(1, 'stalled'), 'enough', 'enough'],
  ['only an unreachable member suspects it', [4], suspicion(4, 'unreachable'), 'enough', 'enough'],
  ['all voters have left', [], (s) => [1, 2, 3].map((n) => s.remove(n, 'left')), 'enough', 'enough'],
  ['two stay beside a leaver', [3], (s) => s.add(5, { status: 'leaving' }), 'enough', 'enough'],
])('%s', (_, unreachable, change, underManual, underMajority) => {
  const results = [manual(), keepMajority()].map((downing) => {
    const s = new Scene(3, { downing })
    change(s)
    s.setVerdicts(unreachable)
    return stayingVoters(s.context)
  })
  expect(results).toEqual([underManual, underMajority])
})
