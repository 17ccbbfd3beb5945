/** Errors for an association that cannot be created. */
import type { Uid } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { DATA_LIMITS } from '../limits.js'

export function tooManyPeers(): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_OUTBOX_FULL',
    `the limit of ${DATA_LIMITS.associationsMax} active peers is reached; nothing was queued. Retry when pending messages and requests have completed`,
    { retryable: true },
  )
}

export function incarnationGone(uid: Uid): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_QUARANTINED',
    `incarnation ${uid} has left or is quarantined; nothing was queued. If the node has rejoined, send to its new incarnation`,
  )
}
