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
