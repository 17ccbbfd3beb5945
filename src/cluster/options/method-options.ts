/** Checks for misspelled options in calls to a node's methods. */
import { spellingOf } from '../../options/spelling.js'
import type { WatchOptions } from '../death-watches.js'
import type { EventsOptions, LeaveOptions, SendToAllOptions, ShutdownOptions } from '../membership.js'

export const METHOD_SPELLING = {
  events: spellingOf<EventsOptions>({ bufferMax: true, signal: true }),
  leave: spellingOf<LeaveOptions>({ timeoutMs: true }),
  shutdown: spellingOf<ShutdownOptions>({ timeoutMs: true }),
  watch: spellingOf<WatchOptions>({ failAfterMs: true }),
  sendToAll: spellingOf<SendToAllOptions>({ role: true, includeSelf: true, headers: true }),
} as const
