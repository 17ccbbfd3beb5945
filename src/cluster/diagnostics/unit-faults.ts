/** The faults of application code in units that are running. */

/** The entities or handlers of one name and message type that have the same fault on one node. */
export interface UnitFault {
  /**
   * - `load`: the last start of these entities failed, for example because the schema rejects their state.
   * - `hang`: these handlers have run for 5 s or more. Later messages to them wait.
   */
  readonly reason: 'load' | 'hang'
  /** The name of the sharded type, singleton or job. */
  readonly name: string
  readonly nodeId: string
  /** For `hang`: the topic of the `message()` type, or `(bytes)`, `(start)` or `(alarm)`. */
  readonly messageType?: string | undefined
  /** How many have this fault. A node counts up to 10,000 entities that cannot load. */
  readonly count: number
  /** The ids of the first five entities. Empty for a singleton or job. */
  readonly ids: readonly string[]
  /** For how long the first has had the fault. */
  readonly forMs: number
  /** The fault in words. */
  readonly why: string
}
