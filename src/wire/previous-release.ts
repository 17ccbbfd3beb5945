/**
 * Everything that exists only so that a node can run beside nodes of the previous release, 0.9.0, while a cluster is
 * upgraded one node at a time. Each release rewrites this file for its own predecessor.
 */
import { DataFlag } from './generated/data-flag.js'

/**
 * Each end of a data connection first sends a `resume` frame. A node of 0.9.0 closes the connection unless that frame
 * has all of these flags.
 */
export const RESUME_FLAGS =
  DataFlag.first |
  DataFlag.reassignsTopics |
  DataFlag.flowControl |
  DataFlag.sessionFailures |
  DataFlag.handlerReports |
  DataFlag.lateAcks

/**
 * Every member responds to requests on this topic, with no content. Before a join, a node of 0.9.0 sends such a request
 * to check its peer's configuration. Without a response, it would admit a peer that does not fit. 0.9.0 chose the name.
 */
export const JOIN_CHECK_TOPIC = 'skein:snapshots:reads-changes'

/** Continues the message about a peer whose protocol is too old. */
export const UPGRADE_STEP =
  'If the peer runs skein 0.8.0 or earlier, upgrade it to 0.9.0 first, or stop the whole cluster'

/** Up to 0.9.0, a control socket takes JSON lines. The command line recognizes it by its reply to HTTP. */
export const JSON_LINES_SOCKET = { releases: '0.9.0 or older', reply: 'ERR_MALFORMED_REQUEST' } as const

/**
 * 0.9.0 knows no stamps, cuts or tickets, and takes skein's own entries for entities. The code that allows for that
 * names this constant, or uses `Exchange.isMixed`.
 */
export const WITHOUT_RECEIPTS = '0.9.0'

/** 0.9.0 takes a query for entities for a prefix that matches no unit. */
export const WITHOUT_ENTITY_QUERIES = '0.9.0'
