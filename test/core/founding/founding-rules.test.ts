import { expect, it } from 'vitest'
import { keepReferee } from '../../../src/core/downing/strategies/keep-referee.js'
import { Founding } from '../../../src/core/founding/founding.js'
import { electorateOf } from '../../../src/core/founding/voters.js'
import { NO_UID } from '../../../src/core/model/address.js'
import { at, numberOf, peer, range, Scene, type Setup, uid } from '../scene.js'

const remembering = (count: number) => ({ lastMembers: range(1, count).map((n) => peer(n)) })

function setUp(setup: Setup = {}) {
  const s = new Scene(0, { seeds: [1, 2, 3].map(at), ...setup })
  const founding = new Founding(s.env)
  founding.start()
  const answers = (n: number, named: number | undefined, remembers = false) =>
    founding.answered(uid(n), {
      type: 'initJoinNack',
      reason: 'notJoined',
      named: named === undefined ? undefined : named === 0 ? NO_UID : uid(named),
      remembers,
    })

  /** Node `n` is asked, and names one; 0 is nobody. */
  const names = (n: number, named: number | undefined, remembers = false) => {
    founding.questionTo(peer(n))
    answers(n, named, remembers)
  }
  const founds = (ms = s.env.nowMs) => {
    s.time(ms)
    return founding.decide(false) !== undefined
  }
  const choice = (ms = s.env.nowMs) => {
    s.time(ms)
    return Math.max(0, numberOf(founding.tell(false).named))
  }
  return { s, founding, answers, names, founds, choice }
}

it('founds when all that are heard have answered once more since enough agree, each time', () => {
  const { founding, names, founds } = setUp()
  names(2, 1)
  names(3, 1)
  expect([founds(), founding.votes.asksAgain, founds(2000)]).toEqual([false, true, false])
  names(2, 1)
  names(3, 1)
  expect(founds()).toBe(false)
  names(2, 1)
  expect(founds()).toBe(false)
  names(3, 1)
  expect([founding.decide(true), founds(3999)]).toEqual([undefined, true])
})

it.each([
  [3, false, 3100],
  [0, true, 22_001],
  [0, false, 101],
])('beside a voter that names %i and remembers (%s) founds at %i', (named, remembers, expected) => {
  const { s, names, founds } = setUp()
  expect(
    [100, 101, 3099, 3100, 21_999, 22_000, 22_001].find((ms) => {
      s.time(ms)
      names(2, 1)
      names(3, named, remembers)
      return founds()
    }),
  ).toBe(expected)
})

it.each([
  [[1, 2], true],
  [[2, 1], false],
])('has the word of an older release as the first of the seeds %j: %s', (seeds, expected) => {
  const { founding, names, founds } = setUp({ seeds: [...seeds, 3].map(at) })
  founding.askedBy(peer(2), false)
  founds(1000)
  expect(founding.votes.asksAgain).toBe(false)
  names(2, undefined)
  founds()
  names(2, undefined)
  expect(founds()).toBe(expected)
})

it('takes no word that was asked for before it stood again', () => {
  const { founding, names, founds } = setUp({ self: peer(2) })
  names(1, 1)
  founds(1000)
  names(3, 2)
  founding.forget(uid(1))
  founds()
  expect(founding.votes.asksAgain).toBe(false)
  names(3, 2)
  founds()
  expect(founding.votes.asksAgain).toBe(true)
})

it.each([9, 1])(
  'gives notice while it is about to found alone, and awaits the answer of one that names %i; each time',
  (named) => {
    const { founding, names, answers, founds } = setUp({ seeds: [at(1)], ...remembering(1) })
    for (const _ of range(1, 2)) {
      founding.decide(true)
      names(9, named, true)
      expect(founding.questionTo(peer(9))).toEqual({ type: 'initJoin' })
      expect(founds()).toBe(false)
      answers(9, named, true)
      expect(founds()).toBe(false)
      expect(founding.questionTo(peer(9))).toEqual({ type: 'initJoin', isAboutToFound: true })
      answers(9, named, true)
      expect(founds()).toBe(true)
    }
  },
)

it('holds back on the notice of a lower one, until that is taken back or not repeated', () => {
  const { s, founding, names, founds } = setUp({ self: peer(5), seeds: [at(5)], lastMembers: [peer(5)] })
  founds()
  for (const n of [2, 9]) names(n, 7, true)
  founding.askedBy(peer(9), true)
  expect(founds()).toBe(true)
  for (const isAboutToFound of [true, false, true]) {
    founding.askedBy(peer(2), isAboutToFound)
    expect(founds()).toBe(!isAboutToFound)
  }
  s.time(1500)
  for (const n of [2, 9]) names(n, 7, true)
  expect([1999, 2000].map(founds)).toEqual([false, true])
  // Silent after a notice, it may have founded.
  founding.forget(uid(9))
  expect([4000, 120_000].map(founds)).toEqual([false, true])
})

it('holds back on a notice that is the first word over a link', () => {
  const { s, founding, founds } = setUp({ self: peer(5), seeds: [at(5)], lastMembers: [peer(5)] })
  expect(founds()).toBe(true)
  s.time(3000)
  founding.askedBy(peer(2), true)
  expect(founds()).toBe(false)
})

it('left alone asks a rival once more, each time', () => {
  const { s, founding, names, founds } = setUp({ seeds: [at(1), at(2)] })
  for (const ms of [0, 5000]) {
    s.time(ms)
    founding.dialFailed(at(2), true)
  }
  names(9, 9)
  expect(founds()).toBe(false)
  names(9, 9)
  expect(founds()).toBe(true)
  names(2, 2)
  expect(founds()).toBe(false)
  founding.forget(uid(2))
  expect([6999, 7000].map(founds)).toEqual([false, true])
})

it.each([
  [[1], [], 0],
  [[2], [2], 1000],
  [[2], [], 120_000],
  [[2, 3], [2], 120_000],
])('alone in its last cluster, with seeds %j of which %j refuse, listens for %i', (seeds, refusing, ms) => {
  const { s, founding, founds } = setUp({ ...remembering(1), seeds: seeds.map(at) })
  const foundsAt = (ms: number) => {
    s.time(ms)
    for (const n of refusing) founding.dialFailed(at(n), true)
    return founds()
  }
  expect([0, 999, 1000, 4999, 5000, 119_999, 120_000].find(foundsAt)).toBe(ms)
})

it.each<[Setup, number]>([
  [{ seeds: [at(9)] }, 1000],
  [{ clusterAt: [at(9)] }, 22_000],
  [{ clusterAt: [at(1), at(2)] }, 0],
  [{ seeds: [at(9)], downing: keepReferee({ address: at(9) }) }, 120_000],
])('with all of its last members waits for whoever else may have a cluster: %#', (setup, expected) => {
  const { s, names, founds } = setUp({ ...remembering(2), seeds: [], ...setup })
  expect(
    [0, 999, 1000, 4999, 5000, 21_999, 22_000, 119_999, 120_000].find((ms) => {
      s.time(ms)
      names(2, 1)
      founds()
      names(2, 1)
      return founds()
    }),
  ).toBe(expected)
})

it('names nobody and founds nothing where a member was heard, until nobody waits any more', () => {
  const { s, founding, names, founds, choice } = setUp({ seeds: [at(1)] })
  names(9, 0)
  founding.speaksAsMember(peer(9))
  expect([founds(119_999), choice()]).toEqual([false, 0])
  expect(s.events()).toEqual([{ type: 'foundingWaits', heard: [], missing: [at(9)], foundsInMs: 1 }])
  expect(founds(120_000)).toBe(true)
})

it('tells every ten seconds for whom it waits, and wakes for each of its times', () => {
  const { s, founding, names, founds } = setUp()
  const times: number[] = []
  names(2, 2)
  founds(999)
  for (const _ of range(1, 5)) {
    s.time(founding.nextDeadline()!)
    names(2, 2)
    founds()
    times.push(s.env.nowMs)
  }
  expect(times).toEqual([1000, 5000, 11_000, 21_000, 22_000])
  expect(s.events()).toEqual(
    [119_000, 109_000, 99_000].map((foundsInMs) => ({
      type: 'foundingWaits',
      heard: [at(2)],
      missing: [at(3)],
      foundsInMs,
    })),
  )
  s.time(40_000)
  for (const n of [2, 3]) names(n, 2)
  founds()
  expect([s.events(), founding.nextDeadline()]).toEqual([[], 120_000])
})

it('says when the last that refuses will be gone, without the time in which it stood still', () => {
  const { s, founding, founds } = setUp(remembering(3))
  founding.dialFailed(at(2), true)
  s.time(1000)
  founding.dialFailed(at(3), true)
  s.time(2000)
  founding.excuse(9000)
  expect(founding.nextDeadline()).toBe(3000)
  s.time(3000)
  founding.excuse(500)
  founds(8000)
  expect(s.events()).toMatchObject([{ foundsInMs: 9500 }])
  expect(founding.nextDeadline()).toBe(17_500)
})

it('describes its voters, of which it is none by another name', () => {
  const { s, founding, names } = setUp({ seeds: range(1, 8).map(at) })
  names(2, 2, true)
  names(9, 2)
  founding.selfFound(at(8))
  for (const ms of [0, 5000]) {
    s.time(ms)
    for (const n of [3, 4, 5]) founding.dialFailed(at(n), true)
  }
  founding.linkUp(peer(5))
  expect(founding.describe().match(/\d+/g)).toEqual(['1', '2', '3'])
  expect(founding.returning()).toMatchObject([{ nodeId: 'n2' }])
})

it('leaves it to a lower one to found alone, until that one has been silent for as long', () => {
  const { s, names, founds } = setUp({ self: peer(2) })
  s.time(119_000)
  names(1, 1)
  expect([120_000, 238_999, 239_000].map(founds)).toEqual([false, false, true])
})

it('names somebody only when enough of its last members are outside', () => {
  const { founding, names, choice } = setUp(remembering(3))
  expect(founding.tell(false)).toEqual({ named: NO_UID, remembers: true })
  names(2, 1)
  names(3, 1)
  expect([1999, 2000].map(choice)).toEqual([1, 0])
  expect(
    setUp({ lastMembers: [{ ...peer(2), isFormer: true }] }).founding.tell(false).remembers,
  ).toBeUndefined()
})

it('stands by whom it has named, until that one withdraws in a later answer', () => {
  const { founding, answers, names, choice } = setUp({ self: peer(3) })
  expect(choice()).toBe(3)
  names(2, 2)
  expect(choice()).toBe(2)
  names(1, 1)
  names(2, 2)
  founding.questionTo(peer(2))
  expect(choice()).toBe(2)
  answers(2, 1)
  expect(choice()).toBe(0)
  names(2, 1)
  expect(choice()).toBe(1)
})

it.each(['replaced', 'gone'])('is free of a silent one when that is %s', (how) => {
  const { s, founding, names, choice } = setUp({ self: peer(3) })
  names(2, 2)
  choice()
  founding.forget(uid(2))
  founding.dialFailed(at(2), true)
  expect(choice()).toBe(2)
  s.time(5000)
  if (how === 'gone') founding.dialFailed(at(2), true)
  else founding.questionTo(peer(9, 2))
  expect(choice()).toBe(3)
})

it.each([
  [9, 9, 9],
  [9, 2, 1],
  [2, 9, 2],
  [0, 9, 1],
])('where the lowest names %i, and a stranger %i, names %i', (byLowest, byStranger, expected) => {
  const { founding, names, choice } = setUp({ self: peer(2) })
  founding.askedBy(peer(1), false)
  names(1, byLowest)
  names(9, byStranger)
  expect(choice()).toBe(expected)
})

it.each([
  [
    [
      [3, 4],
      [4, 2],
    ],
    true,
  ],
  [
    [
      [3, 1],
      [1, 2],
    ],
    false,
  ],
  [
    [
      [3, 4],
      [4, 3],
    ],
    false,
  ],
  [[[3, 2]], true],
  [[[3, 3]], false],
] as const)('having left, where others name %j, stands: %s', (words, stands) => {
  const { founding, names } = setUp({ self: peer(2), lastMembers: [peer(3)] })
  for (const [n, named] of words) names(n, named, true)
  expect(founding.isCandidate).toBe(stands)
})

it.each([true, false])(
  'having left, leaves it to a lower one that names it and remembers: %s',
  (remembers) => {
    const { founding, names } = setUp({ self: peer(2), lastMembers: [peer(1)] })
    names(1, 2, remembers)
    expect(founding.isCandidate).toBe(!remembers)
  },
)

it('gives way after a stalemate to the lowest rival that remembers and is still heard', () => {
  const { s, founding, names } = setUp({ self: peer(5), seeds: [], lastMembers: [peer(5), peer(6)] })
  const stands = (ms: number) => {
    s.time(ms)
    return founding.isCandidate
  }
  s.time(4000)
  names(2, 2, true)
  s.time(4500)
  names(1, 1)
  names(3, 2, true)
  names(9, 9, true)
  expect([4999, 5000, 5999, 6000].map(stands)).toEqual([true, false, false, true])
})

it('without a vote names the lowest that remembers, and never itself', () => {
  const { founding, names, choice } = setUp({ seeds: [at(2)] })
  names(6, 6)
  names(8, 8, true)
  names(7, 1, true)
  names(9, 9, true)
  expect([choice(), founding.nextDeadline()]).toEqual([7, undefined])
})

/** Of forty remembered members this node is one that has no vote at first, and the last to get one. */
function setUpLast(setup: Setup = {}) {
  const { lastMembers } = remembering(40)
  const of = (n: number, passed: number) =>
    electorateOf({ self: peer(n), lastMembers }, [], ({ port }) => port === n, passed)
  const self = range(1, 40).find((n) => of(n, 30).isVoter) as number
  const votersOf = (passed: number) => of(self, passed).others.map(({ address }) => address)
  return { ...setUp({ self: peer(self), seeds: [], lastMembers, ...setup }), votersOf }
}

it('waits without a vote as long as the voters do, and says so', () => {
  const { s, founding, founds, names, votersOf } = setUpLast()
  const [first, ...others] = votersOf(0)
  names(first?.port as number, 0, true)
  expect([founds(1000), founds(200_000), founding.mayFound]).toEqual([false, false, true])
  const told = {
    type: 'foundingWaits',
    heard: [first],
    missing: others,
    foundsInMs: undefined,
    hasVote: false,
  }
  expect(s.events()).toEqual([told, told])
})

it('turns to the next voters where all are silent, waits anew, and turns back when one is heard', () => {
  const { s, founds, names, votersOf } = setUpLast({ foundAloneAfterMs: 20_000 })
  const missingAt = (ms: number) => {
    expect(founds(ms)).toBe(false)
    return s.events().flatMap((event) => (event.type === 'foundingWaits' ? event.missing : []))
  }
  expect(missingAt(19_999)).toEqual(votersOf(0))
  missingAt(20_000)
  expect(missingAt(39_999)).toEqual(votersOf(15))
  missingAt(40_000)
  expect(missingAt(59_999)).toEqual(votersOf(30))
  names(votersOf(0)[0]?.port as number, 0, true)
  expect(missingAt(70_000)).toEqual(votersOf(0).slice(1))
})

it('goes on standing for a while, as the lower of two that have left it to each other', () => {
  const { names, choice } = setUp({ seeds: [], lastMembers: [peer(2), peer(3)] })
  for (const n of [2, 3]) names(n, 1, true)
  expect(choice()).toBe(1)
  choice(1000)
  // The answer to an earlier word of this node.
  for (const n of [2, 3]) names(n, 0, true)
  expect([choice(1999), choice(2000)]).toEqual([1, 2])
})

it('remembering nothing, gives way after a stalemate to a higher rival that remembers', () => {
  const { s, names, choice } = setUp()
  const after = (ms: number, remembers: boolean) => {
    s.time(ms)
    names(3, 3, remembers)
    return choice()
  }
  expect([after(4999, true), after(5000, false), after(5001, true)]).toEqual([1, 1, 3])
})

it.each([
  [4, 120_000],
  [1, 22_000],
])('beside a silent voter that had named %i, where 4 stood without a vote, founds at %i', (named, atMs) => {
  const { s, names, founds } = setUp({ ...remembering(3), foundAloneAfterMs: 120_000 })
  names(4, 4, true)
  names(3, named, true)
  const foundsAt = (ms: number) =>
    range(1, 3).some(() => {
      s.time(ms)
      names(2, 1, true)
      return founds()
    })
  expect([22_000, 119_999, 120_000].find(foundsAt)).toBe(atMs)
})

it('beside a silent voter that had named one without a vote, founds only when that one has spoken since', () => {
  const { s, names, founds } = setUp({ ...remembering(3), foundAloneAfterMs: 120_000 })
  const foundsAt = (ms: number) =>
    range(1, 3).some(() => {
      s.time(ms)
      names(2, 1, true)
      return founds()
    })
  s.time(20_000)
  names(3, 4, true)
  s.time(20_400)
  names(4, 4, true)
  expect(foundsAt(22_100)).toBe(false)
  names(4, 4, true)
  expect(foundsAt(22_100)).toBe(true)
})

it('does not name a member that is left over, which asks nobody', () => {
  const { names, choice } = setUp({ self: peer(2) })
  names(1, 0)
  expect(choice()).toBe(2)
})

it.each([
  [[0, 5000], 22_000],
  [[3000, 5000], 19_000],
  [[60_000, 60_000], 17_000],
])('that had missed the silent ones for %j ms agrees to a founding at %i', (missed, expected) => {
  const silent = missed.map((missedForMs, i) => ({ ...peer(4 + i), missedForMs }))
  const { s, names, choice } = setUp({ lastMembers: [...remembering(3).lastMembers, ...silent] })
  const choiceAt = (ms: number) => {
    s.time(ms)
    for (const n of [2, 3]) names(n, 1, true)
    return choice()
  }
  expect([expected - 1, expected].map(choiceAt)).toEqual([0, 1])
})

it('as a newcomer of its last cluster names nobody while a member of that waits for the silent', () => {
  const { s, names, choice } = setUp({ ...remembering(3), self: peer(9) })
  s.time(60_000)
  names(2, 2, true)
  names(3, 0, true)
  expect(choice()).toBe(0)
  names(3, 2, true)
  expect(choice()).toBe(2)
})

it('calls its only seed each second while that refuses, and less often once it is taken for gone', () => {
  const { s, founding, founds } = setUp({ ...remembering(3), self: peer(2), seeds: [at(1)] })
  const callsAt = (ms: number) => {
    s.time(ms)
    founding.dialFailed(at(1), true)
    founds()
    return s.did().includes('probe 1')
  }
  expect([0, 500, 1000, 14_000, 15_000, 30_000, 31_000].filter(callsAt)).toEqual([0, 1000, 14_000, 30_000])
})

it('does not take its own standstill for the silence of a lower one', () => {
  const { s, founding, names, founds } = setUp({ self: peer(2) })
  s.time(120_000)
  names(1, 1)
  s.time(300_000)
  founding.excuse(180_000)
  expect([300_000, 302_000].map(founds)).toEqual([false, true])
})

it.each([
  ['a stranger', 3, 22_001],
  ['one that it has seen go', 2, 1001],
])('as the last member, beside %s who remembers a cluster and names nobody', (_, objector, expected) => {
  const lastMembers = [peer(1), { ...peer(2), isFormer: true }]
  const { s, founding, names, founds } = setUp({ lastMembers, seeds: [at(1)] })
  const foundsAt = (ms: number) => {
    s.time(ms)
    if (objector !== 2) founding.dialFailed(at(2), true)
    names(objector, 0, true)
    return founds()
  }
  // It is asked once more: it may have been left alone in the same moment.
  expect([0, 999, 1000, 1001, 21_999, 22_000, 22_001].find(foundsAt)).toBe(expected)
})

it.each([
  [true, 0],
  [false, 2],
])('sent to a cluster that falls silent again, a later one (%s), names %i', (isClusterLater, expected) => {
  const setup = { ...remembering(3), self: peer(2), clusterAt: [at(1)], isClusterLater }
  const { s, founding, names, choice } = setUp(setup)
  founding.speaksAsMember(peer(1), uid(1))
  s.time(30_000)
  names(3, 2, true)
  expect([choice(), founding.expected.isLater]).toEqual([expected, isClusterLater])
})
