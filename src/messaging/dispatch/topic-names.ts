/** The internal topics that carry the messages of many application topics. */

/**
 * The prefix of internal topics. Their services retransmit or report losses, so the sender's link reports no
 * dead letters for them, except for `PUBLISHED_TOPIC`.
 */
export const RESERVED_TOPICS = 'skein:'
/** Carries published messages. These are not retransmitted, so losses do produce dead letters. */
export const PUBLISHED_TOPIC = 'skein:topic'
/** Carries messages to units, which application code handles. */
export const UNIT_TOPIC = 'skein:unit'
/** The prefix of the topics that carry NestJS events. */
export const EVENT_TOPICS = 'nestjs-events/'
/** Stands for the unit in the name of the calls of a topic's subscribers. */
export const SUBSCRIBERS = '(subscribers)'

/** Whether one-way messages travel as requests on this topic, so that their sender learns of their arrival. */
export function confirmsMessages(topic: string): boolean {
  return topic === UNIT_TOPIC || topic.startsWith(EVENT_TOPICS)
}
