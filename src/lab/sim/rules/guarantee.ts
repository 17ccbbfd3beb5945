/**
 * What each strategy promises when the network breaks into parts that are whole in themselves, and stays so: whose side goes on. The
 * promise holds for members that knew the same of each other when the cut began, and had nobody unreachable. Where cuts move
 * while sides decide nobody may go on; that never two do is up to `one-cluster.ts`.
 */
import { type Address, sameAddress } from '../../../core/model/address.js'
import type { Member } from '../../../core/model/model.js'
import type { Plan } from '../plan/plan.js'
import { FIRST_SEED, type SimNode, type Simulation } from '../simulation.js'
import { isAwake, type Truth } from '../truth.js'
import { type Rule, Violation } from './rule.js'
import { DETECTED_WITHIN_MS } from './verdicts.js'

/** Nodes that can all hear one another, and nobody else. */
type Part = readonly SimNode[]

interface Cut {
  /** All members when the cut began, the dead included, ordered by address. */
  readonly members: readonly Member[]
  readonly parts: readonly Part[]
  /** Of `staticQuorum`. */
  readonly quorum: number
}

interface Claim extends Cut {
  readonly sinceMs: number
}

/** The parts that go on; undefined where nothing is promised. */
type Promise = (cut: Cut) => readonly Part[] | undefined

export const REFEREE: Address = FIRST_SEED

/** More than half of the nodes that a plan begins with. */
export function quorumOf(nodes: number): number {
  return Math.floor(nodes / 2) + 1
}

/** More than half of the members; or half of them, with the lowest address. */
const majority: Promise = ({ members, parts }) =>
  parts.filter(
    (part) =>
      part.length * 2 > members.length || (part.length * 2 === members.length && holds(part, members[0])),
  )

const PROMISES: Readonly<Record<Plan['settings']['strategy'], Promise>> = {
  keepMajority: majority,
  /** `quorum` members, while two parts cannot have as many. */
  staticQuorum: ({ members, parts, quorum }) =>
    members.length > 2 * quorum - 1 ? [] : parts.filter((part) => part.length >= quorum),
  /** The part of the oldest; but where one side knows the oldest to be alone, the other. */
  keepOldest: ({ members, parts }) => {
    const oldest = members.toSorted((a, b) => a.upNumber - b.upNumber)[0]
    return parts.filter((part) => {
      const others = members.length - part.length
      return holds(part, oldest) ? part.length > 1 || others < 2 : others === 1 && part.length > 1
    })
  },
  keepReferee: ({ parts }) =>
    parts.filter((part) => part.some(({ address }) => sameAddress(address, REFEREE))),
  downAll: () => [],
  /** Who asks for the lease first is promised only where one side is larger. */
  leaseMajority: (cut) => {
    const winners = majority(cut)
    return winners?.length === 0 ? undefined : winners
  },
  /** Nobody goes down by itself. */
  manual: ({ parts }) => parts,
  unsafeAutoDown: () => undefined,
}

/** Time for a decision to spread, and for those it hits to end. */
const SPREAD_MS = 5000

export class OneSideGoesOn implements Rule {
  readonly name = 'oneSideGoesOn'
  /** Cuts that lasted long enough to be judged. */
  judged = 0
  private claim: Claim | undefined

  constructor(
    private readonly sim: Simulation,
    private readonly truth: Truth,
    private readonly plan: Plan,
  ) {}

  truthChanged(): void {
    this.claim = this.claimNow()
  }

  tick(): void {
    const { claim } = this
    const { stableAfterMs, strategy } = this.plan.settings
    const waitMs = DETECTED_WITHIN_MS + stableAfterMs + SPREAD_MS
    if (claim === undefined || this.sim.nowMs < claim.sinceMs + waitMs) return
    this.claim = undefined
    const winners = PROMISES[strategy](claim)
    if (winners === undefined) return
    this.judged += 1
    for (const part of claim.parts) {
      for (const node of part) {
        const goesOn = node.ended === undefined && node.state.self.status !== 'down'
        if (goesOn === winners.includes(part)) continue
        const cut = claim.parts.map((p) => p.map((n) => n.nodeId).join()).join(' | ')
        const fate = goesOn ? 'goes on' : `has ended (${node.ended ?? 'down'})`
        throw new Violation(
          this.name,
          `cut ${cut} of ${claim.members.length} members since ${Math.round(claim.sinceMs)} ms: ${node.nodeId} ${fate} against the promise of ${strategy}`,
        )
      }
    }
  }

  private claimNow(): Claim | undefined {
    const awake = this.sim.nodes.filter(isAwake)
    const [first] = awake
    if (first === undefined) return undefined
    const { members } = first.state
    const picture = pictureOf(first)
    const isCommon =
      members.every((m) => m.status === 'up' && m.reachability === 'reachable') &&
      awake.every((n) => pictureOf(n) === picture && members.some((m) => m.uid === n.uid))
    // Whoever has gone down by itself has said so: the others have nobody to decide about.
    const saidSo = this.sim.nodes.some(
      ({ ended, uid }) => ended === 'downed' && members.some((m) => m.uid === uid),
    )
    const parts = isCommon && !saidSo ? this.partsOf(awake) : undefined
    if (parts === undefined || (parts.length === 1 && awake.length === members.length)) return undefined
    return { sinceMs: this.sim.nowMs, members, parts, quorum: quorumOf(this.plan.nodes) }
  }

  /** Undefined unless everybody is either well or out of reach. */
  private partsOf(nodes: readonly SimNode[]): readonly Part[] | undefined {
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

function pictureOf(node: SimNode): string {
  return node.state.members.map((m) => `${m.uid}${m.status}${m.reachability}`).join()
}

function holds(part: Part, member: Member | undefined): boolean {
  return part.some(({ uid }) => uid === member?.uid)
}
