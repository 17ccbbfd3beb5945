/** When the coordinator may take a revoked holder's lease for ended (R2). */
import { expect, test } from 'vitest'
import { LeaseGrants } from '../../../src/services/authority/protocol/lease-grants.js'
import type { AuthorityRecord } from '../../../src/services/authority/protocol/record.js'
import { RevocationTimes } from '../../../src/services/authority/protocol/revocations.js'

const FIRST_COMMIT_BOUND_MS = 9000

function revokedIn(term: number, version: number, id = 'h'): AuthorityRecord {
  const history = { id, reason: 'firstStart', term: 1, startedBy: 'a', replaces: [] } as const
  return {
    history,
    term: 5,
    version: 0,
    leaseMs: 1000,
    voters: [],
    revocations: [{ uid: 'x', term, version }],
  }
}

test.each([
  ['the same revocation', revokedIn(2, 1), 5000, 1020],
  ['a later one of that term', revokedIn(2, 3), 5000, 6020],
  ['one of a later term', revokedIn(3, 1), 5000, 6020],
  ['one of another history', revokedIn(2, 1, 'other'), 5000, 6020],
  ['one that it learns of after its first commit', revokedIn(3, 1), 8500, FIRST_COMMIT_BOUND_MS],
])('a member has accepted a revocation, and later coordinates with %s', (_, record, atMs, endsAtMs) => {
  const times = new RevocationTimes()
  times.note(revokedIn(2, 1), 0)
  times.note(record, atMs)
  const grants = new LeaseGrants(0, FIRST_COMMIT_BOUND_MS, times)
  grants.setRecords(record, record)
  expect([grants.expiresAtMs('x'), grants.expiresAtMs('unrevoked')]).toEqual([
    endsAtMs,
    FIRST_COMMIT_BOUND_MS,
  ])
})
