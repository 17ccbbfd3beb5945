/** Shows the status of a load test: in place on a terminal, and otherwise as an occasional line. */

import { isLive } from '../../../cli/style.js'
import { durationText } from '../../../cluster/text/duration.js'
import type { Pulse } from '../../load/host-protocol.js'
import { StatusLine } from '../status-line.js'

const LOG_EVERY_MS = 30_000

export class LoadProgress extends StatusLine {
  private readonly startedMs = performance.now()
  private readonly logging: NodeJS.Timeout | undefined
  private scenario = { name: 'starting', remainingMs: () => 0 }
  private figures = ''
  private last: { readonly atMs: number; readonly cpuMs: number; readonly messages: number } | undefined

  /** With `logs`, progress is also printed when standard error is not a terminal. */
  constructor(logs: boolean) {
    super(() => this.status())
    if (logs && !isLive(process.stderr))
      this.logging = setInterval(() => console.error(this.status()), LOG_EVERY_MS)
  }

  doing(name: string, remainingMs: () => number): void {
    this.scenario = { name, remainingMs }
  }

  override close(): void {
    clearInterval(this.logging)
    super.close()
  }

  private status(): string {
    const { name, remainingMs } = this.scenario
    const left = remainingMs() < 1000 ? '' : `, about ${durationText(remainingMs())} left`
    return `[${durationText(performance.now() - this.startedMs)}${left}] ${name}${this.figures}`
  }

  pulse(pulses: readonly Pulse[]): void {
    const sum = (of: (pulse: Pulse) => number): number =>
      pulses.reduce((total, pulse) => total + of(pulse), 0)
    const nodes = sum((pulse) => pulse.nodes)
    const now = {
      atMs: performance.now(),
      cpuMs: sum(({ cpuMs }) => cpuMs),
      messages: sum(({ messages }) => messages),
    }
    const before = this.last ?? now
    this.last = now
    const seconds = Math.max(1, now.atMs - before.atMs) / 1000
    // The totals drop when a process exits.
    const rate = (key: 'cpuMs' | 'messages'): number => Math.max(0, (now[key] - before[key]) / seconds)
    const lagMs = Math.max(...pulses.map(({ loopLagP99Ms }) => loopLagP99Ms))
    this.figures = `: ${[
      `${nodes} nodes`,
      `${Math.floor((100 * sum(({ agreeing }) => agreeing)) / Math.max(1, nodes))} % converged`,
      `${Math.round(rate('messages'))} messages/s`,
      `CPU ${Math.round(rate('cpuMs') / 10)} %`,
      `${Math.round(sum(({ rssKiB }) => rssKiB) / 1024)} MiB`,
      `event loop lag ${Math.round(lagMs)} ms`,
    ].join(', ')}`
  }
}
