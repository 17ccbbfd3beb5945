/** What was thrown by one of many that are asked on one topic. */
import type { MessagingEvent } from '../../messaging/endpoint.js'
import { textOf } from '../../messaging/failures.js'

/** Events tell of it under a topic of its own, and with what was thrown; whoever waits for an answer gets the same text. */
export class HandlerFailure extends Error {
  constructor(
    readonly topic: string,
    readonly thrown: unknown,
  ) {
    super(textOf(thrown))
  }

  /** As of what was thrown. */
  get code(): unknown {
    return (this.thrown as { readonly code?: unknown } | undefined | null)?.code
  }
}

export function withOwnTopic(event: MessagingEvent): MessagingEvent {
  if (event.type !== 'handlerFailed' || !(event.error instanceof HandlerFailure)) return event
  const { topic, thrown } = event.error
  return { ...event, topic, error: thrown }
}
