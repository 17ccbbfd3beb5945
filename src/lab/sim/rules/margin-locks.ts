/**
 * For strategies without a quorum: each lock has at most one working holder, and its fencing tokens rise, unless
 * an exemption applies. Under leases, `authority/lock-exclusion.ts` checks this instead.
 */
import type { LockHold } from '../services/lock-user.js'
import type { ServiceRule, SimProcesses } from '../services/processes.js'
import type { OneCluster } from './one-cluster.js'
import { Violation } from './rule.js'

export class OneLockHolderUnderMargins implements ServiceRule {
  readonly name = 'oneLockHolder'
  private readonly holds = new Set<LockHold>()
  /** The latest grant of each lock, and the members that were up then. */
  private readonly latest = new Map<string, { readonly hold: LockHold; readonly uids: readonly string[] }>()

  constructor(
    private readonly processes: SimProcesses,
    private readonly oneCluster: OneCluster,
  ) {}

  tick(): void {
    for (const hold of this.holds) {
      if (hold.isOver) this.holds.delete(hold)
      else if (hold.isActive) this.actedUnderLock(hold)
    }
  }

  /** A later holder must have a higher token, if its cluster shares a member with that of the earlier one. */
  locked(hold: LockHold): void {
    this.actedUnderLock(hold)
    this.holds.add(hold)
    const uids = hold.node.state.members.flatMap(({ uid, status }) => (status === 'up' ? uid : []))
    const earlier = this.latest.get(hold.name)
    this.latest.set(hold.name, { hold, uids })
    if (earlier === undefined || hold.fence > earlier.hold.fence) return
    if (earlier.uids.some((uid) => uids.includes(uid)) && !this.areExempt(hold, earlier.hold))
      this.fail(
        'lockFencesRise',
        `the lock ${hold.name} goes to ${hold.node.label} with fencing token ${hold.fence}, after ${earlier.hold.fence} on ${earlier.hold.node.label}`,
      )
  }

  actedUnderLock(hold: LockHold): void {
    for (const other of this.holds)
      if (other !== hold && other.name === hold.name && other.isActive && !this.areExempt(hold, other))
        this.fail(this.name, `${hold.node.label} and ${other.node.label} both hold the lock ${hold.name}`)
  }

  private areExempt(a: LockHold, b: LockHold): boolean {
    return a.node !== b.node && this.oneCluster.mayBoth(a.node, b.node)
  }

  private fail(rule: string, detail: string): never {
    throw new Violation(rule, `${detail}\n${this.processes.sim.describe()}`)
  }
}
