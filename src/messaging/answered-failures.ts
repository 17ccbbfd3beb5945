/** Marks the `handlerFailed` events of requests and streams, whose errors normally reach the caller too. */
const ANSWERED = new WeakSet<object>()

export function markAnswered(event: object): void {
  ANSWERED.add(event)
}

export function isAnswered(event: object): boolean {
  return ANSWERED.has(event)
}
