/** Describes the run behind a report. */
export interface RunFacts {
  /** The command line that reproduces the run. */
  readonly command: string
  /** ISO 8601. */
  readonly startedAt: string
  readonly tookMs: number
  /** A description of the hardware. */
  readonly machine: string
  /** Caveats, one sentence each. */
  readonly notes: readonly string[]
}
