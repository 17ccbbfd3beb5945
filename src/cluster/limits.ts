/** Bounds of the shell, in one place. The machine's own defaults are `MACHINE_DEFAULTS`. All times are in milliseconds. */
export const SHELL_LIMITS = {
  /** Events one iterator holds for a slow reader before it is ended. */
  eventsBufferMax: 10_000,
  /** The largest `bufferMax` a caller may ask for. */
  eventsBufferCeiling: 1_000_000,
  /** How long `leave` waits for the removal, unless told otherwise. */
  leaveTimeoutMs: 30_000,
  /** How long `shutdown` does: longer than the tasks before an exit, and shorter than the 30 s after which Kubernetes kills. */
  shutdownTimeoutMs: 20_000,
  /** How long an exiting node's tasks, and its answers to what it has taken, may take together. */
  exitTasksTimeoutMs: 10_000,
  /** Topics named in the warning that some were not answered. */
  owedTopicsTold: 16,
  /** How long a node whose membership is over stays, so that its last words reach its neighbours. */
  lingerMs: 300,
  /** A newcomer that may found a cluster and waits for others says so more often than this. */
  foundingSilenceMs: 15_000,
  /** A node says that it waits for `minMembers` after so long, and then again and again. */
  formingQuietMs: 1000,
  formingRepeatMs: 10_000,
  /** Turns of the driver without letting time pass; what is left then waits for the next millisecond. */
  turnsMax: 64,
  /** Node's timers overflow above this and fire at once. */
  timerDelayMaxMs: 2 ** 31 - 1,
} as const
