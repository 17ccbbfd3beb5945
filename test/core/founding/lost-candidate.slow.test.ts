/** A member that has lost its disk names a founder that is none of its seeds, and that one dies before it founds. */
import { expect, it } from 'vitest'
import { Founding, REMEMBERED_REFUSES_MS } from '../../../src/core/founding/founding.js'
import { Joining } from '../../../src/core/join/joining.js'
import { Simulation } from '../../../src/lab/sim/simulation.js'
import { peer, Scene, uid } from '../scene.js'

const at = (i: number) => ({ host: '10.0.0.1', port: 20_000 + i })
const lastMembers = [0, 1, 2, 3, 4].map((i) => ({ nodeId: `m${i}`, address: at(i) }))

function loseCandidate(seed: number, seedIndexes: readonly number[]) {
  const seeds = seedIndexes.map(at)
  const sim = new Simulation({ seed, settings: { seeds, foundAloneAfterMs: 0, joinTimeoutMs: 200_000 } })
  const start = (i: number) =>
    sim.start({ nodeId: `m${i}`, ...at(i), settings: { seeds, lastMembers: i < 2 ? lastMembers : [] } })
  const [candidate, next, voter] = [start(0), start(1), start(2)]
  let isNamed = false
  sim.rules.push({
    name: 'listens',
    step({ node, effects }) {
      for (const effect of node === voter ? effects : [])
        if (effect.type === 'send' && effect.message.type === 'initJoinNack')
          isNamed ||= effect.message.named === candidate.uid
    },
  })
  for (let ms = 0; ms < 20_000 && !isNamed; ms++) sim.runFor(1)
  expect(isNamed).toBe(true)
  expect(candidate.eventsOf('clusterFounded')).toEqual([])
  sim.crash(candidate)
  return { sim, candidate, next, voter }
}

it.each([
  ['a seed', 1, [1, 2]],
  ['a seed', 2, [1, 2]],
  ['no seed', 1, [1]],
  ['no seed', 2, [1]],
])('a voter that is %s finds out, and names the next (seed %i)', (_, seed, seedIndexes) => {
  const { sim, next } = loseCandidate(seed, seedIndexes)
  sim.runUntil(() => sim.agree(2), REMEMBERED_REFUSES_MS + 5000, 'the two are a cluster')
  expect(next.eventsOf('clusterFounded')).toHaveLength(1)
})

it.each([1, 2])('silence between two refusals does not free the voter (seed %i)', (seed) => {
  const { sim, candidate, next, voter } = loseCandidate(seed, [1, 2])
  sim.runFor(3000)
  sim.partition([candidate], [voter])
  sim.runFor(60_000)
  sim.heal(candidate, voter)
  sim.runFor(4900)
  expect(next.eventsOf('clusterFounded')).toEqual([])
  sim.runUntil(() => sim.agree(2), 10_000, 'the two are a cluster')
})

it('calls the last lost candidate, keeps the link to one that is back, and gives all up as a member', () => {
  const s = new Scene(0)
  const founding = new Founding(s.env)
  const lose = (n: number) => {
    founding.nomination.name(peer(n))
    founding.nomination.linkDown(uid(n))
    return s.did()
  }
  expect(lose(2)).toEqual(['connect 2'])
  expect(lose(3)).toEqual(['disconnect 2', 'connect 3'])
  founding.questionTo(peer(3))
  founding.answered(uid(3), { type: 'initJoinNack', reason: 'notJoined', named: uid(4) })
  expect(lose(4)).toEqual(['connect 4'])
  new Joining(s.env).letGo()
  expect(s.did()).toEqual(['disconnect 3', 'disconnect 4'])
})
