/** Among few suspects no roll call opens, so an observer loses its vote by its own verdict. */
import { expect, it } from 'vitest'
import { computeVerdicts } from '../../../src/membership/reachability/aggregate.js'
import { numberOf, range, Scene, uid } from '../scene.js'

const SIZE = 200
const SUBJECT = 100

function setUp() {
  const s = new Scene(SIZE)
  const { state, overlay } = s.context
  const rows = new Map<number, Set<number>>()
  const observersOf = (n: number) => overlay.observersOf(uid(n)).map(numberOf)
  const suspect = (subject: number, observers: readonly number[]): void => {
    for (const n of observers) rows.set(n, (rows.get(n) ?? new Set()).add(subject))
  }
  /** Cuts the members off: each is suspected by its observers that remain. */
  const cutOff = (lost: readonly number[]): void => {
    const remaining = (n: number) => observersOf(n).filter((observer) => !lost.includes(observer))
    for (const n of lost) suspect(n, remaining(n))
  }
  const unreachable = (): number[] => {
    for (const [n, subjects] of rows) s.suspects(n, [...subjects])
    const none = new Set<string>()
    const members = s.context.currentMembers()
    const { status } = computeVerdicts({
      state,
      overlay,
      policy: 'quorum',
      members,
      timedOut: none,
      stale: none,
    })
    return [...status.keys()].map(numberOf)
  }
  /** The member's observers, without this node and the subject. */
  const someOf = (n: number, count: number) =>
    observersOf(n)
      .filter((observer) => observer !== 1 && observer !== SUBJECT)
      .slice(0, count)
  return { observersOf, someOf, suspect, cutOff, unreachable }
}

it.each([5, 8])('finds a member that is cut off with %i of its observers', (count) => {
  const { someOf, cutOff, unreachable } = setUp()
  const lost = [SUBJECT, ...someOf(SUBJECT, count)]
  cutOff(lost)
  expect(new Set(unreachable())).toEqual(new Set(lost))
})

it('finds a member behind observers that are hidden in the same way', () => {
  const { someOf, cutOff, unreachable } = setUp()
  const observers = someOf(SUBJECT, 6)
  const lost = [SUBJECT, ...observers, ...observers.flatMap((n) => someOf(n, 6))]
  cutOff(lost)
  expect(new Set(unreachable())).toEqual(new Set(lost))
})

it('does not count the suspicions of unreachable observers either', () => {
  const { someOf, suspect, cutOff, unreachable } = setUp()
  const lost = someOf(SUBJECT, 7)
  cutOff(lost)
  suspect(SUBJECT, lost.slice(0, 4))
  expect(new Set(unreachable())).toEqual(new Set(lost))
})

it.each([
  ['reachable', true],
  ['unreachable', false],
])('if no observer is left, two other members that are %s decide: %s', (_, areReachable) => {
  const { observersOf, suspect, cutOff, unreachable } = setUp()
  const lost = observersOf(SUBJECT)
  const others = range(2, SIZE)
    .filter((n) => n !== SUBJECT && !lost.includes(n))
    .slice(0, 2)
  cutOff(areReachable ? lost : [...lost, ...others])
  suspect(SUBJECT, others)
  expect(unreachable().includes(SUBJECT)).toBe(areReachable)
})

it('revokes no vote among many suspects, where a group without inbound traffic would then outvote all', () => {
  const { observersOf, suspect, unreachable } = setUp()
  const isDeaf = (n: number) => n > 0.6 * SIZE
  const healthy = range(2, SIZE).filter((n) => !isDeaf(n))
  for (const n of healthy) suspect(n, observersOf(n).filter(isDeaf))
  const outvoted = healthy.filter((n) => 2 * observersOf(n).filter(isDeaf).length > observersOf(n).length)
  expect(outvoted).not.toEqual([])
  expect(new Set(unreachable())).toEqual(new Set(outvoted))
})
