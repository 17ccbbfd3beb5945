/** The errors of sending and requesting, and the encoding of failure frames. */

import { formatAddress } from '../base/address.js'
import { isSkeinError, SkeinError } from '../base/errors.js'
import { stackless } from '../base/platform/stackless.js'
import { utf8BytesMax } from '../base/platform/utf8.js'
import type { AssociationEnd, DialFault } from '../transport/data/association.js'
import { FAILURE_BYTES, FailureCode } from '../wire/data-frame.js'
import type { MessageHeaders } from './headers.js'
import {
  decodeIssues,
  encodeIssues,
  InvalidMessageError,
  redactedTexts,
  refusedIssues,
} from './invalid-message.js'
import { MESSAGING_LIMITS } from './limits.js'
import { hasCaller, InboundContext, TIME_LEFT } from './message-context.js'
import { remoteCause, UNDELIVERED, unwrapped } from './remote-error.js'
import type { MessageContext, Sender } from './types.js'

/** Thrown by an internal handler to decline a request. The caller sees `ERR_SKEIN_NO_HANDLER`. */
export class RequestDeclined extends Error {}

/** Declines a request whose caller no longer waits. It is reported as an expired request of `topic`. */
export class RequestExpired extends RequestDeclined {
  constructor(
    readonly topic: string,
    readonly bytes: number,
  ) {
    // Speed: an overloaded node creates many of these, and nobody reads their stack.
    const { stackTraceLimit } = Error
    Reflect.set(Error, 'stackTraceLimit', 0)
    super('the caller no longer waits for the response')
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  }
}

export const TOO_LATE = 'its queue is too long to respond before the deadline'

/** Declines a request that would expire in its queue. The caller sees `ERR_SKEIN_BUSY`. */
export class RequestShed extends RequestExpired {
  override message = TOO_LATE
}

/** Libraries wrap an abort in errors of their own, and a chain of causes can be a cycle. */
const CAUSES_MAX = 4

/** True if a handler has only stopped because its caller canceled, its deadline passed, or its node drains. That is no failure. */
export function isStopOnAbort(error: unknown, context: MessageContext): boolean {
  if (!hasCaller(context)) return false
  const isGivenUp = context.isGivenUp(Number.NEGATIVE_INFINITY) || context[TIME_LEFT]() <= 0
  const { aborted: isDraining, reason } = context.draining
  if (!isGivenUp && !isDraining) return false
  try {
    if (UNDELIVERED in Object(error)) return false
    let cause = unwrapped(error) as Error | undefined
    for (let depth = 0; depth < CAUSES_MAX; depth++, cause = cause?.cause as Error | undefined)
      if ((isGivenUp && isAbort(cause)) || (isDraining && cause === reason)) return true
  } catch {
    // A getter of the thrown value has thrown.
  }
  return false
}

/** A nested call that has timed out after it was sent is a failure of its own. Axios throws a `CanceledError`. */
function isAbort(error: Error | undefined): boolean {
  if (!isSkeinError(error)) return error?.name === 'AbortError' || error?.name === 'CanceledError'
  return (
    error.code === 'ERR_SKEIN_ABORTED' || (error.code === 'ERR_SKEIN_TIMEOUT' && error.maybeHandled === false)
  )
}

export function peerText(peer: Sender): string {
  const address = formatAddress(peer.address)
  return peer.nodeId === '' || peer.nodeId === address ? address : `${peer.nodeId} at ${address}`
}

/** Builds the error for an operation that was pending when its association ended. */
export function endError(peer: Sender, reason: AssociationEnd, what: string): SkeinError {
  const who = peerText(peer)
  switch (reason) {
    case 'quarantined':
      return new SkeinError(
        'ERR_SKEIN_QUARANTINED',
        `${what}: the incarnation ${peer.uid} of ${who} is quarantined permanently. Send to the node again after it has restarted or rejoined`,
      )
    case 'closed':
      return new SkeinError('ERR_SKEIN_CLOSED', `${what}: this node is closed`)
    default:
      return unreachableError(peer, `${what}: ${REASONS[reason]} ${who}`)
  }
}

/** Like `endError`, for a request that was never written to a socket. */
export function unsentAtEnd(peer: Sender, reason: keyof typeof REASONS, what: string): SkeinError {
  return new UnsentError(peer, `${what}: ${REASONS[reason]} ${peerText(peer)}`)
}

const REASONS: Record<Exclude<AssociationEnd, 'quarantined' | 'closed'>, string> = {
  unreachable: 'no connection to',
  left: 'the recipient left the cluster:',
  peerReset: 'a restart or connection reset discarded the state of',
}

export function unreachableError(peer: Sender, what: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_UNREACHABLE',
    `${what} (uid ${peer.uid || 'unknown'}). It may have been handled; try again later or elsewhere`,
    {
      retryable: true,
    },
  )
}

/** An `ERR_SKEIN_UNREACHABLE` for a request that never left this node and is therefore safe to retry. */
export class UnsentError extends SkeinError {
  /** With `isLasting`, the same peer would fail it again, and `why` names the remedy. */
  constructor(peer: Sender, why: string, isLasting = false) {
    const advice = isLasting
      ? '. It was not sent'
      : ` (uid ${peer.uid || 'unknown'}). It was not sent; try again later or elsewhere`
    super('ERR_SKEIN_UNREACHABLE', why + advice, { retryable: !isLasting })
  }
}

/** An unsent request to a peer that other members still reach, so no failover is to be expected. */
export class CutOffError extends UnsentError {
  constructor(peer: Sender, what: string) {
    super(
      peer,
      `${what}: the link between this node and ${peerText(peer)} is down. Other members reach it, but none can relay. Check the network between the two nodes`,
    )
  }
}

const NO_DESCRIPTORS = 'this process has no file descriptors left (see ulimit -n), and cannot connect to'

/** An unsent request to a peer that may be healthy: this process has run out of file descriptors. */
export class NoDescriptorsError extends UnsentError {
  constructor(peer: Sender, what: string) {
    super(peer, `${what}: ${NO_DESCRIPTORS} ${peerText(peer)}`)
  }
}

/** Replaces an error that blames the peer or the network with one that names descriptor exhaustion. */
export function forLackOfDescriptors(error: SkeinError, peer: Sender, what: string): SkeinError {
  if (error instanceof UnsentError) return new NoDescriptorsError(peer, what)
  if (error.code !== 'ERR_SKEIN_UNREACHABLE' && error.code !== 'ERR_SKEIN_TIMEOUT') return error
  const message = `${what}: ${NO_DESCRIPTORS} ${peerText(peer)}. It may have been handled`
  return new SkeinError(error.code, message, { retryable: true })
}

const CAUSE = '. Probable cause: '

/** Adds a certificate fault or a failed DNS lookup to an error that blames the peer or the network. */
export function withCause(error: SkeinError, cause: string | undefined): SkeinError {
  if (cause !== undefined && (error.code === 'ERR_SKEIN_UNREACHABLE' || error.code === 'ERR_SKEIN_TIMEOUT'))
    error.message += CAUSE + cause
  return error
}

/** Explains an error by the failed dial of a standalone transport. A lasting fault makes it not retryable. */
export function forDialFault(
  error: SkeinError,
  peer: Sender,
  what: string,
  fault: DialFault | undefined,
): SkeinError {
  if (fault?.kind !== 'lasting' || error.code !== 'ERR_SKEIN_UNREACHABLE')
    return withCause(error, fault?.text)
  const why = `${what}: cannot connect to ${peerText(peer)}: ${fault.text}`
  if (error instanceof UnsentError) return new UnsentError(peer, why, true)
  return new SkeinError(error.code, `${why}. It may have been handled`)
}

/** The cause that `withCause` has added. */
export function causeIn({ message }: Error): string | undefined {
  return message.split(CAUSE)[1]
}

/** Converts a failure frame to the caller's error. */
export function remoteFailure(
  peer: Sender,
  topic: string,
  code: number,
  text: string,
  details?: MessageHeaders,
): SkeinError {
  const who = peerText(peer)
  if (code === FailureCode.noHandler)
    return new SkeinError(
      'ERR_SKEIN_NO_HANDLER',
      `${who} has no handler for topic ${JSON.stringify(topic)}${text === '' ? '' : `: ${text}`}; the request was not handled`,
    )
  if (code === FailureCode.busy)
    return new SkeinError(
      'ERR_SKEIN_BUSY',
      `${who} is busy and did not handle ${JSON.stringify(topic)}: ${text}. Try again later, or elsewhere`,
      { retryable: true },
    )
  if (code === FailureCode.invalid) {
    const what = `${who} rejected the input of ${JSON.stringify(topic)}`
    return new InvalidMessageError(what, decodeIssues(text), 'It was not handled; correct the value')
  }
  const cause = code === FailureCode.remoteError ? remoteCause(text, details) : undefined
  const message = `${JSON.stringify(topic)} failed on ${who}: ${text}`
  // The stack would show only the code that decoded the frame.
  return stackless(() => new SkeinError('ERR_SKEIN_REMOTE_ERROR', message, { cause }))
}

/** The text with which a leaving member refuses a call. Routers recognise it. */
export const LEAVING = 'it is leaving the cluster'

/** True for the failure codes that guarantee that the handler did not run. */
export function isRefusal(code: number): boolean {
  return code === FailureCode.noHandler || code === FailureCode.busy || code === FailureCode.invalid
}

/** Adds `peer`, `topic` and `maybeHandled` to a `SkeinError`, keeping any values that it already has. */
export function about<E>(error: E, peer: Sender | undefined, topic: string, maybeHandled: boolean): E {
  if (!isSkeinError(error)) return error
  return Object.assign(error, {
    maybeHandled: error.maybeHandled ?? maybeHandled,
    topic: error.topic ?? topic,
    ...(peer !== undefined && error.peer === undefined && { peer }),
  })
}

/** Returns the text of the failure frame for an error that a handler threw. */
export function failureText(error: unknown): string {
  const issues = refusedIssues(error)
  return issues === undefined ? textForPeer(error) : encodeIssues(issues)
}

/** Like `textOf`, without the values that a schema quotes when it refuses a response. */
export function textForPeer(error: unknown): string {
  return redactedTexts.get(unwrapped(error) as object) ?? textOf(error)
}

/** Converts any thrown value to a string, even one whose conversion throws. */
export function textOf(error: unknown): string {
  try {
    // `instanceof Error` would miss errors from another realm, and error-like objects.
    return String((error as Partial<Error> | null | undefined)?.message ?? error)
  } catch {
    return 'a thrown value that cannot be converted to a string'
  }
}

const decoder = new TextDecoder()

/** Encodes the body of a failure frame: a 16-bit code, then the text, truncated to `errorTextBytesMax`. */
export function failureBody(code: FailureCode, why: string): Uint8Array {
  const textBytesMax = Math.min(utf8BytesMax(why), MESSAGING_LIMITS.errorTextBytesMax)
  const bytes = Buffer.allocUnsafe(FAILURE_BYTES + textBytesMax).fill(0, 0, FAILURE_BYTES)
  bytes[0] = code
  return new Uint8Array(bytes.buffer, bytes.byteOffset, FAILURE_BYTES + bytes.write(why, FAILURE_BYTES))
}

/** Decodes the body of a failure frame. An unknown code is read as `remoteError`. */
export function readFailure(
  bytes: Uint8Array,
  from: number,
  to: number,
): { code: FailureCode; text: string } {
  if (to - from < FAILURE_BYTES) return { code: FailureCode.remoteError, text: '' }
  const code = bytes[from]! | (bytes[from + 1]! << 8)
  const text = decoder.decode(
    bytes.subarray(
      from + FAILURE_BYTES,
      Math.min(to, from + FAILURE_BYTES + MESSAGING_LIMITS.errorTextBytesMax),
    ),
  )
  return { code: FailureCode[code] === undefined || code === 0 ? FailureCode.remoteError : code, text }
}

export function abortedError(topic: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_ABORTED',
    `request ${JSON.stringify(topic)} was aborted by its signal; it may have been handled`,
  )
}

export function timeoutError(peer: Sender, topic: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_TIMEOUT',
    `${peerText(peer)} did not respond to ${JSON.stringify(topic)} in time; it may have been handled`,
    { retryable: true },
  )
}

export function tooManyRequests(peer: Sender): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_OUTBOX_FULL',
    `${MESSAGING_LIMITS.requestsInFlightMax} requests to ${peerText(peer)} are pending, which is the limit; this one was not sent. Reduce the concurrency`,
    { retryable: true },
  )
}

/** True if the caller of a queued request has canceled it or timed out. Always false for one-way messages. */
export function isGivenUp(context: MessageContext, nowMs: number): boolean {
  return context instanceof InboundContext && context.isGivenUp(nowMs)
}
