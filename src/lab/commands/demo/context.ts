/** The state and timeouts that the demo's steps share. */
import type { DemoFleet } from './fleet.js'
import type { Reporter, Summary } from './report.js'

export interface DemoContext {
  readonly fleet: DemoFleet
  readonly report: Reporter
  /** Filled step by step. */
  readonly summary: Summary
  readonly nodes: number
  readonly clusterName: string
  readonly stableAfterMs: number
  readonly quietMs: number
  /** Returns a free port. */
  takePort(): number
  /** Shows the member table now, for a state too brief for the debounced refresh. */
  showTable(): Promise<void>
}

/** A step fails if it exceeds these timeouts. */
export const WAIT = {
  formMs: 30_000,
  detectMs: 15_000,
  /** On top of `stableAfterMs`. */
  removeMs: 15_000,
  rejoinMs: 20_000,
  healMs: 10_000,
  exitMs: 20_000,
  closeMs: 5_000,
} as const

/** How long the JavaScript thread of one agent is blocked. */
export const BLOCK_MS = 5000
