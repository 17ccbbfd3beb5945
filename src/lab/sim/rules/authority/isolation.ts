/**
 * G4 (`faultsStayLocal`): while one host at a time fails, and a majority of the members is healthy, their
 * work is not aborted and pauses only briefly. G3 (`failoverIsNotPostponed`): joins, leaves and short stalls
 * do not postpone the failover of the rest. Both count the members, not the voters in the authority record,
 * so a needlessly lost quorum is a violation. See docs/internals/rules.md.
 */

import type { Uid } from '../../../../base/address.js'
import {
  type AuthorityRecord,
  holdersOf,
  leaseLimitMs,
} from '../../../../services/authority/protocol/record.js'
import { countedOf, hasDisk } from '../../plan/plan.js'
import type { SimProcess } from '../../services/process.js'
import type { ServiceRule, SimProcesses } from '../../services/processes.js'
import type { SimNode } from '../../sim-node.js'
import { Violation } from '../rule.js'
import { DETECTED_WITHIN_MS } from '../verdicts.js'
import { isQuorumOfHeldRecords } from './progress.js'

/** The detection of a silent member takes up to 5 s. The rest is for one election and a handover. */
const PAUSE_MAX_MS = 8000

interface Idle {
  readonly sinceMs: number
  readonly lastOwner: SimNode | undefined
  /** A failed member ran the unit, or may have been given it. */
  isOfFailedMember: boolean
}

export class FaultsStayLocal implements ServiceRule {
  readonly name = 'faultsStayLocal'
  /** Thrown only at the end of the run, so that it cannot hide a later safety violation. */
  violation: Violation | undefined
  private readonly failures: MemberFailures
  private readonly merges: HistoryMerges
  private readonly idle = new Map<string, Idle>()
  private leaseMs = 0
  private limitMs = 0
  private history: string | undefined
  /** There is no history yet, or the majority was lost and no healthy member has had a lease since. */
  private isInterrupted = true
  /** When the majority must have recovered from an interruption. 0 if there has been none. */
  private recoveredByMs = 0
  /** G4 applies from this time: after that recovery, and once at most one host has failed recently. */
  private isolationAppliesFromMs = 0

  constructor(
    private readonly processes: SimProcesses,
    /** Whether the unit rightly waits for a snapshot that no member of the node's cluster holds. */
    private readonly lacksSnapshot: (unit: string, node: SimNode) => boolean,
    /** When the node last ran the unit beside an owner in another history, under an exemption. */
    private readonly lastSharedMs: (unit: string, node: SimNode) => number | undefined,
  ) {
    this.failures = new MemberFailures(processes)
    this.merges = new HistoryMerges(processes)
  }

  /** G3: detection, downing and one lease. With fast failover, no downing. */
  private get failoverMs(): number {
    const { stableAfterMs, failoverAfterMs } = this.processes.plan.settings
    return DETECTED_WITHIN_MS + (failoverAfterMs > 0 ? 0 : stableAfterMs) + this.leaseMs
  }

  /** For this long, a failure counts as recent: the member is then downed, and its lease is over. */
  private get recoveryMs(): number {
    return PAUSE_MAX_MS + Math.max(this.processes.plan.settings.stableAfterMs, this.leaseMs)
  }

  /** The nodeIds of the hosts that have failed within `recoveryMs`. */
  private get failed(): readonly string[] {
    return this.failures.failedSince(this.processes.sim.nowMs - this.recoveryMs)
  }

  committed(_: SimProcess, record: AuthorityRecord): void {
    this.leaseMs = record.leaseMs
    this.limitMs = leaseLimitMs(record)
    this.merges.committed(record)
  }

  truthChanged(): void {
    const { sim, byUid } = this.processes
    const { failures } = this
    for (const node of failures.healthy.keys())
      if (node.ended === 'downed' || node.ended === 'quarantined')
        this.reportLossIfHealthy(node, `is ${node.ended}`)
    failures.refresh()
    const members = [...failures.healthy.keys()].flatMap(({ uid }) => byUid.get(uid) ?? [])
    const authorities = members.map(({ authority }) => authority)
    const history = authorities[0]?.history
    // After the loss of a majority, returning disks may bring back a history that has no quorum (A8).
    if (this.recoveredByMs > 0 && (history !== this.history || this.merges.mayLackQuorum(members)))
      this.isInterrupted = true
    this.history = history
    if (!failures.hasMajority || this.isInterrupted) {
      const hasLease = authorities.some((authority) => authority.hasLease)
      this.isInterrupted = !failures.hasMajority || !hasLease
      // While the cluster forms, no lease has to run out.
      const isForming = this.recoveredByMs === 0 && this.failed.length === 0
      // A7b: a new history waits for as long as the lost voters could keep a lease.
      if (!isForming) this.recoveredByMs = sim.nowMs + Math.max(this.recoveryMs, PAUSE_MAX_MS + this.limitMs)
      this.isolationAppliesFromMs = Math.max(this.recoveredByMs, sim.nowMs)
    }
    if (this.failed.length > 1) this.isolationAppliesFromMs = Math.max(this.isolationAppliesFromMs, sim.nowMs)
  }

  tick(): void {
    this.truthChanged()
    const { failed } = this
    for (const unit of this.processes.units) this.expectRunning(unit, failed)
    for (const [node, sinceMs] of this.failures.healthy)
      if (!failed.includes(node.nodeId)) this.expectLocksAndSaves(node, sinceMs)
  }

  aborted(node: SimNode, what: string): void {
    this.truthChanged()
    const sinceMs = this.processes.sim.nowMs - PAUSE_MAX_MS
    // In a merge, the other owner's directory entry can abort a unit before the winner's record does.
    const isByMerge =
      this.merges.hasSuperseded(node, sinceMs) ||
      (this.lastSharedMs(what, node) ?? Number.NEGATIVE_INFINITY) >= sinceMs
    if (this.failures.healthy.has(node) && !isByMerge) this.reportLossIfHealthy(node, `has lost ${what}`)
  }

  private reportLossIfHealthy(node: SimNode, what: string): void {
    // A lease runs out some time after the trouble that has kept it from being renewed.
    if (
      !this.failed.includes(node.nodeId) &&
      this.processes.sim.nowMs > this.isolationAppliesFromMs + this.leaseMs
    )
      this.report(this.name, `G4: ${node.label} ${what}`)
  }

  private expectLocksAndSaves(node: SimNode, healthySinceMs: number): void {
    const { byUid, running } = this.processes
    for (const { name, isFree, sinceMs } of byUid.get(node.uid)?.locks.waits ?? []) {
      const what = `${node.label} waits for the lock ${name}`
      if (isFree) this.expectBriefPause(what, Math.max(sinceMs, healthySinceMs))
      else this.expectFailover(what, Math.max(sinceMs, healthySinceMs))
    }
    for (const { unit, node: owner, unsavedSinceMs } of running)
      if (owner === node && unsavedSinceMs !== undefined)
        this.expectBriefPause(`${node.label} cannot save ${unit}`, Math.max(unsavedSinceMs, healthySinceMs))
  }

  private expectRunning(unit: string, failed: readonly string[]): void {
    const { sim, running, byUid } = this.processes
    const [member] = this.failures.healthy.keys()
    const run = [...running].find((one) => one.unit === unit && one.isActive)
    const idle = this.idle.get(unit)
    if (run !== undefined || idle === undefined || member === undefined || this.lacksSnapshot(unit, member))
      return void this.idle.set(unit, { sinceMs: sim.nowMs, lastOwner: run?.node, isOfFailedMember: false })
    const hosts = [...byUid.values()].filter(({ services }) => services.units.supervisor(unit) !== undefined)
    const owners = [idle.lastOwner, ...hosts.map((process) => process.member.node)]
    // Until a failure is detected, the coordinator may assign units to that member.
    idle.isOfFailedMember ||=
      owners.some((node) => node !== undefined && failed.includes(node.nodeId)) ||
      Math.abs(idle.sinceMs - this.failures.lastFailureAtMs) < PAUSE_MAX_MS
    if (!idle.isOfFailedMember) this.expectBriefPause(`${unit} has not run`, idle.sinceMs)
    // A stalled owner is not dead, and keeps its units.
    if (!hosts.some(({ member }) => this.failures.isEventLoopBlocked(member.node)))
      this.expectFailover(`${unit} has not run`, idle.sinceMs)
  }

  private expectBriefPause(what: string, sinceMs: number): void {
    const { nowMs } = this.processes.sim
    if (nowMs > Math.max(sinceMs, this.isolationAppliesFromMs) + PAUSE_MAX_MS)
      this.report(this.name, `G4: ${what} since ${Math.round(sinceMs)} ms`)
  }

  private expectFailover(what: string, sinceMs: number): void {
    // A failed member keeps its work until an operator downs it.
    if (this.processes.plan.settings.strategy === 'manual') return
    const { nowMs } = this.processes.sim
    if (nowMs > Math.max(sinceMs, this.recoveredByMs, this.failures.lastFailureAtMs) + this.failoverMs)
      this.report('failoverIsNotPostponed', `G3: ${what} since ${Math.round(sinceMs)} ms`)
  }

  private report(rule: string, what: string): void {
    if (this.isInterrupted) return
    const { sim } = this.processes
    const detail = `${what} (at ${Math.round(sim.nowMs)} ms; failed: ${this.failed.join(', ') || 'none'})`
    this.violation ??= new Violation(rule, `${detail}\n${sim.describe()}`, 'liveness')
  }
}

/**
 * Records which hosts have failed lately, and whether a majority of the members is healthy. `FaultsStayLocal`
 * uses it to check G3 (failover) and G4 (faults stay local) of docs/guarantees.md.
 *
 * A member with a blocked event loop counts as failing, but does not advance `lastFailureAtMs`: it is alive
 * and keeps its units, so it must not postpone the failover of another member.
 */
class MemberFailures {
  /** When a member last crashed, fell silent or got a bad disk. A blocked event loop does not count. */
  lastFailureAtMs = Number.NEGATIVE_INFINITY
  /** The healthy members that are up, each with the time since when. */
  healthy = new Map<SimNode, number>()
  hasMajority = false
  /** When each host was last seen failing, by nodeId. */
  private readonly lastFailingMsByHost = new Map<string, number>()
  private failing = new Set<SimNode>()
  private readonly seenEnded = new Set<SimNode>()

  constructor(private readonly processes: SimProcesses) {}

  /** The nodeIds of the hosts that have failed at or after this time. */
  failedSince(sinceMs: number): readonly string[] {
    return [...this.lastFailingMsByHost].flatMap(([nodeId, atMs]) => (atMs >= sinceMs ? nodeId : []))
  }

  refresh(): void {
    const { sim } = this.processes
    const { running, nowMs } = sim
    const failing = new Set(running.filter((node) => this.isFailing(node, running)))
    for (const node of sim.nodes) {
      if (node.ended === undefined || this.seenEnded.has(node)) continue
      this.seenEnded.add(node)
      if (node.ended !== 'left' && node.ended !== 'yielded') failing.add(node)
    }
    for (const node of failing) {
      this.lastFailingMsByHost.set(node.nodeId, nowMs)
      if (!this.failing.has(node) && !this.isEventLoopBlocked(node)) this.lastFailureAtMs = nowMs
    }
    this.failing = failing
    this.updateMajority(running.filter((node) => !failing.has(node)))
  }

  /** `frozen` also covers a paused process, which the network tells apart from a blocked event loop. */
  isEventLoopBlocked({ frozen, ended, address }: SimNode): boolean {
    return frozen && ended === undefined && !this.processes.sim.network.isPaused(address)
  }

  /** The node that has run longest speaks for the cluster, because a restarted seed may form a second one. */
  private updateMajority(notFailing: readonly SimNode[]): void {
    const { sim, plan, faultOf } = this.processes
    const members = notFailing.find(({ state }) => state.self.status === 'up')?.state.members ?? []
    const counted = members.filter(({ status }) => status === 'up' || status === 'leaving')
    const present = notFailing.filter((node) => counted.some(({ uid }) => uid === node.uid))
    const areConnected = present.every((a) => present.every((b) => faultOf(a, b) === undefined))
    const staying = present.filter(({ state }) => state.self.status === 'up')
    const voters = countedOf(plan.settings, counted)
    const votes = voters.filter(({ uid }) => present.some((node) => node.uid === uid))
    // V4: the last disks take their votes with them.
    const haveDisksLeft =
      plan.settings.dataDir !== 'none' && !voters.some((one) => hasDisk(plan.settings, one))
    this.hasMajority = areConnected && !haveDisksLeft && 2 * votes.length > voters.length
    this.healthy = new Map(staying.map((node) => [node, this.healthy.get(node) ?? sim.nowMs]))
  }

  /**
   * A node fails while it is frozen, has a disk fault, lacks the snapshot store, or has faulty links to at least
   * half of the running nodes. The loss of the arbiter is no failure: it must not even delay the node's own work.
   */
  private isFailing(node: SimNode, running: readonly SimNode[]): boolean {
    const { faultOf, diskFaultOf, accessFaultsOf } = this.processes
    if (accessFaultsOf(node).some((kind) => kind === 'storeRefuses' || kind === 'storeSilent')) return true
    const faultyPeers = running.filter(
      (other) => (faultOf(node, other) ?? faultOf(other, node)) !== undefined,
    )
    return node.frozen || diskFaultOf(node) !== undefined || 2 * faultyPeers.length >= running.length
  }
}

/**
 * Recognises the effects of a merge of two histories (A8 in docs/internals/rules.md), which G4 excepts.
 * `FaultsStayLocal` uses it. Other rules check that the second history had a reason to start.
 */
class HistoryMerges {
  /** The latest committed term of each history. */
  private readonly terms = new Map<string, number>()
  /** The term in which each holder's fencing tokens began. */
  private readonly sinceTerms = new Map<Uid, number>()
  private readonly supersededAtMs = new Map<Uid, number>()

  constructor(private readonly processes: SimProcesses) {}

  committed(record: AuthorityRecord): void {
    this.terms.set(record.history.id, record.term)
    const otherTerms = [...this.terms].flatMap(([id, term]) => (id === record.history.id ? [] : term))
    for (const { uid, since } of holdersOf(record)) {
      const before = this.sinceTerms.get(uid) ?? since
      if (otherTerms.some((term) => before <= term && term < since))
        this.supersededAtMs.set(uid, this.processes.sim.nowMs)
      this.sinceTerms.set(uid, since)
    }
  }

  /** Whether a record has moved this holder above the fencing tokens of another history, at or after this time. */
  hasSuperseded({ uid }: SimNode, sinceMs: number): boolean {
    return (this.supersededAtMs.get(uid) ?? Number.NEGATIVE_INFINITY) >= sinceMs
  }

  /** Whether these members hold several histories, and are no quorum of one of them. Work waits if that one wins. */
  mayLackQuorum(members: readonly SimProcess[]): boolean {
    const histories = new Set(members.flatMap(({ authority }) => authority.history ?? []))
    return histories.size > 1 && !isQuorumOfHeldRecords(this.processes, members)
  }
}
