/** The mapping from failures to error codes, and which errors are retryable. */

import { expect, it } from 'vitest'
import {
  endError,
  readFailure,
  remoteFailure,
  timeoutError,
  tooManyRequests,
} from '../../../src/messaging/failures.js'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import { tooManyPeers } from '../../../src/transport/data/data-plane.js'
import { FailureCode } from '../../../src/wire/data-frame.js'

const PEER = { uid: '1', nodeId: 'n', address: { host: '10.0.0.1', port: 1 } }

it.each([
  ['QUARANTINED', false, endError(PEER, 'quarantined', 't')],
  ['CLOSED', false, endError(PEER, 'closed', 't')],
  ['UNREACHABLE', true, endError(PEER, 'left', 't')],
  ['NO_HANDLER', false, remoteFailure(PEER, 't', FailureCode.noHandler, '')],
  ['BUSY', true, remoteFailure(PEER, 't', FailureCode.busy, '')],
  ['REMOTE_ERROR', false, remoteFailure(PEER, 't', FailureCode.tooLarge, '')],
  ['TIMEOUT', true, timeoutError(PEER, 't')],
  ['OUTBOX_FULL', true, tooManyRequests(PEER)],
  ['OUTBOX_FULL', true, tooManyPeers()],
])('ERR_SKEIN_%s is retryable: %s', (code, retryable, error) => {
  expect(error).toMatchObject({ code: `ERR_SKEIN_${code}`, retryable })
})

it.each([[[FailureCode.busy]], [[0, 0]], [[99, 0]], [[FailureCode.busy, 1]]])(
  'a failure of the bytes %j reads as a remote error',
  (bytes) => {
    expect(readFailure(Uint8Array.from(bytes), 0, bytes.length)).toEqual({
      code: FailureCode.remoteError,
      text: '',
    })
  },
)

it('failure text is truncated to its limit', () => {
  expect(readFailure(new Uint8Array(2000).fill(65), 5, 2000).text).toHaveLength(
    MESSAGING_LIMITS.errorTextBytesMax,
  )
})
