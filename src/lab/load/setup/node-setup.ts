/** The node configuration that a load test sends to its processes, and its validated summary. */
import type { DowningChoice } from '../../../membership/downing/by-name.js'
import type { Flow } from '../work/flows.js'

export const PROFILES = {
  /** The defaults of `joinCluster`. */
  default: {},
  /** Detects a silent crash within a second. */
  fast: { heartbeat: { intervalMs: 200 } },
} as const

/** The JSON form of a downing strategy. */
export interface NamedDowning extends DowningChoice {
  readonly leaseFile?: string | undefined
  readonly leaseTtlMs?: number | undefined
}

/**
 * Later sources override earlier ones: `profile`, the program's options, `settings`, then `downing` and
 * `dataDir`.
 */
export interface NodeSetup {
  readonly profile: keyof typeof PROFILES
  /** Each machine resolves relative paths against its own working directory. */
  readonly program?: string | undefined
  readonly programOptions?: unknown
  /** A module path, or the contents of a JSON file. */
  readonly settings?: string | Readonly<Record<string, unknown>> | undefined
  readonly downing?: NamedDowning | undefined
  readonly dataDir?: string | undefined
  /** The unparsed `--traffic` values. */
  readonly traffic: readonly string[]
  readonly lateMs: number
}

export interface SetupFacts {
  /** Downing settings and user-supplied options by dotted path, without secrets. See `mergeSettings`. */
  readonly settings: Readonly<Record<string, unknown>>
  /** User-supplied options that the test overrides. */
  readonly replaced: readonly string[]
  readonly beatIntervalMs: number
  readonly stalledAfterMs: number
  readonly flows: readonly Flow[]
  /** The roles of each node by index, including the nodes that `add` starts. */
  readonly roles: readonly (readonly string[])[]
  /** The hosts that nodes can share, and that all their TLS certificates name. */
  readonly certifiedHosts: readonly string[]
  /** A hash of the user's modules, which must match on all machines. */
  readonly digest: string
}

/** True if the test may make calls. */
export function hasWork({ program, traffic }: NodeSetup): boolean {
  return program !== undefined || traffic.length > 0
}

/** True if nodes need all services of `joinCluster`. Otherwise they run only membership, which is cheaper. */
export function needsServices(setup: NodeSetup): boolean {
  return hasWork(setup) || setup.settings !== undefined || setup.dataDir !== undefined
}
