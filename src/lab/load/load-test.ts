/** Measures one scenario at a time on the cluster under test. */
import { readFileSync } from 'node:fs'
import type { Uid } from '../../base/address.js'
import { DEADLINE_GRACE_MS, LoadTimeout } from './deadline.js'
import type { HostMeasurement, HostSpec, LoadCluster, LoadHost } from './load-cluster.js'
import type { Environment } from './machines/environment.js'
import { resultOf } from './measure.js'
import type { Expectation } from './observer.js'
import type { FaultKind, ViewResult } from './result.js'

/** How long the expected view must persist to count as converged. */
const CALM_MS = 1000

export interface ActionOutcome {
  /** The origin of convergence times, on the test clock. A node that converged earlier counts as 0. */
  readonly atMs: number
  /** When the test last disturbed the cluster. Default: when the action ended. */
  readonly actedMs?: number
  /** An explanation to print with the result. */
  readonly remark?: string
  readonly hasFailed?: boolean
  /** Fewer nodes were eligible than the scenario asked for. */
  readonly isPartial?: boolean
}

export interface TestParts {
  readonly cluster: LoadCluster
  readonly beatIntervalMs: number

  readonly environment: Environment
  /** Allocates processes and addresses for added nodes. */
  readonly moreHosts: (count: number) => readonly HostSpec[]
}

export class LoadTest {
  private readonly timeWaitBefore = timeWait()
  /** The name of the current scenario. */
  scenario = 'form'
  /** Whether a later scenario, calls or limits need the nodes that the current scenario kills. */
  needsRecovery = true
  /** How far the current scenario has come, for `timedOut`. */
  private progress: { atMs: number; targeted: readonly LoadHost[]; result?: ViewResult } = {
    atMs: 0,
    targeted: [],
  }

  constructor(readonly parts: TestParts) {}

  get cluster(): LoadCluster {
    return this.parts.cluster
  }

  /** Runs `act`, which applies the change and sets the expected view, then waits for convergence. */
  async measure(act: () => Promise<ActionOutcome>, targeted: readonly LoadHost[] = []): Promise<ViewResult> {
    this.progress = { atMs: this.cluster.time.nowMs(), targeted }
    await this.cluster.begin()
    const outcome = await act()
    this.progress.atMs = outcome.atMs
    this.cluster.ledger.timeline.timedFromMs = outcome.atMs
    const converged = await this.settled(this.cluster.deadline.atMs, outcome.actedMs)
    const hasFailed = converged === undefined || outcome.hasFailed === true
    this.progress.result = await this.collectResult({ ...outcome, hasFailed }, targeted, converged)
    return this.progress.result
  }

  /** Records in the timeline that the test does this to these nodes now. A repeat extends the event. */
  note(kind: FaultKind, nodeIds: readonly string[] = [], atMs = this.cluster.time.nowMs()): void {
    this.cluster.ledger.timeline.note(kind, nodeIds, atMs)
  }

  /** Waits while a fault lasts, and records that time in the timeline. */
  async endure(kind: FaultKind, nodeIds: readonly string[], forMs: number): Promise<void> {
    this.note(kind, nodeIds)
    await this.sleep(forMs)
    this.note(kind)
  }

  /** Builds the failed result of a scenario that timed out, from the measurements already received. */
  timedOut({ message }: LoadTimeout): ViewResult {
    const { atMs, targeted } = this.progress
    const { measurements, unresponsive } = this.cluster.lastCheckpoint()
    const result = this.progress.result ?? this.resultOf({ atMs }, targeted, measurements)
    const silent = `${unresponsive} process(es) did not answer for ${DEADLINE_GRACE_MS / 1000} s`
    return {
      ...result,
      isTimedOut: true,
      line: { ...result.line, ok: false, overloaded: result.line.overloaded || unresponsive > 0 },
      remark: [result.remark, `incomplete: ${message}`, unresponsive > 0 && silent]
        .filter(Boolean)
        .join('; '),
    }
  }

  /** Measures views and costs without injecting anything, until `wait` resolves. */
  async watch(wait: () => Promise<void>): Promise<ViewResult> {
    const { cluster } = this
    const atMs = this.cluster.time.nowMs()
    await cluster.begin()
    await cluster.expect(() => allUp(cluster.uids))
    await wait()
    return this.collectResult({ atMs }, [])
  }

  /**
   * Waits until all nodes have had the expected view for `CALM_MS` since the test last acted. Returns the
   * measurements that show it, or undefined on timeout.
   */
  async settled(
    untilMs: number,
    actedMs = this.cluster.time.nowMs(),
  ): Promise<readonly HostMeasurement[] | undefined> {
    while (await this.cluster.agree(untilMs)) {
      const calmMs = this.cluster.time.nowMs() - Math.max(actedMs, this.cluster.viewChangedMs)
      await this.sleep(Math.max(0, CALM_MS - Math.max(0, calmMs)))
      const collected = await this.cluster.collect()
      if (collected.every(({ collected: { observed } }) => observed.disagreeing === 0)) return collected
    }
    return undefined
  }

  /** Restarts killed or stopped processes at the same addresses, and waits for convergence. */
  async restore(hosts: readonly LoadHost[]): Promise<ViewResult> {
    const { cluster } = this
    cluster.deadline.start(`recovery from ${this.scenario}`)
    for (const host of hosts) cluster.kill(host)
    const restored = await Promise.all(
      hosts.map(({ process, uids, nodes, isStopped, ...spec }) => cluster.addHost(spec)),
    )
    await cluster.begin()
    const atMs = await cluster.startNodes(restored)
    await cluster.expect(() => allUp(cluster.uids))
    const converged = await this.settled(cluster.deadline.atMs)
    if (converged === undefined)
      throw new LoadTimeout(`the cluster did not recover from ${this.scenario} within --timeout`)
    return this.collectResult({ atMs }, restored, converged)
  }

  /** Rejects with `LiveFailure` if the test is aborted. */
  sleep(ms: number): Promise<void> {
    return this.cluster.sleep(ms)
  }

  private async collectResult(
    outcome: ActionOutcome,
    targeted: readonly LoadHost[],
    measured?: readonly HostMeasurement[],
  ): Promise<ViewResult> {
    const collected = measured ?? (await this.cluster.collect())
    await this.cluster.takeNotes()
    const result = this.resultOf(outcome, targeted, collected)
    const { timeline } = this.cluster.ledger
    for (const {
      host,
      collected: {
        observed: { detections },
      },
    } of collected)
      if (detections !== undefined && !targeted.includes(host))
        timeline.note('detected', detections.nodeIds, detections.firstMs, detections.lastMs)
    for (const { subject, afterMs } of result.falseReports)
      timeline.note('suspected', [subject], outcome.atMs + afterMs)
    return outcome.isPartial === true ? { ...result, isPartial: true } : result
  }

  private resultOf(
    outcome: ActionOutcome,
    targeted: readonly LoadHost[],
    collected: readonly HostMeasurement[],
  ): ViewResult {
    const { cluster, beatIntervalMs } = this.parts
    const { atMs, remark = '', hasFailed = false } = outcome
    const { clusterMs, realMs } = cluster.elapsed()
    const unmeasured = cluster.hosts.map((own) => {
      const observed = collected.find(({ host }) => host === own)?.collected.observed
      if (own.isStopped) return 0
      if (observed === undefined) return own.places.length
      return Math.max(0, own.nodes.length - observed.agreedMs.length - observed.disagreeing)
    })
    return resultOf(
      {
        scenario: this.scenario,
        nodes: cluster.members,
        unmeasured: unmeasured.reduce((sum, count) => sum + count, 0),
        atMs,
        remark,
        ok: !hasFailed,
        timeWait: Math.max(0, timeWait() - this.timeWaitBefore),
        beatIntervalMs,
        meanFactor: realMs / clusterMs,
        targeted: new Set(targeted.flatMap(({ places }) => places.map(({ nodeId }) => nodeId))),
        downedMs: cluster.ledger.downedMs(),
      },
      collected.map(({ host, collected }) => ({ ...collected, isVictim: targeted.includes(host) })),
    )
  }
}

/** Expects all members to be up and reachable. */
export function allUp(up: readonly Uid[], excused: readonly Uid[] = []): Expectation {
  return { up, unreachable: [], excused }
}

/** Counts this machine's sockets in TIME_WAIT, or returns 0 if the system does not report them. */
function timeWait(): number {
  try {
    return Number(/^TCP:.* tw (\d+)/m.exec(readFileSync('/proc/net/sockstat', 'utf8'))?.[1] ?? 0)
  } catch {
    return 0
  }
}
