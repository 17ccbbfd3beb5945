/** The entities of one sharded name on one node. A singleton or job is listed once it is seen with a stored message. */
export interface EntityLoad {
  readonly name: string
  /** The entities in memory. Passivated ones do not count. */
  readonly entities: number
  /** The messages that wait in all their mailboxes, without those that are being handled. */
  readonly queuedMessages: number
  /** The messages that wait in the fullest mailbox. */
  readonly queuedMessagesMax: number
  /** The messages that their handlers have sent to units, and that have no answer yet. */
  readonly pendingMessages: number
  /** The messages whose handler has thrown, and that they keep retrying. */
  readonly parkedMessages: number
}

/** What the owner of an entity knows of it, without its state. */
export interface EntityActivity {
  readonly name: string
  readonly id: string
  /** The nodeId of its shard's owner. */
  readonly owner: string
  /** It is in memory. */
  readonly isRunning: boolean
  /** The messages that wait in its mailbox. */
  readonly queued: number
  /** The handler or hook that has not finished, named as in a unit fault. */
  readonly handling?: { readonly type: string; readonly forMs: number } | undefined
  /** Its failed messages, starts, alarms and saves on this owner, without the retries of parked messages. */
  readonly failures: number
  readonly lastError?: { readonly message: string; readonly agoMs: number } | undefined
  /** The size of its record. Absent if it has no saved state. */
  readonly stateBytes?: number | undefined
  /** Its stored messages that have no answer yet, and those whose handler has thrown. */
  readonly pending: number
  readonly parked: number
}

/** For diagnosis only: members answer at different moments. */
export interface EntitySurvey {
  readonly entities: readonly EntityActivity[]
  /** What the list may lack, and why. */
  readonly unknown: readonly string[]
}

/** Without a `name`, it covers every sharded name. Without an `id`, it selects `leadersBy` queue and by failures. */
export interface EntityQuery {
  readonly name: string
  readonly id: string
}

const LEADERS_MAX = 10

/** The entities with the highest figure above zero. */
export function leadersBy<K extends string, T extends Readonly<Record<K, number>>>(
  figure: K,
  all: readonly T[],
): T[] {
  return all
    .filter((one) => one[figure] > 0)
    .sort((a, b) => b[figure] - a[figure])
    .slice(0, LEADERS_MAX)
}
