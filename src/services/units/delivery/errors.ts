/**
 * Builds the errors for undelivered or unanswered messages to units. `outcomeOf` also tells `unit-proxy.ts`
 * whether a failed attempt may be repeated.
 */

import { isSkeinError, SkeinError, type SkeinErrorCode } from '../../../base/errors.js'
import type { DeliveryStep } from '../../../cluster/events/handler-failure.js'
import { UNIT_TOPIC } from '../../../messaging/dispatch/topics.js'
import { CutOffError, causeIn, UnsentError } from '../../../messaging/failures.js'
import { InvalidMessageError } from '../../../messaging/invalid-message.js'
import { UNDELIVERED } from '../../../messaging/remote-error.js'
import { retryRule } from '../../../messaging/routing/retry-rules.js'
import { STARTING } from '../lifecycle/errors.js'
import { type Addressee, textOfAddressee } from '../unit-names.js'
import { DELIVERY_LIMITS } from './limits.js'
import type { Obstacle } from './message-buffer.js'

/** What a node knows of trouble that is not particular to one unit. */
export interface Hindrance {
  /** Why all units wait for a quorum, if they do. */
  readonly wait?: string | undefined
  /** Why the cluster runs no units at all, if it refuses them (D4). */
  readonly refusal?: string | undefined
  /** The rest of the wait of a first start (F6). It does not count towards the timeout of a call. */
  readonly extraMs?: number | undefined
  /** Trouble that delays only some units, or hides their owners from this node. It may not be the cause. */
  readonly note?: string | undefined
}

/** Why a message waited. `owner` is the nodeId in the directory, and `lastError` is that of the last attempt. */
export interface WaitCause extends Hindrance {
  readonly obstacle: Obstacle
  readonly owner: string
  readonly lastError: unknown
  /** Where and why the unit keeps failing, if it does. */
  readonly failure?: string | undefined
}

/** A recorded failure may be truncated, so only this much of a note is looked for in it. */
const NOTE_HEAD_LENGTH = 60

export function expired(to: Addressee, waitCause: WaitCause, maybeHandled: boolean): SkeinError {
  const { obstacle, owner, failure, lastError, note } = waitCause
  // The connection may have been to an earlier owner, and must not hide why the unit fails now.
  const why = failure !== undefined && lastError instanceof UnsentError ? '' : refusalOf(lastError)
  // A persisted unit that waits for newer state fails to start with the text of that wait.
  const isCause = note !== undefined && failure?.includes(note.slice(0, NOTE_HEAD_LENGTH)) === true
  const wait = isCause ? note : waitCause.wait
  const also = note === undefined || isCause ? '' : `. Also, ${note}`
  if (failure !== undefined && wait === undefined) {
    const cause = why === '' ? failure : `it fails on ${owner}: ${why}`
    const text = `${textOfAddressee(to)} did not run before the deadline: ${cause}. The unit is restarted with backoff${also}. The message ${maybeHandled ? 'may have been' : 'was not'} handled`
    return new SkeinError('ERR_SKEIN_REMOTE_ERROR', text, { retryable: true })
  }
  const [code, rest]: [SkeinErrorCode, string] = maybeHandled
    ? ['ERR_SKEIN_TIMEOUT', 'An earlier attempt may have been handled; try again later']
    : ['ERR_SKEIN_UNREACHABLE', 'It was not handled; try again later, or allow more time']
  return new SkeinError(
    code,
    `${textOfAddressee(to)} was unavailable until the deadline: ${wait ?? OBSTACLE_TEXTS[obstacle](owner, why)}${also}. ${rest}`,
    { retryable: true },
  )
}

const NO_OWNER_ADVICE = 'check the hosting nodes for unitFailed events'

const OBSTACLE_TEXTS: Readonly<Record<Obstacle, (owner: string, why: string) => string>> = {
  start: () => `no node has started it yet; ${NO_OWNER_ADVICE}`,
  starting: (owner) => `on its owner ${owner} ${STARTING}`,
  unreachable: (owner) => `its owner ${owner} is unreachable, and keeps the unit until it is downed`,
  stalled: (owner) =>
    `its owner ${owner} is stalled: the process is alive, but its event loop is blocked or the process is frozen`,
  successor: (owner) => `its owner ${owner} is gone, and no node has taken over yet; ${NO_OWNER_ADVICE}`,
  moving: (owner) => `it has moved to ${owner}, and its former owner has not answered earlier messages`,
  backlog: (owner) => `its owner ${owner} has yet to answer too many earlier messages from this node`,
  refused: (owner, why) =>
    `its owner ${owner} is declining its messages: ${why || 'the unit is starting or stopping; check that node for unitFailed events'}`,
}

const TOPIC = JSON.stringify(UNIT_TOPIC)

/** The reason why an attempt was declined, or an empty string. */
function refusalOf(error: unknown): string {
  if (error instanceof UnsentError)
    return `this node cannot connect to it; ${causeIn(error) ?? 'check the network between the two'}`
  if (!isSkeinError(error) || error.code !== 'ERR_SKEIN_NO_HANDLER') return ''
  const suffix = error.message.slice(error.message.indexOf(TOPIC) + TOPIC.length)
  return /^: (.*); the request was not handled$/s.exec(suffix)?.[1] ?? ''
}

/** Rewrites a messaging error to name the unit instead of the topic that all units share. */
export function withUnitName(to: Addressee, error: unknown): unknown {
  if (!isSkeinError(error)) return error
  if (error instanceof InvalidMessageError)
    return new InvalidMessageError(
      `${aMessage(to)} is invalid`,
      error.issues,
      'It was not handled; correct the value',
    )
  const { code, message, cause, retryable } = error
  return new SkeinError(code, replaceTopic(to, message), { cause, retryable })
}

function replaceTopic(to: Addressee, message: string): string {
  const at = message.indexOf(TOPIC)
  if (at < 0) return message
  const before = message.slice(0, at).replace(/request $/, '')
  const rest = message.slice(at + TOPIC.length).replace(`the payload for ${TOPIC}`, 'its answer')
  return `${before}${aMessage(to)}${rest}`
}

/** The error of an attempt that was abandoned at a former owner. */
export function ownerChanged(): SkeinError {
  return new SkeinError('ERR_SKEIN_UNREACHABLE', 'its owner was replaced before it responded', {
    retryable: true,
  })
}

/** The errors of a failed save. They also identify one that a handler rethrows, or that an older owner reports. */
const SAVE_CODES: readonly unknown[] = ['ERR_SKEIN_STORAGE', 'ERR_SKEIN_FENCED', 'ERR_SKEIN_INVALID_STATE']

/** The step at which the owner has failed, if the remote error is not the handler's own. */
export function failedStepOf(error: unknown): DeliveryStep | undefined {
  if (!isSkeinError(error) || error.code !== 'ERR_SKEIN_REMOTE_ERROR') return undefined
  const cause = (error.cause ?? {}) as { [UNDELIVERED]?: DeliveryStep; code?: unknown }
  return cause[UNDELIVERED] ?? (SAVE_CODES.includes(cause.code) ? 'save' : undefined)
}

/** The error for a message whose connection failed in flight. It keeps the code of `error`. */
export function interrupted(to: Addressee, error: unknown): unknown {
  if (!isSkeinError(error) || failedStepOf(error) !== undefined) return withUnitName(to, error)
  // The messaging layer's own advice is for a plain request.
  const failure = replaceTopic(to, error.message).replace(
    /\. (It may have been handled|Send to the node again).*/s,
    '',
  )
  const cause = causeIn(error)
  const what = failure.includes(aMessage(to)) ? failure : `${aMessage(to)} failed: ${failure}`
  return new SkeinError(
    error.code,
    `${what}${cause === undefined ? '' : `; ${cause}`}. It may have been handled, so it is not sent again. If handling it twice is harmless, set idempotent: true to allow retries`,
    { cause: error, retryable: error.retryable },
  )
}

export function bufferFull(to: Addressee, of: 'unit' | 'all'): SkeinError {
  const { unitMessagesMax, unitBytesMax, heldMessagesMax, heldBytesMax } = DELIVERY_LIMITS
  const bounds = (messages: number, bytes: number) =>
    `may have ${messages} messages or ${bytes} bytes pending`
  const why =
    of === 'unit'
      ? `${textOfAddressee(to)} ${bounds(unitMessagesMax, unitBytesMax)}`
      : to.entity === undefined
        ? `all units together ${bounds(heldMessagesMax, heldBytesMax)}`
        : 'the buffer for entities is nearly full, and this entity has used its share'
  return new SkeinError(
    'ERR_SKEIN_OUTBOX_FULL',
    `${aMessage(to)} was rejected: ${why}. Retry when some are answered`,
    { retryable: true },
  )
}

export function aborted(to: Addressee, maybeHandled: boolean): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_ABORTED',
    `${aMessage(to)} was aborted by its signal; ${fate(maybeHandled)}`,
  )
}

export function closed(to: Addressee, maybeHandled: boolean): SkeinError {
  return new SkeinError('ERR_SKEIN_CLOSED', `${aMessage(to)}: this node is closed; ${fate(maybeHandled)}`)
}

function aMessage(to: Addressee): string {
  return `a message to ${textOfAddressee(to)}`
}

function fate(maybeHandled: boolean): string {
  return maybeHandled ? 'it may have been handled' : 'it was not sent'
}

/** Whether the handler may have run in an attempt that was answered with this error. */
export function isMaybeHandled(error: unknown): boolean {
  const reported = isSkeinError(error) ? failedStepOf(error) !== 'start' && error.maybeHandled : undefined
  return reported ?? retryRule(error)?.maybeHandled ?? true
}

/**
 * Classifies a failed attempt: not handled (`refused`), possibly handled (`interrupted`), or final (`answered`).
 */
export function outcomeOf(error: unknown): 'refused' | 'interrupted' | 'answered' {
  // An owner that other members can reach keeps the unit, so waiting would not help.
  if (!isSkeinError(error) || error instanceof CutOffError) return 'answered'
  if (error instanceof UnsentError) return 'refused'
  if (failedStepOf(error) === 'ownership') return 'interrupted'
  switch (error.code) {
    case 'ERR_SKEIN_NOT_MEMBER':
    case 'ERR_SKEIN_NO_HANDLER':
      return 'refused'
    case 'ERR_SKEIN_UNREACHABLE':
    case 'ERR_SKEIN_QUARANTINED':
      return 'interrupted'
    default:
      return 'answered'
  }
}
