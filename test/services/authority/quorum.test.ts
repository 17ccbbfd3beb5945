/** The quorums of V3, over all subsets of seven voters. */
import { expect, test } from 'vitest'
import { keepMajority, keepOldest, keepReferee, staticQuorum } from '../../../src/node/index.js'
import { isQuorumOfSet, MAJORITY, quorumRuleOf } from '../../../src/services/authority/protocol/quorum.js'
import { ISOLATING_RULES, type Voter } from '../../../src/services/authority/protocol/record.js'

/** The youngest are durable, so that no strategy favours them. */
const votersWith = (durable: number): readonly Voter[] =>
  Array.from({ length: 7 }, (_, index) => {
    const names = {
      id: `${index}`,
      uid: `${index}`,
      nodeId: `${index}`,
      address: { host: 'h', port: index + 1 },
    }
    return { ...names, roles: [], upNumber: index + 1, since: 1, isDurable: index >= 7 - durable }
  })

test.each([keepMajority(), keepOldest(), keepReferee({ address: 'h:1' }), staticQuorum({ quorumSize: 4 })])(
  'under $name, any two quorums intersect',
  (strategy) => {
    for (let durable = 0; durable <= 7; durable++) {
      const voters = votersWith(durable)
      const quorums = Array.from({ length: 128 }, (_, bits) => bits).filter((bits) => {
        const ids = new Set(voters.flatMap(({ id }, index) => ((bits >> index) & 1 ? id : [])))
        return isQuorumOfSet(quorumRuleOf(strategy)!, voters, ISOLATING_RULES, ids)
      })
      expect(quorums.length).toBeGreaterThan(1)
      expect(quorums.filter((one) => quorums.some((other) => (one & other) === 0))).toEqual([])
    }
  },
)

test.each([
  [3, '456', true, false],
  [3, '0123', false, true],
  [3, '0124', true, true],
  [2, '56', false, false],
  [2, '0123', true, true],
])(
  'with %i durable voters, %s are a quorum: %s, and under the basic rules: %s',
  (durable, ids, ...expected) => {
    const verdicts = [ISOLATING_RULES, undefined].map((rules) =>
      isQuorumOfSet(MAJORITY, votersWith(durable), rules, new Set(ids)),
    )
    expect(verdicts).toEqual(expected)
  },
)
