/**
 * Tracks which clusters exist. A second cluster is legal, but connected clusters that know an address of each
 * other must merge within 30 s (`oneCluster`, "check 3" in messages). Downing must not split one cluster into
 * two that both survive (`oneSideSurvives`), unless an exemption applies (`exemptions.ts`). A cluster is
 * identified by its founder, the node that formed it.
 */
import { type Address, sameAddress, type Uid } from '../../../base/address.js'
import type { SimulatedFleet } from '../fleet.js'
import { connectedGroups } from '../known-addresses.js'
import type { PlanSettings } from '../plan/plan.js'
import type { SimNode, Simulation } from '../simulation.js'
import { isAwake, type Truth } from '../truth.js'
import { type Exemption, Exemptions, type Member } from './exemptions.js'
import { type Rule, type Step, Violation } from './rule.js'

/** Time for two clusters to find each other, and for the members of one to rejoin the other. */
const MERGE_MS = 30_000
const TICK_MS = 1000

export class OneCluster implements Rule {
  readonly name = 'oneCluster'
  readonly exemptions: Exemptions
  /** Time during which a rule relied on an exemption. */
  excusedMs = 0
  twoClustersMs = 0
  /** The exemptions used since the last tick. */
  private readonly used = new Set<Exemption>()
  private readonly founders = new Map<SimNode, SimNode>()
  private readonly removed = new Map<SimNode, Set<Uid>>()
  /** Which cluster has yielded to which, by founder. */
  private readonly yielded = new Map<SimNode, SimNode>()

  /** When two clusters last had no address of each other, by their founders. */
  private readonly noAddressMs = new Map<string, number>()

  constructor(
    private readonly sim: Simulation,
    private readonly truth: Truth,
    private readonly settings: PlanSettings,
    private readonly fleet: () => SimulatedFleet,
  ) {
    this.exemptions = new Exemptions(settings)
  }

  step({ node, inputs, effects, events, before, after }: Step): void {
    for (const effect of effects)
      if (effect.type === 'terminate' && effect.reason === 'yielded')
        this.checkYield(node, effect.next?.seeds ?? [])
    for (const input of inputs) if (input.type === 'down') this.exemptions.downedByOperator.add(input.uid)
    if (before.members.length === 0 && after.members.length > 0) this.recordEntry(node, inputs)
    for (const event of events) {
      if (event.type === 'clusterFounded') this.recordFounding(node)
      // Under `manual`, reusing a member's nodeId counts as an operator's decision to down it.
      const ends = event.type === 'memberDowned' || event.type === 'memberRemoved'
      if (ends && event.reason === 'replaced' && this.settings.strategy === 'manual')
        this.exemptions.downedByOperator.add(event.member.uid)
      if (event.type === 'memberRemoved' && event.cause === 'downed')
        this.checkRemoval(node, event.member.uid)
    }
  }

  tick(): void {
    const clusters = this.clusters()
    const { used } = this
    if (clusters.length > 1) this.twoClustersMs += TICK_MS
    for (const [i, cluster] of clusters.entries()) {
      for (const other of clusters.slice(i + 1)) {
        if (!this.reliesOn(this.exemptionOfClusters(cluster, other))) this.expectOneToEnd(cluster, other)
        this.expectMergeIfConnected(cluster, other)
      }
    }
    for (const exemption of used) this.exemptions.use(exemption, TICK_MS)
    if (used.size > 0) this.excusedMs += TICK_MS
    used.clear()
  }

  /** Returns whether an exemption applies, and counts it for the current tick. */
  reliesOn(exemption: Exemption | undefined): boolean {
    if (exemption !== undefined) this.used.add(exemption)
    return exemption !== undefined
  }

  /** Both sides can survive without mutual removal, if one never learned of the other's members. */
  private expectOneToEnd(...sides: readonly (readonly SimNode[])[]): void {
    const [a, b] = sides.map((side) => side.find((node) => hasAllMembersOn(node, side)))
    if (a === undefined || b === undefined || !this.haveOneFounder(a, b)) return
    throw new Violation(
      'oneSideSurvives',
      `${a.nodeId} and ${b.nodeId} joined one cluster, and now survive in two\n${this.sim.describe()}`,
    )
  }

  private expectMergeIfConnected(cluster: readonly SimNode[], other: readonly SimNode[]): void {
    if (this.lackAddresses(cluster, other)) return
    for (const a of cluster) {
      for (const b of other) {
        if (!this.truth.has(a, b.uid, 'sound', MERGE_MS) || !this.truth.has(b, a.uid, 'sound', MERGE_MS))
          continue
        const names = [cluster, other].map((nodes) => nodes.map(({ nodeId }) => nodeId).join())
        throw new Violation(
          this.name,
          `check 3: the clusters ${names.join(' | ')} have not merged, although ${a.nodeId} and ${b.nodeId} have been connected for ${MERGE_MS} ms\n${this.sim.describe()}`,
          'liveness',
        )
      }
    }
  }

  private exemptionOfClusters(own: readonly SimNode[], other: readonly SimNode[]): Exemption | undefined {
    // Clusters have `MERGE_MS` to merge after they first know an address of each other.
    const noAddressMs = this.noAddressMs.get(this.pairKeyOf(own, other)) ?? Number.NEGATIVE_INFINITY
    const lackedAddresses = this.lackAddresses(own, other) || this.sim.nowMs < noAddressMs + MERGE_MS
    return lackedAddresses ? 'noAddress' : this.exemptionOf(own, other)
  }

  private lackAddresses(cluster: readonly SimNode[], other: readonly SimNode[]): boolean {
    const lacksAddresses = this.fleet().knownAddresses.groupsOf([...cluster, ...other]).length > 1
    if (lacksAddresses) this.noAddressMs.set(this.pairKeyOf(cluster, other), this.sim.nowMs)
    return lacksAddresses
  }

  private pairKeyOf(...clusters: readonly (readonly SimNode[])[]): string {
    return clusters
      .map(([first]) => this.founderOf(first as SimNode).uid)
      .sort()
      .join()
  }

  /** The exemption, if any, that allows these two to be in separate clusters. */
  exemptionOfPair(a: SimNode, b: SimNode): Exemption | undefined {
    return this.exemptions.of(this.memberOf(a), this.memberOf(b))
  }

  /** Groups the running full members. Two are in one cluster if either lists the other. */
  clusters(): readonly (readonly SimNode[])[] {
    const members = this.sim.running.filter(
      (node) => isAwake(node) && (isUp(node) || node.state.self.status === 'exiting'),
    )
    return connectedGroups(members, listsAsMember)
  }

  private exemptionOf(cluster: readonly SimNode[], other: readonly SimNode[]): Exemption | undefined {
    for (const a of cluster) {
      for (const b of other) {
        const exemption = this.exemptionOfPair(a, b)
        if (exemption !== undefined) return exemption
      }
    }
    return undefined
  }

  /** Both are, or were, in the cluster of one founder. */
  haveOneFounder(a: SimNode, b: SimNode): boolean {
    return this.founderOf(a) === this.founderOf(b)
  }

  private memberOf(node: SimNode): Member {
    return { node, founder: this.founderOf(node) }
  }

  founderOf(node: SimNode): SimNode {
    return this.founders.get(node) ?? node
  }

  /** Records the founder of the cluster that the node has entered. */
  private recordEntry(node: SimNode, inputs: Step['inputs']): void {
    const welcome = inputs.find((input) => input.type === 'message' && input.message.type === 'welcome')
    const by = this.sim.nodes.find(({ uid }) => welcome?.type === 'message' && uid === welcome.from)
    this.founders.set(node, by === undefined ? node : this.founderOf(by))
  }

  /** Records whether the new cluster was founded beside an existing one. */
  private recordFounding(node: SimNode): void {
    const earlier = this.sim.nodes.filter(
      (other) => other !== node && other.nodeId === node.nodeId && other.state.self.upNumber > 0,
    )
    this.exemptions.earlierFounders.set(
      node,
      earlier.map((other) => this.founderOf(other)),
    )
    if (this.sim.running.some((other) => other !== node && other.state.members.length > 0))
      this.exemptions.founderExemptions.set(node, 'secondCluster')
  }

  /** Checks that two clusters do not yield to each other. */
  private checkYield(node: SimNode, addresses: readonly Address[]): void {
    const other = this.sim.nodes.findLast(({ address }) => addresses.some((one) => sameAddress(one, address)))
    if (other === undefined) return
    const [own, otherFounder] = [this.founderOf(node), this.founderOf(other)]
    this.yielded.set(own, otherFounder)
    // After mutual removal, each side can only estimate the size of the other.
    const exemption = this.exemptionOfPair(node, other)
    const mayMiscount = exemption === 'unsafeAutoDown' || exemption === 'order'
    if (
      own !== otherFounder &&
      this.yielded.get(otherFounder) === own &&
      !(mayMiscount && this.reliesOn(exemption))
    )
      throw new Violation(
        this.name,
        `the clusters of ${own.nodeId} and of ${otherFounder.nodeId} have yielded to each other\n${this.sim.describe()}`,
      )
  }

  /** Checks that two running nodes have not removed each other. */
  private checkRemoval(node: SimNode, uid: Uid): void {
    const removed = this.removed.get(node) ?? new Set<Uid>()
    this.removed.set(node, removed.add(uid))
    const other = this.sim.running.find((one) => one.uid === uid)
    if (other !== undefined && isUp(other)) this.exemptions.removedWhileUp.add(uid)
    if (other === undefined || this.removed.get(other)?.has(node.uid) !== true) return
    if (this.reliesOn(this.exemptionOfPair(node, other))) return
    throw new Violation(
      'oneSideSurvives',
      `${node.nodeId} and ${other.nodeId} have removed each other, and both survive\n${this.sim.describe()}`,
    )
  }
}

/** A joiner that leaves was never a full member. */
function isUp({ state }: SimNode): boolean {
  const { status, upNumber } = state.self
  return state.members.length > 0 && upNumber > 0 && (status === 'up' || status === 'leaving')
}

/** A paused node does no work, and after resuming stays fenced until its membership is confirmed. */
function isWorking(node: SimNode): boolean {
  return isUp(node) && isAwake(node) && !node.state.fenced
}

function hasAllMembersOn(node: SimNode, side: readonly SimNode[]): boolean {
  const isHere = (uid: Uid) => side.some((one) => one.uid === uid)
  return isWorking(node) && node.state.members.every(({ uid, upNumber }) => upNumber === 0 || isHere(uid))
}

/** A downed member counts as being on the other side. */
function listsAsMember({ state }: SimNode, { uid }: SimNode): boolean {
  return state.members.some((member) => member.uid === uid && member.status !== 'down')
}
