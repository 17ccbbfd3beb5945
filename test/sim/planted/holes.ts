/** Mistakes that once left two clusters of one name, or none: each as one edit of the source, and the plans that bring it out. */
import type { Fault, Plan } from '../../../src/lab/sim/plan/plan.js'
import type { Bug } from './bugs.js'
import { underPlan } from './relapse.js'
import { struckBy } from './struck-by.js'

/** A supervised cluster of at least this size, with these faults only. */
function supervised(plan: Plan, nodesMin: number, faults: readonly Partial<Fault>[], more = {}): Plan {
  const settings = {
    strategy: 'keepMajority',
    restartAfterMs: 3000,
    rejoin: false,
    seeds: 3,
    dataDir: 'kept',
    foundAloneAfterMs: 120_000,
    clockErrorMaxMs: 0,
    joinTimeoutMs: 30_000,
    tombstoneKeepMs: 7_200_000,
    stableAfterMs: 5000,
    ...more,
  } as const
  return {
    ...struckBy({ ...plan, nodes: Math.max(plan.nodes, nodesMin) }, faults, settings),
    faultsMs: 90_000,
  }
}

/** More than half, the last ones. */
function most({ nodes }: Plan): number[] {
  const first = Math.ceil(nodes / 2)
  return Array.from({ length: nodes - first + 1 }, (_, i) => first + i)
}

export const HOLES: readonly Bug[] = [
  {
    title: 'the first seed founds a cluster where it is restarted alone',
    file: 'core/founding/founding.ts',
    find: 'this.heard(voter) !== undefined || !this.refusals.isGone(voter.address)',
    replace: 'this.heard(voter) !== undefined',
    rule: 'oneCluster',
    from: 1,
    aim: (plan) => supervised(plan, 3, [{ forMs: 60_000, nodes: [1] }]),
  },
  {
    title: 'those restarted during a cut found a cluster while the others still run',
    file: 'core/founding/founding-quorum.ts',
    find: "if (share === 'half' || !doEnd) return Number.POSITIVE_INFINITY",
    replace: 'return LISTEN_MS',
    rule: 'oneCluster',
    from: 1,
    aim: (plan) => {
      const nodes = Math.max(plan.nodes, 5)
      const restarted = most({ ...plan, nodes })
      return supervised(plan, 5, [
        { forMs: 60_000, nodes: restarted },
        ...restarted.map((n) => ({ kind: 'crash' as const, atMs: 16_000, forMs: 1000, nodes: [n] })),
      ])
    },
  },
  {
    title: 'a replaced member stops counting',
    file: 'core/quorum/voting-members.ts',
    find: "if (status === 'removed' ||",
    replace: "if (member.downReason === 'replaced' || status === 'removed' ||",
    rule: 'oneSideSurvives',
    from: 1,
    aim: (plan) =>
      supervised({ ...plan, nodes: 5 }, 5, [
        { forMs: 60_000, nodes: [3, 4, 5] },
        { kind: 'copy', atMs: 22_000, nodes: [3 + (plan.seed % 3)] },
      ]),
  },
  {
    title: 'whom an operator downs on the smaller side stops counting',
    file: 'core/quorum/voting-members.ts',
    find: "if (status === 'removed' ||",
    replace: "if (member.downReason === 'operator' || status === 'removed' ||",
    rule: 'oneSideSurvives',
    from: 1,
    aim: (plan) =>
      supervised({ ...plan, nodes: 5 }, 5, [
        { forMs: 60_000, nodes: [3, 4, 5] },
        { kind: 'down', atMs: 20_000, nodes: [3 + (plan.seed % 3)], others: [1] },
      ]),
  },
  {
    title: 'a lease forgets whom it was used against',
    file: 'core/downing/lease/holder.ts',
    find: 'this.noted = answer.removed === undefined ? undefined : new Set(answer.removed)',
    replace: 'this.noted = undefined',
    rule: 'oneSideSurvives',
    from: 1,
    aim: (plan) => ({
      ...supervised(
        plan,
        4,
        [
          { forMs: 180_000, nodes: [1] },
          { kind: 'pause', atMs: 18_000, forMs: 90_000, nodes: [1] },
        ],
        { strategy: 'leaseMajority', restartAfterMs: 0 },
      ),
      faultsMs: 200_000,
    }),
  },
  {
    title: 'a node whose clock was ahead once is not let in again',
    file: 'cluster/lifecycle/rejoin-policy.ts',
    find: "reason === 'joinRefused' && PAST.has(refusalOf(detail))",
    replace: "reason === 'left'",
    rule: 'oneClusterAgain',
    from: 1,
    aim: (plan) => {
      const nodes = [plan.nodes]
      return supervised(plan, 3, [
        { kind: 'dateAhead', forMs: 3_600_000, nodes },
        { kind: 'crash', atMs: 15_100, forMs: 1000, nodes },
        { kind: 'dateBack', atMs: 30_000, forMs: 3_600_000, nodes },
        { kind: 'crash', atMs: 30_100, forMs: 1000, nodes },
      ])
    },
  },
  {
    title: 'whoever founded the cluster dies before the first members are up, and keeps all others waiting',
    file: 'core/join/initial-members.ts',
    find: 'env.agreement.counts(member)) return this.startOver(member)',
    replace: 'env.agreement.counts(member)) continue',
    rule: 'comesToRest',
    from: 1,
    aim: (plan) => {
      const before = supervised({ ...plan, nodes: 3 }, 3, [
        { kind: 'crash', atMs: 8000, nodes: [1] },
        { kind: 'join', atMs: 12_000, nodes: [4] },
        { kind: 'join', atMs: 13_000, nodes: [5] },
      ])
      return { ...before, settings: { ...before.settings, minMembers: 4 } }
    },
  },
  {
    title: 'of two clusters that meet both give way',
    file: 'core/state/lineage.ts',
    find: 'return own.peak < other.peak',
    replace: 'return true',
    rule: 'oneCluster',
    from: 3,
    aim: underPlan('two-clusters-meet-and-each-waits'),
  },
  {
    title: 'of two clusters that meet neither gives way',
    file: 'core/state/lineage.ts',
    find: 'return own.peak < other.peak',
    replace: 'return false',
    rule: 'oneCluster',
    from: 1,
    aim: (plan) => supervised(plan, 3, [{ forMs: 60_000, nodes: [1] }], { foundAloneAfterMs: 20_000 }),
  },
  {
    title: 'whoever is deaf to all others keeps its voice',
    file: 'core/reachability/suspicion-index.ts',
    find: 'unheard.size > 0 && this.findDeaf()',
    replace: 'false',
    rule: 'oneClusterAgain',
    from: 1,
    aim: (plan) =>
      supervised({ ...plan, nodes: 4 }, 4, [{ kind: 'deaf', forMs: 70_000, nodes: [1 + (plan.seed % 4)] }], {
        strategy: 'leaseMajority',
        aggregation: 'quorum',
      }),
  },
]
