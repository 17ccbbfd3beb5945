/** Shows the live status of a load test on a terminal. */
import { durationText } from '../../cluster/text/duration.js'
import type { Pulse } from '../../lab/load/host-protocol.js'
import { StatusLine } from '../status-line.js'

export class LoadProgress extends StatusLine {
  private scenario = ''
  private figures = ''
  private last: { readonly atMs: number; readonly cpuMs: number; readonly messages: number } | undefined

  constructor() {
    const startedMs = performance.now()
    super(() => [durationText(performance.now() - startedMs), this.scenario + this.figures].join(' '))
  }

  doing(scenario: string): void {
    this.scenario = scenario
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
