/**
 * Checks that the ground truth supports the reason for each new history (A7, "check 2" in messages). Also
 * checks G2: once every seed has stored a record and no disk is lost, only an override
 * starts another. A history is one unbroken sequence of authority records. See docs/internals/rules.md.
 */
import { type Address, sameAddress } from '../../../../base/address.js'
import type { AuthorityRecord, Voter } from '../../../../services/authority/protocol/record.js'
import type { SimProcess } from '../../services/process.js'
import type { ServiceRule, SimProcesses } from '../../services/processes.js'
import type { SimNode } from '../../sim-node.js'
import { membersOf } from '../lifecycle.js'
import type { OneCluster } from '../one-cluster.js'
import { Violation } from '../rule.js'
import { hasQuorum, oldestFirst, recordText } from './quorum.js'

/** A refusal counts for 3 s. The rest allows for latency and for sampling once per second. */
const REFUSAL_VALID_MS = 5000

export class HistoriesHaveReasons implements ServiceRule {
  readonly name = 'historiesHaveReasons'
  private readonly histories = new Set<string>()
  /** For each node, by port (which is unique): when a dial would last have been refused. */
  private readonly refusedMs = new Map<SimNode, Map<number, number>>()

  constructor(
    private readonly processes: SimProcesses,
    private readonly clusters: OneCluster,
  ) {}

  truthChanged(): void {
    this.tick()
  }

  tick(): void {
    const { sim, faultOf } = this.processes
    const latest = new Map<number, SimNode | undefined>(sim.seeds.map(({ port }) => [port, undefined]))
    for (const node of sim.nodes) latest.set(node.address.port, node)
    for (const node of sim.running) {
      const refusedMs = this.refusedMs.get(node) ?? new Map<number, number>()
      this.refusedMs.set(node, refusedMs)
      for (const [port, other] of latest)
        if (other === undefined || (other.ended !== undefined && faultOf(other, node) !== 'closed'))
          refusedMs.set(port, sim.nowMs)
    }
  }

  committed(_: SimProcess, record: AuthorityRecord): void {
    const { id, reason } = record.history
    if (this.histories.has(id)) return
    this.histories.add(id)
    const { sim, byUid } = this.processes
    // A first record can be committed long after it was proposed, and A7 applies to the proposal.
    const votes = [...byUid.values()].flatMap(({ disk }) => disk.votes)
    const startedMs = Math.min(
      sim.nowMs,
      ...votes.filter((vote) => vote.record.history.id === id).map(({ atMs }) => atMs),
    )
    const what = `${recordText(record)} starts a history (${reason})`
    if (this.histories.size > 1 && reason !== 'override' && this.doesG2Apply(startedMs))
      throw new Violation('oneHistory', `G2: ${what}, although every seed holds a record\n${sim.describe()}`)
    const objection = this.objectionTo(record, startedMs)
    if (objection !== undefined)
      throw new Violation(this.name, `check 2 (A7): ${what}, but ${objection}\n${sim.describe()}`)
  }

  /** Seeds that never started are left out, which makes the check stricter than G2. */
  private doesG2Apply(atMs: number): boolean {
    const { sim, plan, byUid, areVotersDurable } = this.processes
    const isDiskLost = plan.settings.dataDir === 'lost' || sim.nodes.some(({ hasLostDisk }) => hasLostDisk)
    if (!areVotersDurable || isDiskLost) return false
    const seeds = sim.nodes.filter((node) => sim.isSeed(node))
    return seeds.every(({ uid }) => byUid.get(uid)?.disk.votes.some((vote) => vote.atMs < atMs))
  }

  /** Returns why the history's stated reason is unjustified, or undefined if it is justified. */
  private objectionTo(
    { history, voters: counted, holders: voters = counted }: AuthorityRecord,
    startedMs: number,
  ): string | undefined {
    const { sim, plan, byUid, hasOverridden } = this.processes
    const { arbiter } = plan.settings
    if (arbiter) return this.histories.size > 1 ? 'the arbiter already holds one' : undefined
    const starter = sim.nodes.find(({ uid }) => uid === history.startedBy) as SimNode
    const refuses = ({ port }: Address) =>
      (this.refusedMs.get(starter)?.get(port) ?? Number.NEGATIVE_INFINITY) >= startedMs - REFUSAL_VALID_MS
    const heldRecords = voters.flatMap(
      ({ uid }) => byUid.get(uid)?.disk.votes.findLast(({ atMs }) => atMs < startedMs)?.record ?? [],
    )
    switch (history.reason) {
      case 'firstStart':
        return heldRecords[0] === undefined
          ? this.objectionToSeeds(starter, refuses)
          : `a member holds ${recordText(heldRecords[0])}`
      case 'lostVoters':
        return this.objectionToLoss(heldRecords, starter, voters, refuses)
      case 'override':
        return hasOverridden ? undefined : 'no operator asked for it'
      default:
        return 'only stored records have that reason'
    }
  }

  /** A7a: most seeds have been members, or at least one has and the others refuse connections. */
  private objectionToSeeds(starter: SimNode, refuses: (address: Address) => boolean): string | undefined {
    const { seeds, nodes } = this.processes.sim
    const members = [
      ...membersSeenBy(starter),
      ...nodes.filter((node) => this.clusters.haveOneFounder(node, starter)),
    ]
    const missing = seeds.filter((seed) => !members.some(({ address }) => sameAddress(address, seed)))
    if (missing.length * 2 < seeds.length || (missing.length < seeds.length && missing.every(refuses)))
      return undefined
    return `${missing.length} of ${seeds.length} seeds were never members, and not all of them refuse connections`
  }

  /**
   * A7b: no quorum is present, and every missing voter is volatile and has been replaced or refuses
   * connections. If the members hold several histories, the loss of any one of them suffices.
   */
  private objectionToLoss(
    heldRecords: readonly AuthorityRecord[],
    starter: SimNode,
    voters: readonly Voter[],
    refuses: (address: Address) => boolean,
  ): string | undefined {
    const { plan, byUid, areVotersDurable } = this.processes
    if (areVotersDurable && plan.settings.gatewayEvery === 0) return 'the voters are durable'
    const members = [...voters, ...membersSeenBy(starter)]
    const newest = new Map(heldRecords.toSorted(oldestFirst).map((record) => [record.history.id, record]))
    const isLost = (record: AuthorityRecord): boolean => {
      const isHere = (old: Voter) => voters.some(({ uid }) => byUid.get(uid) === byUid.get(old.uid))
      const isReplaced = (old: Voter) =>
        members.some(({ uid, nodeId }) => nodeId === old.nodeId && uid !== old.uid)
      const isQuorumHere = newest.size === 1 && hasQuorum(plan, record, isHere)
      return (
        !isQuorumHere &&
        record.voters.every(
          (old) => isHere(old) || (!old.isDurable && (isReplaced(old) || refuses(old.address))),
        )
      )
    }
    return newest.size === 0 || [...newest.values()].some(isLost)
      ? undefined
      : 'a quorum is present, or a missing voter is merely silent'
  }
}

function membersSeenBy({ events }: SimNode) {
  return events.flatMap(({ event }) => membersOf(event))
}
