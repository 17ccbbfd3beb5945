/** The limits of what operators see of entities, and do to them. Times are in milliseconds. */
export const OPERATOR_LIMITS = {
  /** A handler that has run for this long is reported. */
  hangMs: 5000,
  /** Failed starts that a node remembers, and how long it remembers one whose cause may have passed. */
  failedStartsMax: 10_000,
  failedStartMs: 300_000,
  idsListed: 5,
  errorCharactersMax: 300,
  /** Topics of `dispatch` that can appear in a report. */
  messageTypesMax: 4096,
} as const
