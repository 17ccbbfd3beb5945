/**
 * Checks that the side which the strategy promises survives a clean, lasting partition. It applies if all
 * members had the same healthy view when the partition began. If a partition changes during the decision, all
 * sides may end; `one-cluster.ts` checks for two survivors.
 */
import { type Address, sameAddress } from '../../../base/address.js'
import type { Member } from '../../../membership/model/model.js'
import { countedOf, type Plan } from '../plan/plan.js'
import { FIRST_SEED, type SimNode, type Simulation } from '../simulation.js'
import { isAwake, type Truth } from '../truth.js'
import { type Rule, Violation } from './rule.js'
import { DETECTED_WITHIN_MS } from './verdicts.js'

/** Nodes that are connected to each other and to no other node. */
type Side = readonly SimNode[]

interface Partition {
  /** The members that count when the partition began, including dead ones, ordered by address. */
  readonly members: readonly Member[]
  readonly parts: readonly Side[]
  /** The size of the `staticQuorum`. */
  readonly quorum: number
}

interface TimedPartition extends Partition {
  readonly sinceMs: number
}

/** Returns the sides that must survive, or undefined if the strategy promises nothing. */
type Survivors = (partition: Partition) => readonly Side[] | undefined

export const REFEREE: Address = FIRST_SEED

/** More than half of the nodes that a plan begins with. */
export function quorumOf(nodes: number): number {
  return Math.floor(nodes / 2) + 1
}

/** More than half of the members; or half of them, with the lowest address. */
const majority: Survivors = ({ members, parts }) =>
  parts.filter((part) => {
    const here = countIn(part, members)
    return here * 2 > members.length || (here * 2 === members.length && includesMember(part, members[0]))
  })

const SURVIVORS: Readonly<Record<Plan['settings']['strategy'], Survivors>> = {
  keepMajority: majority,
  /** A side with `quorum` members, unless the cluster is so large that two sides could have them. */
  staticQuorum: ({ members, parts, quorum }) =>
    members.length > 2 * quorum - 1 ? [] : parts.filter((part) => part.length >= quorum),
  /** The side of the oldest member; or the other side, if the oldest is alone. */
  keepOldest: ({ members, parts }) => {
    const oldest = members.toSorted((a, b) => a.upNumber - b.upNumber)[0]
    return parts.filter((part) => {
      const here = countIn(part, members)
      const others = members.length - here
      return includesMember(part, oldest) ? here > 1 || others < 2 : others === 1 && here > 1
    })
  },
  keepReferee: ({ parts }) =>
    parts.filter((part) => part.some(({ address }) => sameAddress(address, REFEREE))),
  downAll: () => [],
  /** Without a majority, any side may win the lease. */
  leaseMajority: (partition) => {
    const winners = majority(partition)
    return winners?.length === 0 ? undefined : winners
  },
  /** No member is downed automatically. */
  manual: ({ parts }) => parts,
  unsafeAutoDown: () => undefined,
}

/** Time for a decision to spread, and for the downed nodes to terminate. */
const SPREAD_MS = 5000

export class OneSideGoesOn implements Rule {
  readonly name = 'oneSideGoesOn'
  /**
   * The partition to check once the strategy has had time to decide. Any change of a node or link resets it.
   */
  private claim: TimedPartition | undefined

  constructor(
    private readonly sim: Simulation,
    private readonly truth: Truth,
    private readonly plan: Plan,
  ) {}

  truthChanged(): void {
    this.claim = this.cleanPartitionNow()
  }

  tick(): void {
    const { claim } = this
    const { stableAfterMs, strategy } = this.plan.settings
    const waitMs = DETECTED_WITHIN_MS + stableAfterMs + SPREAD_MS
    if (claim === undefined || this.sim.nowMs < claim.sinceMs + waitMs) return
    this.claim = undefined
    const winners = SURVIVORS[strategy](claim)
    if (winners === undefined) return
    for (const part of claim.parts) {
      for (const node of part) {
        const survives = node.ended === undefined && node.state.self.status !== 'down'
        if (survives === winners.includes(part)) continue
        const partition = claim.parts.map((p) => p.map((n) => n.nodeId).join()).join(' | ')
        const fate = survives ? 'survives' : `has ended (${node.ended ?? 'down'})`
        throw new Violation(
          this.name,
          `partition ${partition} of ${claim.members.length} members since ${Math.round(claim.sinceMs)} ms: ${node.nodeId} ${fate} against the promise of ${strategy}`,
        )
      }
    }
  }

  private cleanPartitionNow(): TimedPartition | undefined {
    const awake = this.sim.nodes.filter(isAwake)
    const [first] = awake
    if (first === undefined) return undefined
    const { members } = first.state
    const view = viewOf(first)
    const haveSameHealthyView =
      members.every((m) => m.status === 'up' && m.reachability === 'reachable') &&
      awake.every((n) => viewOf(n) === view && members.some((m) => m.uid === n.uid))
    // A node that downed itself has announced that, so the others have nothing to decide.
    const wasReported = this.sim.nodes.some(
      ({ ended, uid }) => ended === 'downed' && members.some((m) => m.uid === uid),
    )
    const parts = haveSameHealthyView && !wasReported ? this.partsOf(awake) : undefined
    if (parts === undefined || (parts.length === 1 && awake.length === members.length)) return undefined
    return {
      sinceMs: this.sim.nowMs,
      members: countedOf(this.plan.settings, members),
      parts,
      quorum: quorumOf(this.plan.nodes),
    }
  }

  /** Returns undefined unless every pair of nodes is either fully connected or fully separated. */
  private partsOf(nodes: readonly SimNode[]): readonly Side[] | undefined {
    const parts: SimNode[][] = []
    for (const node of nodes) {
      for (const other of this.sim.nodes) {
        if (other === node) continue
        const { standing } = this.truth.of(node, other.uid)
        if (standing !== 'sound' && standing !== 'silent') return undefined
      }
      const part = parts.find(([other]) => this.truth.of(node, (other as SimNode).uid).standing === 'sound')
      if (part === undefined) parts.push([node])
      else part.push(node)
    }
    return parts
  }
}

function viewOf(node: SimNode): string {
  return node.state.members.map((m) => `${m.uid}${m.status}${m.reachability}`).join()
}

function countIn(part: Side, members: readonly Member[]): number {
  return members.filter((member) => includesMember(part, member)).length
}

function includesMember(part: Side, member: Member | undefined): boolean {
  return part.some(({ uid }) => uid === member?.uid)
}
