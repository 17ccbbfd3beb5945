/** For any membership, at most one side of a clean partition survives. */
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { decide, reverse } from '../../../src/membership/downing/decide.js'
import { downAll } from '../../../src/membership/downing/strategies/down-all.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { keepOldest } from '../../../src/membership/downing/strategies/keep-oldest.js'
import { keepReferee } from '../../../src/membership/downing/strategies/keep-referee.js'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import { staticQuorum } from '../../../src/membership/downing/strategies/static-quorum.js'
import type { DowningStrategy, Observation } from '../../../src/membership/model/downing-strategy.js'
import type { MemberStatus } from '../../../src/membership/model/model.js'
import { counts } from '../../../src/membership/state/member-status.js'
import { cleanPartition } from './partitions.js'

interface Drawn {
  readonly status: MemberStatus
  /** The member's side of the partition. */
  readonly left: boolean
  readonly core: boolean
  readonly age: number
  /** One side has not yet seen the member's next step towards its exit. */
  readonly late: boolean
}

const drawn: fc.Arbitrary<Drawn> = fc.record({
  status: fc.constantFrom<MemberStatus>(
    'joining',
    'weaklyUp',
    'up',
    'up',
    'up',
    'leaving',
    'exiting',
    'down',
  ),
  left: fc.boolean(),
  core: fc.boolean(),
  age: fc.integer({ min: 1, max: 5 }),
  late: fc.boolean(),
})

const memberships = fc
  .array(drawn, { minLength: 2, maxLength: 9 })
  .filter((members) => members.some((m) => m.left) && members.some((m) => !m.left))

const LATER: Partial<Record<MemberStatus, MemberStatus>> = { up: 'leaving', leaving: 'exiting' }

function seenFrom(left: boolean, members: readonly Drawn[], informed = false): Observation {
  return cleanPartition(
    members.map((m, i) => {
      const status = (informed && m.late && LATER[m.status]) || m.status
      return {
        uid: `${i}`,
        nodeId: `n${i}`,
        address: { host: 'h', port: i + 1 },
        status,
        roles: m.core ? ['core'] : [],
        upNumber: status === 'joining' || status === 'weaklyUp' ? 0 : m.age,
        reachable: m.left === left && status !== 'down',
      }
    }),
  )
}

/** Whether a counted member of this side survives this side's decision. */
function survives(strategy: DowningStrategy, observation: Observation, hasLease: boolean): boolean {
  const decided = decide(strategy, observation)
  const { down } = decided.lease === undefined || hasLease ? decided : reverse(decided, observation)
  return observation.members.some((m) => m.reachable && counts(m) && !down.includes(m))
}

function holds(strategy: DowningStrategy, differing: boolean): void {
  const runs = fc.property(memberships, fc.boolean(), fc.boolean(), (members, leaseLeft, informedLeft) => {
    const left = seenFrom(true, members, differing && informedLeft)
    const right = seenFrom(false, members, differing && !informedLeft)
    expect(survives(strategy, left, leaseLeft) && survives(strategy, right, !leaseLeft)).toBe(false)
  })
  fc.assert(runs, { numRuns: 5000 })
}

describe('at most one side of a clean partition survives', () => {
  const strategies = {
    'staticQuorum of 3': staticQuorum({ quorumSize: 3 }),
    'staticQuorum of 2 with a role': staticQuorum({ quorumSize: 2, role: 'core' }),
    keepMajority: keepMajority(),
    'keepMajority of a role': keepMajority({ role: 'core' }),
    keepOldest: keepOldest(),
    'keepOldest, even alone': keepOldest({ downIfAlone: false }),
    'keepOldest of a role': keepOldest({ role: 'core' }),
    keepReferee: keepReferee({ address: 'h:1' }),
    downAll: downAll(),
    leaseMajority: leaseMajorityRule(),
  }
  for (const [name, strategy] of Object.entries(strategies)) it(name, () => holds(strategy, false))
})

describe('at most one side survives even if one has not yet seen which members are leaving', () => {
  for (const strategy of [staticQuorum({ quorumSize: 3 }), keepMajority(), keepReferee({ address: 'h:1' })])
    it(strategy.name, () => holds(strategy, true))
})

it('under keepMajority, two sides never both down themselves in favour of the other', () => {
  fc.assert(
    fc.property(memberships, (members) => {
      const decisions = [true, false].map((left) => keepMajority().decide(seenFrom(left, members)).decision)
      expect(decisions).not.toEqual(['downReachable', 'downReachable'])
    }),
    { numRuns: 5000 },
  )
})
