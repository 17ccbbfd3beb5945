/** The errors that tell the user why a session has ended. */
import { SkeinError } from '../../errors.js'
import type { SessionLoss } from './outgoing-io.js'

/** `from` is the sender's nodeId as recorded in the outbox. */
export function copiedError(to: string, from?: string): SkeinError {
  const why =
    from === undefined
      ? `${to} has it with a node of another nodeId`
      : `it was begun under another nodeId, ${from}`
  return new SkeinError(
    'ERR_SKEIN_SESSION_ENDED',
    `the session to ${to} has ended: ${why}, so this outbox is a copy of that node's, or this node was renamed. What was on disk is kept there. Open it on the node of that nodeId; here open another name`,
  )
}

export function endedError(to: string, loss: SessionLoss): SkeinError {
  const why = {
    replaced: 'its receiver came back as a new incarnation',
    left: 'its receiver has left',
    quarantined: 'its receiver was removed',
    refused: 'its receiver knows later messages than this outbox, which must be an old copy',
  }
  const reason = loss in why ? why[loss as keyof typeof why] : 'it was closed'
  return new SkeinError(
    'ERR_SKEIN_SESSION_ENDED',
    `the session to ${to} has ended: ${reason}. onUndelivered has told what was not delivered; open another session`,
  )
}
