/** Timing constants of the contact between data centres, grouped by their main user. */

// data-centers.ts

/** Delay before resending after the transport rejected a message. */
export const RESEND_MS = 1000

/** Interval between `hello` messages on idle remote links. Only traffic reveals that the peer is gone. */
export const HELLO_INTERVAL_MS = 10_000

// remote-center.ts

/** One round of the search for a source: a dial, a handshake and an answer between continents. */
export const SEARCH_ROUND_MS = 1500

/** One round while the centre is not reachable. A silent link takes seconds to be redialled. */
export const LOST_ROUND_MS = 10_000

/** A centre becomes unreachable after two rounds without a source. */
export const UNREACHABLE_AFTER_MS = 2 * SEARCH_ROUND_MS

/** How long to search for a centre that peers announced but that has never answered. */
export const FIRST_CONTACT_TIMEOUT_MS = 60_000
