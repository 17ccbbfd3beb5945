/** Tells a service that cannot be reached from one that refuses the handshake. */
import { isSkeinError, SkeinError } from '../../base/errors.js'
import type { MessageTransport } from '../../messaging/message-transport.js'
import { EXIT } from '../exit.js'
import { OperatorError } from '../operate/operator-error.js'
import type { Call } from './call.js'

/** Ends the call at the first failed dial, which a stream would outwait. Returns a function that refines its error. */
export function watchDial(
  transport: MessageTransport,
  { address, signal, abort }: Call,
): (error: unknown) => unknown {
  let state: 'dialling' | 'rejected' | 'linked' = 'dialling'
  const onRejected = () => {
    if (state === 'dialling') state = 'rejected'
  }
  transport.on('linkUp', () => {
    state = 'linked'
  })
  transport.on('badInput', onRejected)
  transport.on('refused', ({ reason }) => reason !== 'busy' && reason !== 'shuttingDown' && onRejected())
  transport.on('gated', ({ reason, lookupFailure, isAccepted }) => {
    if (state === 'linked' || isAccepted === true) return
    if (reason === 'handshake') return onRejected()
    const why = lookupFailure === undefined ? reason : `the DNS lookup failed with ${lookupFailure}`
    abort(
      new SkeinError(
        'ERR_SKEIN_UNREACHABLE',
        `cannot connect to ${address} (${why}); nothing was sent. Check the address, and that the service runs`,
      ),
    )
  })
  return (error) => {
    if (signal.aborted) return signal.reason
    if (state !== 'rejected' || !isSkeinError(error, 'ERR_SKEIN_UNREACHABLE')) return error
    return new OperatorError(error.message, error.code, EXIT.rejected)
  }
}
