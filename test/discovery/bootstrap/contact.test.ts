/** The contact point formats and the bootstrap options. */

import { describe, expect, it } from 'vitest'
import {
  askerText,
  contactJson,
  memberContact,
  readAsker,
  readContact,
} from '../../../src/discovery/bootstrap/contact.js'
import { resolveBootstrapOptions } from '../../../src/discovery/bootstrap/options.js'
import { aMember, aState, uidOf } from '../../support/members.js'
import { addressOf, answerOf } from './answers.js'

it('a member lists five admitting members, itself first', () => {
  const members = [
    aMember(1, { status: 'leaving' }),
    aMember(2, { reachability: 'stalled' }),
    aMember(3, { status: 'joining' }),
    aMember(4, { status: 'weaklyUp' }),
    ...[5, 6, 7, 8].map((n) => aMember(n)),
  ]
  const named = (n: number) =>
    memberContact(aState(members, { self: members[n - 1] ?? aMember(n) }))?.members.map(
      ({ port }) => port - 7000,
    )
  expect([5, 1, 9].map(named)).toEqual([[5, 3, 4, 6, 7], [3, 4, 5, 6, 7], undefined])
  expect(memberContact(aState(members))).toMatchObject({
    cluster: 'orders',
    nodeId: 'n1',
    mayFound: false,
  })
})

it.each([answerOf(1), answerOf(1, { members: [1, 2, 3, 4, 5].map(addressOf) })])(
  'an answer survives a round trip (%#)',
  (answer) => {
    expect(readContact(JSON.stringify(contactJson(answer)))).toEqual(answer)
  },
)

it.each([
  { cluster: 1 },
  { nodeId: 1 },
  { uid: 'x' },
  { address: 1 },
  { address: 'a:0' },
  { members: 'a:1' },
  { members: ['a'] },
  { members: Array(6).fill('a:1') },
  { mayFound: 1 },
])('rejects an answer with %j', (change) => {
  expect(readContact(JSON.stringify({ ...contactJson(answerOf(1)), ...change }))).toBeUndefined()
})

it.each(['null', '7', '{'])('rejects %s', (text) => {
  expect(readContact(text)).toBeUndefined()
})

it.each([true, false])('parses a sender of up to 300 characters (member: %s)', (isMember) => {
  const asker = { uid: uidOf(1), isMember, contactPoint: 'a'.repeat(isMember ? 282 : 283) }
  expect(readAsker(askerText(asker))).toEqual(asker)
  for (const text of [`${askerText(asker)}a`, `x${uidOf(1)}@a`, `${uidOf(1)}@`, undefined])
    expect(readAsker(text)).toBeUndefined()
})

describe('options', () => {
  const given = { discovery: { name: 'none', lookup: async () => [] }, requiredContactPoints: 1 }

  it('have conservative defaults', () => {
    expect(resolveBootstrapOptions(given)).toEqual({
      ...given,
      allowPlainHttp: false,
      contactAllPoints: true,
      newClusterEnabled: true,
      stableMarginMs: 5000,
      probeIntervalMs: 1000,
      probeTimeoutMs: 3000,
      lookupIntervalMs: 1000,
      timeoutMs: 600_000,
    })
  })

  it.each([
    ['requiredContactPoints', 1, 12_288],
    ['stableMarginMs', 0, 3_600_000],
    ['probeIntervalMs', 100, 30_000],
    ['probeTimeoutMs', 100, 60_000],
    ['lookupIntervalMs', 100, 3_600_000],
    ['timeoutMs', 0, 86_400_000],
  ])('%s is from %i to %i', (key, min, max) => {
    for (const value of [min, max])
      expect(resolveBootstrapOptions({ ...given, [key]: value })).toHaveProperty(key, value)
    for (const value of [min - 1, max + 1])
      expect(() => resolveBootstrapOptions({ ...given, [key]: value })).toThrow(key)
  })
})
