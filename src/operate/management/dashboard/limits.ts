/** The limits and intervals of the dashboard. */
export const DASHBOARD_LIMITS = {
  /** Events retained for the event list, which shows `eventsShown` at a time. */
  eventsMax: 2000,
  /** The total of node references in retained events: about 10 MB. */
  eventNodesMax: 100_000,
  eventsShown: 100,
  /** The minimum polling interval. It grows to `askPauseFactor` times the last response time. */
  askEveryMs: 2000,
  askPauseFactor: 20,
  askEveryMaxMs: 4000,
  /** The polling delay after a relevant event. */
  askSoonMs: 300,
  unitsEveryMs: 5000,
  entitiesEveryMs: 2000,
  /** How often the Calls tab polls, and the period that its figures cover. */
  callsEveryMs: 2000,
  callsWindowMs: 30_000,
  answerTimeoutMs: 10_000,
  /** The page turns grey after this silence. The headline states the age of details that are this old. */
  silentAfterMs: 7000,
  reconnectMinMs: 500,
  reconnectMaxMs: 20_000,
  /** The refresh interval of the text panels. The ring uses animation frames. */
  textEveryMs: 250,
  /** Problems listed before the "and N more" button. */
  findingsShown: 7,
  /** Quarantined incarnations listed individually. */
  quarantinesShown: 5,
  /** Up to this cluster size, labels are placed next to their members. */
  namesNearMax: 12,
  /** The largest clusters in which all labels, and all monitoring edges, are drawn. */
  namesMax: 64,
  edgesMax: 12,
  /** The label limit in larger clusters, which label only notable members. */
  calloutsMax: 24,
} as const
