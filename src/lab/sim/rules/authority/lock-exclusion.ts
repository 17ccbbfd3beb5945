/**
 * G1 (docs/guarantees.md) for locks. Within one history, a lock has at most one holder with a valid lease
 * (`oneLockHolder`), and its fencing tokens rise (`lockFencesRise`, except in the case of `mayForgetTokens`).
 * A history is one unbroken sequence of lease decisions.
 */
import { hasOneClock } from '../../plan/plan.js'
import type { LockHold } from '../../services/lock-user.js'
import type { ServiceRule, SimProcesses } from '../../services/processes.js'
import { Violation } from '../rule.js'

export class OneLockHolder implements ServiceRule {
  readonly name = 'oneLockHolder'
  /** The latest holder of each lock in each history. */
  private readonly latest = new Map<string, LockHold>()
  /** Earlier holders whose process still runs. A later lease must not revive them. */
  private readonly replaced = new Set<LockHold>()

  constructor(private readonly processes: SimProcesses) {}

  tick(): void {
    for (const hold of this.replaced) {
      if (hold.isOver) this.replaced.delete(hold)
      else if (!hold.node.frozen && hold.hasLease) this.expectLatest(hold)
    }
  }

  locked(hold: LockHold): void {
    const earlier = this.latest.get(keyOf(hold))
    this.latest.set(keyOf(hold), hold)
    this.actedUnderLock(hold)
    if (earlier === undefined) return
    if (earlier.hasLease) this.expectLatest(earlier)
    this.replaced.add(earlier)
    if (hold.fence <= earlier.fence && !this.mayForgetTokens(earlier))
      this.fail(
        'lockFencesRise',
        `the lock ${hold.name} goes to ${hold.node.label} with fencing token ${hold.fence}, after ${earlier.fence} on ${earlier.node.label}`,
      )
  }

  actedUnderLock(hold: LockHold): void {
    if (!hold.hasLease) this.fail(this.name, `${hold.node.label} uses the lock ${hold.name} without a lease`)
    this.expectLatest(hold)
  }

  /** An arbiter does not store the tokens of locks. Once their holders are gone, only wall clocks order them. */
  private mayForgetTokens({ node }: LockHold): boolean {
    const { plan } = this.processes
    return plan.settings.arbiter && node.ended !== undefined && !hasOneClock(plan)
  }

  private expectLatest(hold: LockHold): void {
    const latest = this.latest.get(keyOf(hold)) as LockHold
    if (latest !== hold)
      this.fail(
        this.name,
        `the lock ${hold.name} has gone to ${latest.node.label}, and ${hold.node.label} still holds it with a valid lease`,
      )
  }

  private fail(rule: string, detail: string): never {
    throw new Violation(rule, `G1: ${detail}\n${this.processes.sim.describe()}`)
  }
}

function keyOf({ name, history }: LockHold): string {
  return `${name} ${history}`
}
