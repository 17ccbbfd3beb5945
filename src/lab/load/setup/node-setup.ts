/** What the user has said of the nodes, as it travels to their processes, and what that comes to. */
import type { DowningChoice } from '../../../core/downing/by-name.js'
import type { Flow } from '../work/flows.js'

export const PROFILES = {
  /** As joinCluster has it. */
  default: {},
  /** Beats five times a second: silent crashes are noticed within a second. */
  fast: { heartbeat: { intervalMs: 200 } },
} as const

/** A strategy as JSON has it. */
export interface NamedDowning extends DowningChoice {
  readonly leaseFile?: string | undefined
  readonly leaseTtlMs?: number | undefined
}

/** Options count in this order, each above those before: `profile`, those of `program`, `settings`, `downing` and `dataDir`. */
export interface NodeSetup {
  readonly profile: keyof typeof PROFILES
  /** Paths are as they were given: each machine finds them from the folder in which the command was started there. */
  readonly program?: string | undefined
  readonly programOptions?: unknown
  /** The path of a module, or what a file of JSON says. */
  readonly settings?: string | Readonly<Record<string, unknown>> | undefined
  readonly downing?: NamedDowning | undefined
  readonly dataDir?: string | undefined
  /** As they were written. */
  readonly traffic: readonly string[]
  readonly lateMs: number
}

export interface SetupFacts {
  /** The strategy and its times, and all options that the user has given, by their dotted paths: of the first node. Without secrets. */
  readonly settings: Readonly<Record<string, unknown>>
  /** Options that were given, and that the test has to set itself. */
  readonly replaced: readonly string[]
  readonly beatIntervalMs: number
  readonly flows: readonly Flow[]
  /** Of the user's modules: all machines must have the same. */
  readonly digest: string
}

/** Somebody calls, or may. */
export function hasWork({ program, traffic }: NodeSetup): boolean {
  return program !== undefined || traffic.length > 0
}

/** Nodes have all that stands on a member, as those of `joinCluster`. Else they are members alone, of which a machine holds more. */
export function hasWholeNodes(setup: NodeSetup): boolean {
  return hasWork(setup) || setup.settings !== undefined || setup.dataDir !== undefined
}
