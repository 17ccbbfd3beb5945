/** Twelve mistakes that a cluster's author could make, each as one edit of the source, and the plans that bring them out. */
import type { Plan } from '../../../src/lab/sim/plan/plan.js'
import { PLAN_DEFAULTS } from '../../../src/lab/sim/plan/scenarios.js'
import type { Edit } from './edit.js'
import { struckBy } from './struck-by.js'

export interface Bug extends Edit {
  readonly title: string
  /** What it violates. */
  readonly rule: string
  /** The first seed that is known to catch it. */
  readonly from: number
  /** Turns a plan of the swarm towards what the mistake is about. */
  readonly aim: (plan: Plan) => Plan
}

/** One of the nodes that are no seeds, another one for each seed of a plan. */
function someNode({ seed, nodes }: Plan): number {
  return nodes <= 4 ? nodes : 4 + (seed % (nodes - 3))
}

function allBut(count: number, one: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1).filter((n) => n !== one)
}

function withUnits(plan: Plan): Plan {
  return { ...plan, settings: { ...plan.settings, shards: 6 } }
}

export const BUGS: readonly Bug[] = [
  {
    title: 'no roll call',
    file: 'core/reachability/roll-call.ts',
    find: 'if (nowMs >= callMs) return state.newest.rollCall + 1',
    replace: 'return state.newest.rollCall',
    rule: 'verdictsAreTrue',
    from: 43,
    // Each side has members that only the other side watches.
    aim: (plan) =>
      struckBy({ ...plan, nodes: 9 }, [{ kind: 'cut', forMs: 25_000, nodes: [6, 7, 8, 9] }], {
        strategy: 'manual',
        aggregation: 'quorum',
        observersMax: 2,
      }),
  },
  {
    title: 'quorum counts observers that are not confirmed',
    file: 'core/reachability/aggregate.ts',
    find: 'if (confirmed.hasPlace(observer) && isVoice(observer, subject, evidence, mayAnswer))',
    replace: 'if (evidence.accuses(observer, subject) || isVoice(observer, subject, evidence, mayAnswer))',
    rule: 'verdictsAreTrue',
    from: 37,
    // Accused while nobody heard it, by nodes that are cut off themselves when it is heard again.
    aim: (plan) =>
      struckBy(
        { ...plan, nodes: 8 },
        [
          {
            kind: 'deaf',
            forMs: 10_000,
            nodes: allBut(8, 1 + (plan.seed % 4)),
            others: [1 + (plan.seed % 4)],
          },
          { kind: 'cut', atMs: 22_000, forMs: 30_000, nodes: [6, 7, 8] },
        ],
        { strategy: 'manual', aggregation: 'quorum', observersMax: 2 },
      ),
  },
  {
    title: 'reports of the epoch of another leader count',
    file: 'core/convergence/epochs.ts',
    find: 'isReported(presence, epoch) && isOneOf(presence?.view, views)',
    replace: '(presence?.reportNumber ?? 0) > 0',
    rule: 'leaderActsOnAgreement',
    from: 1,
    // The leader goes while others come.
    aim: (plan) =>
      struckBy(
        plan,
        [
          { kind: 'join', nodes: [plan.nodes + 1] },
          { kind: 'join', nodes: [plan.nodes + 2], on: 'leaderChanged' },
          { kind: 'leave', nodes: [1], atMs: 15_100 },
        ],
        { latencyMaxMs: 200 },
      ),
  },
  {
    title: 'a leader acts on entries after its cut',
    file: 'core/convergence/epochs.ts',
    find: 'return known >= entry.seq',
    replace: 'return true',
    rule: 'leaderActsOnAgreement',
    from: 1,
    // Newcomers in close order, and news that takes its time.
    aim: (plan) =>
      struckBy(
        plan,
        Array.from({ length: 6 }, (_, i) => ({
          kind: 'join' as const,
          atMs: 15_000 + i * 150,
          nodes: [plan.nodes + 1 + i],
        })),
        { latencyMaxMs: 200 },
      ),
  },
  {
    title: 'tombstones are forgotten before every member knows of them',
    file: 'core/convergence/tombstone-pruning.ts',
    find: 'if (!this.epochs.isLeader || !this.epochs.isKnownToAll()) return',
    replace: 'if (!this.epochs.isLeader) return',
    rule: 'forgetsTheKnown',
    from: 1,
    // Behind a cut from the moment of the removal until long after it has been forgotten.
    aim: (plan) =>
      struckBy(
        { ...plan, nodes: Math.max(plan.nodes, 5) },
        [
          { kind: 'leave', atMs: 20_000, nodes: [5] },
          { kind: 'cut', on: 'memberRemoved', forMs: 25_000, nodes: [4] },
        ],
        { strategy: 'manual', joinTimeoutMs: 10_000, tombstoneKeepMs: 12_000, latencyMaxMs: 50 },
      ),
  },
  {
    title: 'a nodeId is replaced while its owner lives',
    file: 'core/join/admission.ts',
    find: 'return (this.isMissing(holder) && !this.isForLease) || this.hooks.seesGone(holder.uid)',
    replace: 'return true',
    rule: 'replacesOnlyTheGone',
    from: 1,
    // The configuration is copied, nodeId included.
    aim: (plan) => struckBy(plan, [{ kind: 'copy', nodes: [someNode(plan)] }], {}),
  },
  {
    title: 'a stalled leader is kept',
    file: 'core/convergence/epochs.ts',
    find: '|| bad.has(member.uid) ||',
    replace: "|| bad.get(member.uid) === 'unreachable' ||",
    rule: 'verdictsAreTrue',
    from: 1,
    aim: (plan) => struckBy(plan, [{ kind: 'block', forMs: 25_000, nodes: [1] }], { maxLoopStallMs: 30_000 }),
  },
  {
    title: 'a dial loses to an unfinished handshake',
    file: 'transport/control/handshake.ts',
    find: 'if (isLink && !this.links.wouldWin(this.peers.get(hello.uid), hello.dial, hello.uid)) {',
    replace: `const isUnfinished = (c) => c !== connection && ['connecting', 'helloSent', 'awaitReady'].includes(c.phase) && (c.expected ?? c.hello?.uid) === hello.uid
    if (isLink && ([...this.links.connections.all()].some(isUnfinished) || !this.links.wouldWin(this.peers.get(hello.uid), hello.dial, hello.uid))) {`,
    rule: 'verdictsAreTrue',
    from: 23,
    // Both ends dial at once when the cut heals, and news travels so slowly that the dials cross.
    aim: (plan) =>
      struckBy(
        plan,
        [
          { kind: 'cut', forMs: 15_000, nodes: [1, 2] },
          { kind: 'reset', atMs: 25_000, nodes: [1, 2] },
        ],
        { strategy: 'manual', latencyMinMs: 195, latencyMaxMs: 215 },
      ),
  },
  {
    title: 'an incarnation is known by its address',
    file: 'core/join/admission.ts',
    find: 'const known = this.env.state.members.get(peer.uid)',
    replace:
      'const known = [...this.env.state.members.values()].find((m) => sameAddress(m.address, peer.address))',
    rule: 'newcomersComeIn',
    from: 1,
    aim: (plan) =>
      struckBy(plan, [{ kind: 'crash', forMs: 5000, nodes: [someNode(plan)] }], { restartAfterMs: 3000 }),
  },
  {
    title: 'a strategy decides before its quiet time is over',
    file: 'core/downing/stable-after.ts',
    find: 'return longest === undefined ? undefined : longest + this.stableAfterMs',
    // Late enough for what it decides upon to have been told.
    replace: 'return longest === undefined ? undefined : longest + this.stableAfterMs / 4',
    rule: 'quietBeforeDowning',
    from: 1,
    aim: (plan) =>
      struckBy(plan, [{ kind: 'cut', forMs: 20_000, nodes: [someNode(plan)] }], {
        strategy: 'keepMajority',
        stableAfterMs: 10_000,
      }),
  },
  {
    title: 'units are given away before everybody has said what it holds',
    file: 'services/units/allocation/coordinator.ts',
    find: 'if (hasHeardAll) this.#give',
    replace: 'this.#give',
    rule: 'oneOwner',
    from: 12,
    aim: withUnits,
  },
  {
    title: 'what a downed member held is given away at once',
    file: 'services/units/allocation/machine.ts',
    find: 'untilMs: nowMs + marginMs,',
    replace: 'untilMs: nowMs,',
    rule: 'oneOwner',
    from: 11,
    aim: withUnits,
  },
  {
    title: 'owners are told apart by the term alone in which they were given a unit',
    file: 'services/units/allocation/fencing-token.ts',
    find: 'Math.min(gift, GIFTS_MAX)',
    replace: '0',
    rule: 'fencesRise',
    from: 13,
    // Nobody hears that a node has begun with a unit: else the directory tells the next owner of its fence.
    aim: ({ seed }) => ({
      seed,
      nodes: 3,
      settings: { ...PLAN_DEFAULTS, latencyMinMs: 200, latencyMaxMs: 200, shards: 6 },
      faults: [{ kind: 'cut', atMs: 2000 + seed * 100, forMs: 40_000, nodes: [2], others: [] }],
      faultsMs: 45_000,
    }),
  },
]
