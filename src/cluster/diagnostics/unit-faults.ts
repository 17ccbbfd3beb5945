/** The faults of units that are running, and of sessions. */

/** The entities, units or handlers of one name and message type that have the same fault on one node. */
export interface UnitFault {
  /**
   * - `load`: the last start of these entities failed, for example because the schema rejects their state.
   * - `run`: these units have thrown repeatedly while starting or running, and restart with backoff.
   * - `handler`: the handlers of these entities have thrown for over 5% of their recent messages.
   * - `hang`: these handlers have run for 5 s or more. Later messages to them wait.
   * - `alarm`: the alarms of these entities have failed at every attempt for 5 s or more.
   * - `crash`: the alarms or resent messages of these entities have repeatedly ended their process, and now wait.
   * - `parked`: these entities keep retrying stored messages whose handler has thrown.
   * - `pending`: an attempt has failed for messages that these entities stored 45 s or more before.
   * - `save`: the last save of these units or entities failed, or a periodic save has run for 5 s or more.
   * - `session`: these messages have blocked their sessions for 5 s or more. `name` is their topic.
   */
  readonly reason:
    | 'load'
    | 'run'
    | 'handler'
    | 'hang'
    | 'alarm'
    | 'crash'
    | 'parked'
    | 'pending'
    | 'save'
    | 'session'
  /** The name of the sharded type, singleton or job. */
  readonly name: string
  readonly nodeId: string
  /** For `hang`, `parked` and `pending`: the topic of the `message()` type, or `(bytes)`, `(start)`, `(stop)` or `(alarm)`. */
  readonly messageType?: string | undefined
  /** How many have this fault. A node counts up to 10,000 failures for each reason. */
  readonly count: number
  /** For `parked` and `pending`: the number of such messages. */
  readonly messages?: number | undefined
  /** The ids of the first five entities or messages. Empty for a singleton, a job or whole shards. */
  readonly ids: readonly string[]
  /** For how long the first has had the fault. */
  readonly forMs: number
  /** The fault in words. */
  readonly why: string
}
