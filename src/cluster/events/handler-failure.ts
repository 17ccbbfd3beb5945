/** Attributes errors to the user's topic when several handlers share one internal topic. */
import type { MessagingEvent } from '../../messaging/endpoint.js'
import { textOf } from '../../messaging/failures.js'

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

export function withOwnTopic(event: MessagingEvent): MessagingEvent {
  if (event.type !== 'handlerFailed' || !(event.error instanceof HandlerFailure)) return event
  const { topic, thrown } = event.error
  return { ...event, topic, error: thrown }
}
