/** The errors that tell the user why a session has ended. */
import { SkeinError } from '../../base/errors.js'
import type { SessionLoss } from './outgoing-io.js'

/** `from` is the sender's nodeId as recorded in the outbox. */
export function copiedError(to: string, from?: string): SkeinError {
  const why =
    from === undefined
      ? `${to} already has this session with another nodeId`
      : `it was created under another nodeId, ${from}`
  return new SkeinError(
    'ERR_SKEIN_SESSION_ENDED',
    `the session to ${to} has ended: ${why}, so this outbox is a copy of that node's, or this node was renamed. The messages stay on disk. Open the outbox on the original node, and use another name here`,
  )
}

export function endedError(to: string, loss: SessionLoss): SkeinError {
  const why = {
    replaced: 'its receiver came back as a new incarnation',
    left: 'its receiver has left',
    quarantined: 'its receiver was removed',
    refused: 'its receiver has seen later messages than this outbox, which must be an old copy',
  }
  const reason = loss in why ? why[loss as keyof typeof why] : 'it was closed'
  return new SkeinError(
    'ERR_SKEIN_SESSION_ENDED',
    `the session to ${to} has ended: ${reason}. Any dropped messages were passed to onUndelivered. Open a new session`,
  )
}
