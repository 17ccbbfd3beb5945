/** F5: which voters of a stored record a node with new seeds keeps dialling. */
import { expect, test } from 'vitest'
import { AbsentVoters } from '../../../src/services/authority/driver.js'
import type { AuthorityRecord, Voter } from '../../../src/services/authority/protocol/record.js'
import { aMember } from '../../support/members.js'

const voter = (number: number): Voter => ({
  ...aMember(number),
  id: `disk${number}`,
  isDurable: true,
  since: 1,
})
const [a, b, c] = [voter(1), voter(2), voter(3)]
const restarted = (one: Voter, change: Partial<Voter> = {}) => ({ ...one, uid: aMember(9).uid, ...change })

function recordOf(...voters: readonly Voter[]): AuthorityRecord {
  const history = { id: 'h', reason: 'firstStart', term: 1, startedBy: a.uid, replaces: [] } as const
  return { history, term: 1, version: 0, leaseMs: 1000, voters }
}

test('a voter is absent once the cluster has continued without it', () => {
  const absent = new AbsentVoters(recordOf(a, b, c))
  expect(absent.in(recordOf(a, b, c))).toEqual([])
  const record = recordOf(restarted(a), restarted(b))
  expect(absent.in(record)).toEqual([c])
  expect(absent.in(record)).toBe(absent.in(record))
})

test.each([
  ['both', {}],
  ['its disk', { nodeId: 'renamed' }],
  ['its nodeId', { id: 'empty' }],
])('a voter that has returned with %s is not absent when it leaves again', (_, change) => {
  const absent = new AbsentVoters(recordOf(a, b, c))
  expect(absent.in(recordOf(restarted(a), restarted(b), restarted(c, change)))).toEqual([])
  expect(absent.in(recordOf(restarted(a), restarted(b)))).toEqual([])
})
