/** Attributes errors to the user's topic when several handlers share one internal topic. */

import { isAnswered } from '../../messaging/answered-failures.js'
import { UNIT_TOPIC } from '../../messaging/dispatch/topics.js'
import type { MessagingEvent } from '../../messaging/endpoint.js'
import { textOf } from '../../messaging/failures.js'
import { UNDELIVERED } from '../../messaging/remote-error.js'

/** Wraps a handler's error. `handlerFailed` reports `topic` and `thrown`; the requester gets the message. */
export class HandlerFailure extends Error {
  constructor(
    readonly topic: string,
    readonly thrown: unknown,
  ) {
    super(textOf(thrown))
  }

  /** The code of the wrapped error. */
  get code(): unknown {
    return (this.thrown as { readonly code?: unknown } | undefined | null)?.code
  }
}

/** The owner could not start the recipient, save its state, or keep it. After `start`, no handler has run. */
export type DeliveryStep = 'start' | 'save' | 'ownership'

/** A failure of a unit's owner, which the sender treats as a failed delivery. */
export class DeliveryFailure extends HandlerFailure {
  readonly [UNDELIVERED]: DeliveryStep

  constructor(topic: string, thrown: unknown, step: DeliveryStep) {
    super(topic, thrown)
    this[UNDELIVERED] = step
  }
}

export function withOwnTopic(event: MessagingEvent): MessagingEvent {
  if (event.type !== 'handlerFailed' || !(event.error instanceof HandlerFailure)) return event
  const { topic, thrown } = event.error
  return { ...event, topic, error: thrown }
}

/** Whether a caller may get the error of this `handlerFailed` event. A unit cannot tell a send from a request. */
export function mayHaveCaller(event: { readonly topic: string }): boolean {
  return isAnswered(event) || event.topic.startsWith(`${UNIT_TOPIC}/`)
}
