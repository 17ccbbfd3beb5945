/** Starts and stops the demo's agents, and waits for their events. No process outlives the demo. */

import { systemClock } from '../../../base/time/clock.js'
import { Deferred } from '../../../base/time/deferred.js'
import { waitAtMost } from '../../../base/time/delays.js'
import { withTimeout } from '../../../base/time/with-timeout.js'
import type { Line } from '../../../cli/agent-lines.js'
import { DemoAgent, type Stamped } from './demo-agent.js'

/** A check in a demo step failed. */
export class StepFailure extends Error {}

export interface FleetOptions {
  readonly clusterName: string
  readonly stableAfterMs: number
  readonly transport: 'auto' | 'native' | 'net'
}

const STOP_TIMEOUT_MS = 5000
/** Real deployments also list only a few seeds. */
const SEEDS_MAX = 3

export class DemoFleet {
  private readonly agents: DemoAgent[] = []
  /** The pending conditions of `until`. */
  private readonly watchers = new Set<() => void>()
  private readonly lineListeners: ((agent: DemoAgent, line: Stamped<Line>) => void)[] = []
  private seeds: readonly string[] = []
  /** Kills the agents if the demo crashes. Exit handlers must be synchronous. */
  private readonly onExit = () => {
    for (const agent of this.agents) if (agent.alive) killNow(agent)
  }

  constructor(private readonly options: FleetOptions) {
    process.on('exit', this.onExit)
  }

  /** The running agents, in start order. */
  get alive(): readonly DemoAgent[] {
    return this.agents.filter((agent) => agent.alive)
  }

  /** The running agents that are neither paused nor blocked. */
  get responsive(): readonly DemoAgent[] {
    return this.alive.filter((agent) => !agent.isSuspended)
  }

  others(than: DemoAgent): readonly DemoAgent[] {
    return this.alive.filter((agent) => agent !== than)
  }

  /** The newest process under this name. */
  named(name: string): DemoAgent {
    const agent = this.agents.findLast((candidate) => candidate.name === name)
    if (agent === undefined) throw new Error(`there is no agent ${name}`)
    return agent
  }

  /** Subscribes to the output of all agents. */
  onLine(listener: (agent: DemoAgent, line: Stamped<Line>) => void): void {
    this.lineListeners.push(listener)
  }

  /** Makes the first `SEEDS_MAX` ports the seeds of all agents that start later. */
  useSeeds(ports: readonly number[]): void {
    this.seeds = ports.slice(0, SEEDS_MAX).map((port) => `127.0.0.1:${port}`)
  }

  /** Starts a process; it joins by itself. */
  start(name: string, nodeId: string, port: number): DemoAgent {
    const { clusterName, stableAfterMs, transport } = this.options
    const args = ['--cluster', clusterName, '--seeds', this.seeds.join(','), '--transport', transport]
    args.push('--stable-after-ms', String(stableAfterMs))
    const onLine = (agent: DemoAgent, line: Stamped<Line>) => {
      for (const listener of this.lineListeners) listener(agent, line)
      this.wake()
    }
    const agent = new DemoAgent({ name, nodeId, port, args, onLine })
    this.agents.push(agent)
    void agent.exited.then(() => this.wake())
    return agent
  }

  /** Waits until `holds` returns true. It is evaluated after each output line and process exit. */
  async until(what: string, timeoutMs: number, holds: () => boolean): Promise<void> {
    if (holds()) return
    const held = new Deferred<void>()
    const watcher = () => holds() && held.resolve()
    const late = () => new StepFailure(`timed out after ${timeoutMs} ms waiting for: ${what}`)
    this.watchers.add(watcher)
    await withTimeout(held.promise, systemClock, timeoutMs, late).finally(() => this.watchers.delete(watcher))
  }

  /** Ends every process, stopped ones too. */
  async stop(): Promise<void> {
    const running = this.alive
    for (const agent of running) killNow(agent)
    await waitAtMost(Promise.all(running.map((agent) => agent.exited)), systemClock, STOP_TIMEOUT_MS)
    process.off('exit', this.onExit)
  }

  private wake(): void {
    for (const watcher of [...this.watchers]) watcher()
  }
}

/** SIGKILL ends a stopped process too. */
function killNow(agent: DemoAgent): void {
  agent.signal('SIGKILL')
}
