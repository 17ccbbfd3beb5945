/** Divides the time of one thread among the nodes that take turns on it, and among their handlers. */
import type { NodeCpu, Stall, SustainedCpu } from '../result.js'
import { Sums } from '../sums.js'
import { heaviestOf } from './saturation.js'

export interface CpuClocks {
  cpuMs(): number
  nowMs(): number
  /** The cluster time for which the event loop has waited for events. */
  idleMs(): number
}

/** One call of a handler, including the callbacks that it registers. */
export class HandlerCall {
  cpuMs = 0
  /** The part of `cpuMs` that a real machine would not need, if the code that polls the clock is a spin. */
  uncertainMs = 0
  clockReads = 0
  /** A sampled read came from the program. */
  mayPoll = false
  isFinished = false

  constructor(readonly type: string) {}
}

/** Reads of the clock are judged in groups of this size. A prime, so that the sampled reads vary within a loop. */
const POLLING_READS = 17
/** Code *polls* the clock while it uses at most this much CPU time per read. Work that logs uses more. */
const POLLING_STEP_MS = 0.5

/** A node that occupies less of the event loop is not the reason why the loop is full. */
const HEAVY_SHARE = 0.1

/** The use of one node since the measurement began. */
class Usage {
  cpuMs = 0
  uncertainMs = 0
  /** The cluster time for which the node has occupied the event loop. */
  busyMs = 0
  /** The second of cluster time in which the node last ran, and its CPU time in that second. */
  second = 0
  secondMs = 0
  peakMs = 0
  readonly byType = Sums.ofTypes()

  add(cpuMs: number, busyMs: number, second: number, type: string | undefined): void {
    this.cpuMs += cpuMs
    this.busyMs += busyMs
    this.secondMs = cpuMs + (second === this.second ? this.secondMs : 0)
    this.second = second
    this.peakMs = Math.max(this.peakMs, this.secondMs)
    if (type !== undefined) this.byType.add(type, cpuMs)
  }
}

export class CpuAccount {
  usage = new Usage()
  /** When the node would finish its work so far, if it had one core in real time. */
  freeAtMs = 0
  /** The task in which the node last ran, and its times in that task. */
  task = -1
  taskCpuMs = 0
  taskBusyMs = 0
  taskUncertainMs = 0

  constructor(readonly nodeId: string) {}
}

export class CpuAccounts {
  /** The work of the test itself. */
  readonly overhead = new CpuAccount('')
  current = this.overhead
  call: HandlerCall | undefined
  private readonly byNode = new Map<string, CpuAccount>()
  private charged = { cpuMs: 0, nowMs: 0, idleMs: 0 }
  /** Describes the code that has run since the last charge. */
  private readonly uncharged = { clockReads: 0, mayPoll: false, pollingMs: 0 }
  /** The current group of reads. A charge ends it early. */
  private readonly group = { reads: 0, fromCpuMs: 0 }
  private beganMs = 0
  private task = 0
  /** The nodes that have stalled the current task, each with the handler that ran at the threshold. */
  private readonly stalled = new Map<CpuAccount, string | undefined>()

  constructor(
    private readonly clocks: CpuClocks,
    private readonly stalledAfterMs: number,
    private readonly onStall: (stall: Stall) => void,
  ) {
    this.begin()
  }

  /** How far the current node would be behind with its work, if it had one core in real time. */
  get behindMs(): number {
    return Math.max(0, this.current.freeAtMs - this.charged.nowMs)
  }

  of(nodeId: string): CpuAccount {
    const account = this.byNode.get(nodeId) ?? new CpuAccount(nodeId)
    this.byNode.set(nodeId, account)
    return account
  }

  /** Charges the time from now on to `account`, and to `call` unless that has finished. */
  enter(account: CpuAccount, call?: HandlerCall): void {
    const running = call?.isFinished === false ? call : undefined
    if (account === this.current && running === this.call) return
    this.charge()
    this.current = account
    this.call = running
  }

  /** Like `enter`, at a point where the event loop could turn. A *task* lasts until the next such point. */
  startTask(account: CpuAccount, call?: HandlerCall): void {
    this.charge()
    this.current = account
    this.call = call?.isFinished === false ? call : undefined
    this.task += 1
    if (this.stalled.size > 0) this.reportStalls()
  }

  /** Counts a read of the clock. A handler's reads add up over its callbacks, because its loop may yield. */
  clockRead(isByProgram: () => boolean): void {
    if (this.current === this.overhead) return
    this.group.reads += 1
    if (this.group.reads === POLLING_READS) this.endGroup(this.clocks.cpuMs())
    const reader = this.call ?? this.uncharged
    reader.clockReads += 1
    if (reader.clockReads % POLLING_READS === 0) reader.mayPoll ||= isByProgram()
  }

  begin(): void {
    this.charge()
    this.beganMs = this.charged.nowMs
    for (const account of this.byNode.values()) account.usage = new Usage()
  }

  /** Returns the node that has had the busiest second since `begin`. */
  busiest(): NodeCpu | undefined {
    const seconds = this.chargedSeconds()
    return busiestOf(
      [...this.byNode].map(([nodeId, { usage }]) => ({
        nodeId,
        cpuMsPerSecond: Math.round(usage.cpuMs / seconds),
        // The last second is incomplete, so the mean can exceed every sum.
        peakCpuMsPerSecond: Math.round(Math.max(usage.peakMs, usage.cpuMs / seconds)),
      })),
    )
  }

  /** Returns the node that has needed the most CPU time since `begin`. */
  sustained(): SustainedCpu | undefined {
    const seconds = this.chargedSeconds()
    const accounts = [...this.byNode.values()].sort((a, b) => b.usage.cpuMs - a.usage.cpuMs)
    const loopShare = accounts
      .map((account) => account.usage.busyMs / 1000 / seconds)
      .reduce((sum, share) => (share < HEAVY_SHARE ? sum : sum + share), 0)
    const perSecond = (ms: number) => Math.round((100 * ms) / seconds) / 100
    return heaviestOf(
      accounts.map(({ nodeId, usage }) => ({
        nodeId,
        cpuMsPerSecond: perSecond(usage.cpuMs),
        uncertainMsPerSecond: perSecond(usage.uncertainMs) || undefined,
        type: usage.byType.descending().find(([, cpuMs]) => cpuMs > usage.cpuMs / 2)?.[0],
        loopShare: Math.round(100 * loopShare) / 100,
      })),
    )
  }

  private chargedSeconds(): number {
    this.charge()
    // A short measurement must not turn one callback into a high rate.
    return Math.max(1, (this.charged.nowMs - this.beganMs) / 1000)
  }

  private charge(): void {
    const { current: account, call, clocks, charged: from } = this
    const to = { cpuMs: clocks.cpuMs(), nowMs: clocks.nowMs(), idleMs: clocks.idleMs() }
    this.charged = to
    this.endGroup(to.cpuMs)
    if (account === this.overhead) return
    const cpuMs = to.cpuMs - from.cpuMs
    const busyMs = to.nowMs - from.nowMs - (to.idleMs - from.idleMs)
    account.usage.add(cpuMs, busyMs, Math.floor((to.nowMs - this.beganMs) / 1000), call?.type)
    const uncertainMs = this.takeUncertainMs(cpuMs, busyMs)
    account.usage.uncertainMs += uncertainMs
    account.freeAtMs = Math.max(account.freeAtMs, from.nowMs) + cpuMs
    if (call !== undefined) {
      call.cpuMs += cpuMs
      call.uncertainMs += uncertainMs
    }
    const isSameTask = account.task === this.task
    account.task = this.task
    account.taskCpuMs = cpuMs + (isSameTask ? account.taskCpuMs : 0)
    account.taskBusyMs = busyMs + (isSameTask ? account.taskBusyMs : 0)
    account.taskUncertainMs = uncertainMs + (isSameTask ? account.taskUncertainMs : 0)
    if (Math.max(account.taskCpuMs, account.taskBusyMs) >= this.stalledAfterMs && !this.stalled.has(account))
      this.stalled.set(account, call?.type)
  }

  private endGroup(atCpuMs: number): void {
    const { group } = this
    const cpuMs = atCpuMs - group.fromCpuMs
    if (cpuMs <= group.reads * POLLING_STEP_MS) this.uncharged.pollingMs += cpuMs
    group.reads = 0
    group.fromCpuMs = atCpuMs
  }

  /** A spin lasts for the same cluster time at any factor and under any load, so it needs only its share of `busyMs`. */
  private takeUncertainMs(cpuMs: number, busyMs: number): number {
    const { uncharged } = this
    const pollingMs = (this.call ?? uncharged).mayPoll ? uncharged.pollingMs : 0
    uncharged.clockReads = 0
    uncharged.mayPoll = false
    uncharged.pollingMs = 0
    return pollingMs > 0 ? (pollingMs / cpuMs) * Math.max(0, cpuMs - busyMs) : 0
  }

  private reportStalls(): void {
    for (const [{ nodeId, taskCpuMs, taskBusyMs, taskUncertainMs }, type] of this.stalled) {
      // Either time can be too long: the CPU time if code spins on the clock, the other if the machine is busy.
      const timesMs = [taskCpuMs, taskBusyMs].filter((ms) => ms >= this.stalledAfterMs)
      const blockedMs = Math.round(Math.min(...timesMs))
      const isUncertain = Math.max(taskCpuMs - taskUncertainMs, taskBusyMs) < this.stalledAfterMs
      this.onStall({ nodeId, type, blockedMs, ...(isUncertain && { isUncertain }) })
    }
    this.stalled.clear()
  }
}

export function busiestOf(nodes: readonly (NodeCpu | undefined)[]): NodeCpu | undefined {
  return nodes.flatMap((node) => node ?? []).sort((a, b) => b.peakCpuMsPerSecond - a.peakCpuMsPerSecond)[0]
}
