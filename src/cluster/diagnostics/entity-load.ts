/** The entities of one sharded name on one node. */
export interface EntityLoad {
  readonly name: string
  /** The entities in memory. Passivated ones do not count. */
  readonly entities: number
  /** The messages that wait in all their mailboxes, without those that are being handled. */
  readonly queuedMessages: number
  /** The messages that wait in the fullest mailbox. */
  readonly queuedMessagesMax: number
}
