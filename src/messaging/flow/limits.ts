/** The limits of load shedding, handler queues and their back-pressure. */
export const FLOW_LIMITS = {
  /** A queue is checked at this interval, or less often if it has more than `shedEntriesPerMs` per millisecond. */
  shedIntervalMs: 10,
  shedEntriesPerMs: 100,
  /** A service time needs this many samples. It lapses if no sample arrives for about `serviceTimeKeptMs`. */
  serviceSamplesMin: 3,
  serviceTimeKeptMs: 1000,
  /** The weight of the samples halves whenever they add up to this time. */
  serviceHistoryMs: 30_000,
} as const
