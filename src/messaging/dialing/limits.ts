/** The limits of dialling without membership. Times are in milliseconds. */
export const DIAL_LIMITS = {
  /** The longest time between dials to an address that refuses this node, and may log each attempt. */
  refusedRetryMaxMs: 5000,
  /** A listener at its limit of handshakes closes connections unanswered. Calls wait through this many in a row. */
  hangUpsMax: 3,
  /** The names at which one process is dialled, besides the current one. */
  otherNamesMax: 8,
  /** A caller restores a broken link itself. Its advertised address is dialled only after this time. */
  returnMs: 250,
  /** For this long, a link that this node has dialled proves that its process still runs. */
  freshLinkMs: 3000,
  /** The longest time that responses and messages to a peer wait for a dial to what may be its other name. */
  callBackMs: 500,
} as const
