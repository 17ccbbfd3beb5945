/** Bounds on the input and the recorded data of a load test. */
export const LOAD_BOUNDS = {
  hostsMax: 128,
  /** Total of `--traffic` flows, program flows and `context.measure` names. */
  flowsMax: 64,
  /** Distinct `context.count` names. */
  countsMax: 256,
  /** Distinct message types in a measurement. Further types count as `_OTHER`. */
  typesMax: 256,
  callsPerSecondMax: 200_000,
  /** Open calls per process. Further calls fail with `tooManyOpen`. */
  openCallsMax: 200_000,
  callBytesMax: 16 * 2 ** 20,
  /** Distinct failure reasons per flow and process. Further reasons count as `other`. */
  reasonsMax: 32,
  limitsMax: 1000,
  /** One week for each of a scenario, `--timeout` and `--rest`. A timer above 24 days would overflow. */
  secondsMax: 604_800,
  /** The factor of `--dilate`. */
  dilationMax: 1000,
  /** Processes in the `hogs` scenario. */
  hogsMax: 1024,
  /** Size of a JSON settings file or a limits file. */
  fileBytesMax: 2 ** 20,
} as const

/** From this size on, nodes use TCP as separate machines would, instead of Unix sockets. */
export const LARGE_TEST_NODES = 500
