/** Where the nodes of a load test run: on this machine, or on hosts that have joined the test. */
import type { Capacity } from '../capacity.js'
import type { HostAnswer, HostCommand, NodePlace } from '../host-protocol.js'
import type { Layout, Spot } from '../layout.js'
import type { Scenario } from '../scenarios.js'

/** A process with nodes, wherever it is. */
export interface NodeProcess {
  readonly name: string
  /** Where it runs on this machine. */
  readonly pid?: number
  readonly ended: Promise<void>
  /** Rejects with `LiveFailure` when the process refuses, ends, or takes longer. */
  ask(command: HostCommand, timeoutMs: number): Promise<HostAnswer>
  signal(signal: NodeJS.Signals): void
}

export interface Machines {
  /** One for each host, as it is now. */
  capacities(): readonly Capacity[]
  /** One for each machine: cores that several hosts share count once. */
  distinct(): readonly Capacity[]
  /** Rejects with `ERR_SKEIN_CAPACITY` where a scenario cannot be played here. */
  open(layout: Layout, scenarios: readonly Scenario[]): Promise<Ground>
}

/** The machines for the time of one cluster. */
export interface Ground {
  /** Places that nobody has had before. */
  places(spot: Spot, count: number): readonly NodePlace[]
  start(name: string, spot: Spot): NodeProcess
  /** How far this process's clock is ahead of that machine's. */
  offsetMs(host: number): number
  /** Drops every packet between the nodes of the two sides. */
  cut(): Promise<void>
  /** Drops this share of them. */
  lose(share: number): Promise<void>
  heal(): Promise<void>
  /** Rejects when a machine is lost. */
  readonly failed: Promise<never>
  /** Ends what still runs, and removes what the nodes have written. */
  close(): Promise<void>
}
