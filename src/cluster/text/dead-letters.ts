/** The log lines for dead letters. They use the application's names instead of skein's internal topics. */
import type { DeadLetter } from '../../messaging/messaging.js'

/** `"orders"`, `topic "orders"` for a publication, or `unit "orders"`. */
export function topicText(topic: string): string {
  const [, kind, name] = /^skein:(topic|unit)\/(.*)$/s.exec(topic) ?? []
  return name === undefined ? JSON.stringify(topic) : `${kind} ${JSON.stringify(name)}`
}

/** What happened to the messages. `peer` is the formatted peer of the letter. */
export function fateText({ reason }: DeadLetter, peer: string, verb: 'was' | 'were'): string {
  if (reason === 'noHandler') return `from ${peer} found no handler`
  return `to ${peer} ${verb} not delivered: ${reason}`
}
