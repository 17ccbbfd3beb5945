/** Marks the `handlerFailed` and `deadLetter` events of failures that the caller normally learns of too. */
const ANSWERED = new WeakSet<object>()

export function markAnswered(event: object): void {
  ANSWERED.add(event)
}

export function isAnswered(event: object): boolean {
  return ANSWERED.has(event)
}
