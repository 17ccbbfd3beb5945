/**
 * Word of a removal reaches one member after the other, and a cut may come at any point of that. Here is every such point, for up to five members: one side
 * asks the real `Agreement` whether it goes on, all others are outside and ask the real `FoundingQuorum` whether they found a cluster.
 */
import { expect, it } from 'vitest'
import { keepMajority } from '../../../src/core/downing/strategies/keep-majority.js'
import { keepOldest } from '../../../src/core/downing/strategies/keep-oldest.js'
import { keepReferee } from '../../../src/core/downing/strategies/keep-referee.js'
import { staticQuorum } from '../../../src/core/downing/strategies/static-quorum.js'
import type { DowningStrategy } from '../../../src/core/downing/strategy.js'
import { FoundingQuorum } from '../../../src/core/founding/founding-quorum.js'
import { Outsiders } from '../../../src/core/founding/outsiders.js'
import type { Voter } from '../../../src/core/founding/voters.js'
import { at, numberOf, peer, range, Scene } from '../scene.js'

/** One letter for each node: `h` here, still a member; outside are `r` removed, `k` has reported the removal, `u` has not heard of it. */
function casts(count: number): readonly string[] {
  return count === 0 ? [''] : casts(count - 1).flatMap((rest) => [...'hrku'].map((role) => role + rest))
}

const numbersOf = (cast: string, roles: string) =>
  range(1, cast.length).filter((n) => roles.includes(cast.charAt(n - 1)))

function goesOn(cast: string, downing: DowningStrategy): boolean {
  const [self] = numbersOf(cast, 'h')
  if (self === undefined) return false
  const s = new Scene(cast.length, { self: peer(self), downing })
  const { agreement } = s.env
  const isEnough = (roles: string) =>
    agreement.isEnough((uid) => roles.includes(cast.charAt(numberOf(uid) - 1)))
  agreement.noteConverged()
  if (!isEnough('hku')) return false
  for (const n of numbersOf(cast, 'r')) s.move(n, 'removed', { cause: 'downed', downReason: 'strategy' })
  // The reports may have come, while the word that all have reported has not left.
  if (!cast.includes('u')) agreement.noteConverged()
  return isEnough('h')
}

function founds(cast: string, downing: DowningStrategy): boolean {
  const outside = numbersOf(cast, 'rku')
  const outsiders = new Outsiders()
  for (const n of outside) outsiders.askedBy(peer(n), 0, false)
  const consents = (self: number): boolean => {
    const knows = cast.charAt(self - 1) === 'k'
    const lastMembers = [...cast].map((role, i) => ({ ...peer(i + 1), isRemoved: knows && role === 'r' }))
    const s = new Scene(0, { self: peer(self), downing, lastMembers })
    const heard = (voter: Voter) => outsiders.heard(voter)
    const quorum = new FoundingQuorum(s.env, { heard, refuses: () => false, refusesOfLate: () => false })
    quorum.voters = lastMembers.filter(({ address }) => address.port !== self)
    return Number.isFinite(quorum.waitMs(quorum.voters, ({ address }) => outside.includes(address.port)))
  }
  // While voters are silent a single objection stands (`founding-votes.ts`).
  return outside.length > 0 && outside.every(consents)
}

it.each<[string, (count: number) => DowningStrategy]>([
  ['keepMajority', () => keepMajority()],
  ['staticQuorum', (count) => staticQuorum({ quorumSize: Math.floor(count / 2) + 1 })],
  ['keepReferee', () => keepReferee({ address: at(2) })],
  ['keepOldest', () => keepOldest()],
])('under %s nobody founds a cluster beside a side that goes on', (_, strategyFor) => {
  const outcomes = range(2, 5)
    .flatMap(casts)
    .map((cast) => {
      const downing = strategyFor(cast.length)
      return { cast, goesOn: goesOn(cast, downing), founds: founds(cast, downing) }
    })
  expect(outcomes.filter((one) => one.goesOn && one.founds).map(({ cast }) => cast)).toEqual([])
  expect([outcomes.some((one) => one.goesOn), outcomes.some((one) => one.founds)]).toEqual([true, true])
})
