/** Tells the `handlerFailed` events whose error a caller receives from those that nobody else would notice. */
const ANSWERED = new WeakSet<object>()

export function markAnswered(event: object): void {
  ANSWERED.add(event)
}

export function isAnswered(event: object): boolean {
  return ANSWERED.has(event)
}
