import { expect, it } from 'vitest'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { LastContacts } from '../../../src/membership/leave/last-contacts.js'
import { Scene, uid } from '../scene.js'

/** Node 2 was last heard at 29 s, and is suspected from 30 s. */
function lastAcceptedS(before: (s: Scene, contacts: LastContacts) => void, hasHeard = true) {
  const s = new Scene(3, { downing: keepMajority({ stableAfterMs: 20_000 }) })
  const contacts = new LastContacts(s.context, () => hasHeard)
  contacts.observe()
  before(s, contacts)
  s.time(30_000)
  contacts.suspicion(uid(2), true, 1000)
  return Array.from({ length: 30 }, (_, i) => 30 + i)
    .filter((second) => {
      s.time(second * 1000)
      return contacts.isBeforeDecision(uid(2))
    })
    .at(-1)
}

const suspect = (n: number, sinceMs: number, untilMs?: number) => (s: Scene, contacts: LastContacts) => {
  const report = (atMs: number, subjects: number[]) => {
    s.time(atMs)
    const rows = subjects.map((one) => ({
      subject: uid(one),
      status: 'unreachable' as const,
      quarantine: 'none' as const,
    }))
    s.state.putRows({ rollCall: 0, rows })
    contacts.observe()
  }
  report(sinceMs, [n])
  if (untilMs !== undefined) report(untilMs, [])
}

it.each<[string, number | undefined, Parameters<typeof lastAcceptedS>[0]]>([
  ['nothing else has happened', 47, () => {}],
  ['another member has been suspected since 20 s', 38, suspect(3, 20_000)],
  ['the silent member may have missed the end of that', 38, suspect(3, 20_000, 28_000)],
  ['that has ended in time', 47, suspect(3, 20_000, 25_000)],
  [
    'that member is marked',
    47,
    (s, contacts) => {
      suspect(3, 20_000)(s, contacts)
      s.move(3, 'down')
    },
  ],
  [
    'the member was silent from 20 s to 25 s',
    38,
    (s, contacts) => {
      s.time(24_000)
      contacts.suspicion(uid(2), true, 4000)
      s.time(25_000)
      contacts.suspicion(uid(2), false)
    },
  ],
  [
    'this node was paused during the silence',
    undefined,
    (s, contacts) => {
      s.time(29_500)
      contacts.discountPause()
    },
  ],
])('if %s, a late restart counts until second %s', (_, expected, before) => {
  expect(lastAcceptedS(before)).toBe(expected)
})

it('accepts no late restart of a member that this node has never heard', () => {
  expect(lastAcceptedS(() => {}, false)).toBeUndefined()
})
