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
  concurrencyMax: 16_384,
  /** The defaults of `retry`. The delays add up to about 46 s. */
  retry: { attempts: 15, backoffMinMs: 100, backoffMaxMs: 5000 },
  /** A window is what the consumer finishes in this time, within the following bounds. */
  windowMs: 500,
  /** Also a publisher's window before the first report. */
  windowMin: 8,
  ungroupedWindowMin: 1024,
  windowMax: { messages: 8192, bytes: 4 * 1024 * 1024 } as { messages: number; bytes: number },
  /** Interval at which a sender asks about its unfinished messages. */
  pollMs: 1000,
  /** The flows to one peer that its notices can open. */
  flowsMax: 4096,
  /** Above this, a handler queue refuses requests, and its messages slow their whole lane. */
  queueBytesMax: 96 * 1024 * 1024,
  /** Above this, it refuses messages too. */
  queueBytesCeiling: 256 * 1024 * 1024,
} as const
