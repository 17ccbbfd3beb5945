/** Counts events by type. Dead letters, quarantines and downing decisions are also counted by reason. */
import type { ShellEvent, ShellEventType } from './events.js'

export class EventCounts {
  readonly #types = new Map<ShellEventType, number>()
  readonly #reasons = new Map<string, number>()

  note(event: ShellEvent): void {
    // Hot path: forming a cluster of 1,000 members emits a million events, so no key is built here.
    this.#types.set(event.type, (this.#types.get(event.type) ?? 0) + 1)
    if (event.type === 'deadLetter') this.#add(`deadLetters.${event.reason}`, event.count)
    else if (event.type === 'quarantined') this.#add(`quarantined.${event.node.reason}`, 1)
    else if (event.type === 'downingDecision') this.#add(`downingDecisions.${event.decision}`, 1)
  }

  /** Returns the monotonic counters by name, omitting those that are zero. */
  counters(): Record<string, number> {
    const types = [...this.#types].map(([type, count]) => [`events.${type}`, count] as const)
    return Object.fromEntries([...types, ...this.#reasons])
  }

  #add(name: string, count: number): void {
    this.#reasons.set(name, (this.#reasons.get(name) ?? 0) + count)
  }
}
