/** How much a load test takes from its user, and keeps of what it sees. */
export const LOAD_BOUNDS = {
  hostsMax: 128,
  /** Described ones, those of a program, and the names that it measures under, together. */
  flowsMax: 64,
  /** Names that a program counts under. */
  countsMax: 256,
  callsPerSecondMax: 200_000,
  /** Of one process. Further ones fail with `tooManyOpen`. */
  openCallsMax: 200_000,
  callBytesMax: 16 * 2 ** 20,
  /** Kinds of failure of one flow that a process tells apart; further ones are `other`. */
  reasonsMax: 32,
  limitsMax: 1000,
  /** Of a scenario, of its timeout and of its rest, each: a week. A timer for more than 24 days would fire at once. */
  secondsMax: 604_800,
  /** Each is a process. */
  hogsMax: 1024,
  /** Of settings as JSON, and of limits. */
  fileBytesMax: 2 ** 20,
} as const
