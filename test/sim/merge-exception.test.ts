/** Checks that the exception of G4 for a merge of two histories (A8) excuses no other abort. */
import { expect, it } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { FaultsStayLocal } from '../../src/lab/sim/rules/authority/isolation.js'
import type { SimProcess } from '../../src/lab/sim/services/process.js'
import type { SimProcesses } from '../../src/lab/sim/services/processes.js'
import type { SimNode } from '../../src/lab/sim/sim-node.js'
import type { AuthorityRecord } from '../../src/services/authority/protocol/record.js'
import { aMember } from '../support/members.js'

const PLAN = readPlan(JSON.stringify({ seed: 1, nodes: 3, faultsMs: 1 }))
/** After this time, no earlier failure excuses an abort. */
const RECOVERY_MS = 120_000
const REPORTED = 'G4: n1 has lost a unit'

/** `sinceTerms`: the term in which each voter's tokens began. The voters are numbered from `first`. */
function aRecord(history: string, term: number, sinceTerms: readonly number[], first = 1): AuthorityRecord {
  return {
    history: { id: history, reason: 'firstStart', term: 1, startedBy: '', replaces: [] },
    term,
    version: 0,
    leaseMs: 1000,
    voters: sinceTerms.map((since, at) => ({
      ...aMember(first + at),
      id: `${first + at}`,
      isDurable: false,
      since,
    })),
  }
}

const WINNER = aRecord('winner', 10, [10, 10, 10])
/** None of the three members is among its voters, so they are no quorum of it. */
const LOSER = aRecord('loser', 20, [20], 4)
const MERGED = aRecord('winner', 30, [30, 30, 30])

/** The rule, with three healthy members that have had leases for a long time. */
function watchedCluster() {
  const members = [1, 2, 3].map((number) => aMember(number))
  const nodes = members.map((self) => ({ ...self, label: self.nodeId, state: { self, members } }))
  const sim = { nowMs: 0, nodes, running: nodes, describe: () => '' }
  const byUid = new Map(members.map(({ uid }) => [uid, { disk: uid, authority: {} }]))
  let diskFault: string | undefined
  const faults = { faultOf: () => undefined, diskFaultOf: () => diskFault, accessFaultsOf: () => [] }
  const processes = { sim, byUid, plan: PLAN, ...faults }
  let sharedMs: number | undefined
  const rule = new FaultsStayLocal(
    processes as unknown as SimProcesses,
    () => false,
    () => sharedMs,
  )
  const cluster = {
    /** Gives each member its record. */
    hold(...records: (AuthorityRecord | undefined)[]) {
      for (const [at, process] of [...byUid.values()].entries())
        process.authority = { record: records[at], history: records[at]?.history.id, hasLease: true }
      rule.truthChanged()
    },
    commit(...records: AuthorityRecord[]) {
      for (const record of records) rule.committed({} as SimProcess, record)
    },
    shareUnit() {
      sharedMs = sim.nowMs
    },
    pass(ms: number) {
      sim.nowMs += ms
    },
    loseMajorityAndRecover() {
      diskFault = 'diskFull'
      rule.truthChanged()
      diskFault = undefined
      rule.truthChanged()
      cluster.pass(RECOVERY_MS)
    },
    /** Aborts a unit of n1, and returns what the rule reports. */
    abort() {
      rule.aborted(nodes[0] as unknown as SimNode, 'a unit')
      return rule.violation?.detail.split(' (')[0]
    },
  }
  cluster.hold(WINNER, WINNER, WINNER)
  cluster.pass(RECOVERY_MS)
  return cluster
}

it('excuses an abort for 8 s after a record has moved the holder above the other history', () => {
  const cluster = watchedCluster()
  cluster.commit(WINNER, LOSER, MERGED)
  cluster.pass(8000)
  expect(cluster.abort()).toBeUndefined()
  cluster.pass(1)
  expect(cluster.abort()).toBe(REPORTED)
})

it('excuses the abort of a unit for 8 s after it had a second owner in another history', () => {
  const cluster = watchedCluster()
  cluster.shareUnit()
  cluster.pass(8000)
  expect(cluster.abort()).toBeUndefined()
  cluster.pass(1)
  expect(cluster.abort()).toBe(REPORTED)
})

it.each<[string, AuthorityRecord[]]>([
  ['there is only one history', [WINNER, MERGED]],
  ['the holder is still below the other history', [LOSER, WINNER]],
  ['the holder was moved only up to the other history', [WINNER, LOSER, aRecord('winner', 30, [20])]],
  ['the holder has joined above the other history', [LOSER, MERGED]],
  ['only other holders were moved', [WINNER, LOSER, aRecord('winner', 30, [10, 30, 30])]],
])('reports an abort if %s', (_, records) => {
  const cluster = watchedCluster()
  cluster.commit(...records)
  expect(cluster.abort()).toBe(REPORTED)
})

it('excuses an abort of a holder whose tokens began in the last term of the other history', () => {
  const cluster = watchedCluster()
  cluster.commit(WINNER, { ...LOSER, term: WINNER.term }, MERGED)
  expect(cluster.abort()).toBeUndefined()
})

it('reports an abort if a holder is moved again after the merge', () => {
  const cluster = watchedCluster()
  cluster.commit(WINNER, LOSER, MERGED)
  cluster.pass(RECOVERY_MS)
  cluster.commit(aRecord('winner', 40, [40, 40, 40]))
  expect(cluster.abort()).toBe(REPORTED)
})

const OF_SEVEN = aRecord('winner', 10, Array(7).fill(10))
const OF_N3 = aRecord('loser', 20, [20], 3)

it('excuses an abort while one of two histories lacks a quorum, but only after a loss of the majority', () => {
  const [recovered, undisturbed] = [watchedCluster(), watchedCluster()]
  recovered.loseMajorityAndRecover()
  for (const cluster of [recovered, undisturbed]) cluster.hold(WINNER, WINNER, LOSER)
  expect([recovered.abort(), undisturbed.abort()]).toEqual([undefined, REPORTED])
})

it.each<[string, (AuthorityRecord | undefined)[]]>([
  ['the only history lacks a quorum', [OF_SEVEN, OF_SEVEN, OF_SEVEN]],
  ['the only history lacks a quorum, and a member has no record', [OF_SEVEN, OF_SEVEN, undefined]],
  ['both histories have a quorum', [WINNER, WINNER, OF_N3]],
])('reports an abort after a loss of the majority if %s', (_, records) => {
  const cluster = watchedCluster()
  cluster.loseMajorityAndRecover()
  cluster.hold(...records)
  expect(cluster.abort()).toBe(REPORTED)
})
