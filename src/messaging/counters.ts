/** The monotonic counters of the messaging layer. Their names are public, through `counters()` and metrics. */
export function createCounters() {
  return {
    messagesOut: 0,
    messagesIn: 0,
    requestsOut: 0,
    requestsIn: 0,
    requestsTimedOut: 0,
    requestsFailedIn: 0,
    requestsRepeated: 0,
    requestsExpired: 0,
    answersLate: 0,
    outboxFull: 0,
    deadLetters: 0,
    handlersFailed: 0,
    headersRefused: 0,
    transfersRefused: 0,
    streamsOpened: 0,
    streamsReset: 0,
    lanesRelayed: 0,
    lanesCarried: 0,
  }
}

export type MessagingCounters = ReturnType<typeof createCounters>
