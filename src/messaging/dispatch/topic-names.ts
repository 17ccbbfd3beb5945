/** The internal topics that carry the messages of many application topics. */

/** Carries published messages. These are not retransmitted, so losses do produce dead letters. */
export const PUBLISHED_TOPIC = 'skein:topic'
/** Carries messages to units, which application code handles. */
export const UNIT_TOPIC = 'skein:unit'
