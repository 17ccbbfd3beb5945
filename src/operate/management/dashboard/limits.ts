/** Every bound of the page. */
export const DASHBOARD_LIMITS = {
  /** Events kept for the log; of those that a filter leaves the newest are shown, and more on request. */
  eventsMax: 2000,
  /** Nodes that all of them name together: some 10 MB. */
  eventNodesMax: 100_000,
  eventsShown: 100,
  /** Pause between two questions to the node, at least; and how many times as long as its last answer took. */
  askEveryMs: 2000,
  askPauseFactor: 20,
  askEveryMaxMs: 30_000,
  /** After an event that the explanation depends on. */
  askSoonMs: 300,
  unitsEveryMs: 5000,
  answerTimeoutMs: 10_000,
  reconnectMinMs: 500,
  reconnectMaxMs: 20_000,
  /** Text is written anew so often at most; the ring is drawn with the screen. */
  textEveryMs: 250,
  /** Findings before "show all". */
  findingsShown: 7,
  /** Quarantined incarnations that are told one by one. */
  quarantinesShown: 5,
  /** Up to here members have their names next to them. */
  namesNearMax: 12,
  /** Up to here all members of the ring have their names, and all who watch whom is drawn. */
  namesMax: 64,
  edgesMax: 12,
  /** Above: of those that there is something to say of. */
  calloutsMax: 24,
} as const
