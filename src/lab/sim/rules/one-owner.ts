/**
 * For strategies without a quorum: each unit has at most one owner, and fencing tokens rise, unless an
 * exemption applies. Under leases, `authority/exclusion.ts` checks this instead. `exemptions.ts` lists the
 * exemptions. A run is one owner's tenure of a unit.
 */

import type { ServiceRule, SimProcesses } from '../services/processes.js'
import type { UnitRun } from '../services/unit-run.js'
import type { SimNode } from '../sim-node.js'
import type { OneCluster } from './one-cluster.js'
import { Violation } from './rule.js'

interface Owner {
  readonly run: UnitRun
  /** The members when the run started. */
  readonly members: ReadonlySet<string>
}

export class OneOwner implements ServiceRule {
  readonly name = 'oneOwner'
  /** All past and present owners of each unit. */
  private readonly owners = new Map<string, readonly Owner[]>()

  constructor(
    private readonly processes: SimProcesses,
    private readonly oneCluster: OneCluster,
  ) {}

  tick(): void {
    for (const run of this.processes.running) this.expectAlone(run)
  }

  /** A later owner must have a higher fencing token, if its cluster can know of the earlier one. */
  started(run: UnitRun): void {
    this.expectAlone(run)
    const { unit, node, fence } = run
    const members = new Set(node.state.members.map(({ uid }) => uid))
    const owners = this.owners.get(unit) ?? []
    for (const owner of owners) {
      const before = owner.run
      if (fence > before.fence || !this.canKnowOfOwner(node, owner)) continue
      if (node !== before.node && this.oneCluster.mayBoth(node, before.node)) continue
      throw new Violation(
        'fencesRise',
        `${unit} goes to ${run.owner} with fence ${fence}, after ${before.owner} had it with ${before.fence}\n${this.processes.sim.describe()}`,
      )
    }
    this.owners.set(unit, [...owners, { run, members }])
  }

  /** True if the clusters share a member, or this one has the disk of that owner or of most of its peers. */
  private canKnowOfOwner(node: SimNode, { run, members }: Owner): boolean {
    if (node.state.members.some(({ uid }) => members.has(uid))) return true
    const { byUid } = this.processes
    const disks = new Set([...members].map((uid) => byUid.get(uid)?.disk))
    const witnesses = node.state.members
      .filter(({ status }) => status === 'up')
      .flatMap(({ uid }) => byUid.get(uid) ?? [])
      .filter(({ disk }) => disks.has(disk))
    const areEnough = (processes: typeof witnesses) =>
      processes.some(({ disk }) => disk === run.process.disk) || processes.length * 2 > members.size
    if (!areEnough(witnesses)) return false
    // Nodes that have just started may still be merging from a second cluster.
    const longRunning = witnesses.filter(({ member }) => !this.oneCluster.hasJustStarted(member.node))
    return (
      areEnough(longRunning) || !this.oneCluster.reliesOn(this.oneCluster.exemptionOfPair(node, run.node))
    )
  }

  saved(run: UnitRun): void {
    this.expectAlone(run)
  }

  private expectAlone(run: UnitRun): void {
    if (!run.isActive) return
    for (const other of this.processes.running) {
      if (other === run || other.unit !== run.unit || !other.isActive) continue
      if (run.node !== other.node && this.oneCluster.mayBoth(run.node, other.node)) continue
      throw new Violation(
        this.name,
        `${run.unit} runs on ${run.owner} and on ${other.owner}\n${this.processes.sim.describe()}`,
      )
    }
  }
}
