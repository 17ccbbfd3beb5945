/** What a node reads from its host that differs between runs: random numbers, the date and uids. */
import { type Random, randomInteger } from '../../base/time/random.js'
import { nextUid, type UidGenerator, uidGenerator } from '../../transport/incarnation.js'

export interface NodeSources {
  readonly random: Random
  /** The wall clock, in whole Unix milliseconds. */
  readonly dateMs: () => number
  /** Replaces `dateMs` for stored alarms, which follow virtual time even if fencing tokens do not. */
  readonly alarmDateMs?: (() => number) | undefined
  readonly nextUid: UidGenerator
}

export const systemSources: NodeSources = { random: Math.random, dateMs: () => Date.now(), nextUid }

/** Sources for a repeatable run. All nodes of a cluster share them, so that their uids are ordered. */
export function seededSources(random: Random, dateMs: () => number): NodeSources {
  return { random, dateMs, nextUid: uidGenerator(dateMs, (limit) => randomInteger(random, 0, limit - 1)) }
}
