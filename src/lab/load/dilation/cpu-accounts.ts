/** Divides the CPU time of one thread among the nodes that take turns on it. */
import type { NodeCpu } from '../result.js'

export interface CpuAccount {
  totalMs: number
  /** The second of cluster time in which the node last ran, and its CPU time in that second. */
  second: number
  secondMs: number
  peakMs: number
}

export interface CpuClocks {
  cpuMs(): number
  nowMs(): number
}

const EMPTY: Readonly<CpuAccount> = { totalMs: 0, second: 0, secondMs: 0, peakMs: 0 }

export class CpuAccounts {
  /** The work of the test itself. */
  readonly overhead: CpuAccount = { ...EMPTY }
  current = this.overhead
  private readonly byNode = new Map<string, CpuAccount>()
  private chargedCpuMs: number
  private beganMs: number

  constructor(private readonly clocks: CpuClocks) {
    this.chargedCpuMs = clocks.cpuMs()
    this.beganMs = clocks.nowMs()
  }

  of(nodeId: string): CpuAccount {
    const account = this.byNode.get(nodeId) ?? { ...EMPTY }
    this.byNode.set(nodeId, account)
    return account
  }

  /** Charges the CPU time from now on to `account`. */
  enter(account: CpuAccount): void {
    if (account === this.current) return
    this.charge()
    this.current = account
  }

  begin(): void {
    this.charge()
    this.beganMs = this.clocks.nowMs()
    for (const account of this.byNode.values()) Object.assign(account, EMPTY)
  }

  /** Returns the node that has had the busiest second since `begin`. */
  busiest(): NodeCpu | undefined {
    this.charge()
    // A short measurement must not turn one callback into a high rate.
    const seconds = Math.max(1, (this.clocks.nowMs() - this.beganMs) / 1000)
    return busiestOf(
      [...this.byNode].map(([nodeId, { totalMs, peakMs }]) => ({
        nodeId,
        cpuMsPerSecond: Math.round(totalMs / seconds),
        // The last second is incomplete, so the mean can exceed every sum.
        peakCpuMsPerSecond: Math.round(Math.max(peakMs, totalMs / seconds)),
      })),
    )
  }

  private charge(): void {
    const { current: account, clocks } = this
    const usedMs = clocks.cpuMs() - this.chargedCpuMs
    this.chargedCpuMs += usedMs
    const second = Math.floor((clocks.nowMs() - this.beganMs) / 1000)
    account.totalMs += usedMs
    account.secondMs = usedMs + (second === account.second ? account.secondMs : 0)
    account.second = second
    account.peakMs = Math.max(account.peakMs, account.secondMs)
  }
}

export function busiestOf(nodes: readonly (NodeCpu | undefined)[]): NodeCpu | undefined {
  return nodes.flatMap((node) => node ?? []).sort((a, b) => b.peakCpuMsPerSecond - a.peakCpuMsPerSecond)[0]
}
