/** Shows that a one-way message found no handler, which its sender cannot notice. */
import type { DefaultLogger } from '../options/default-logger.js'
import { RESERVED_TOPICS } from './dispatch/topics.js'
import type { DeadLetter } from './types.js'

/** The topics of skein and its adapters. Their messages in flight find no handler after each unsubscribe. */
const OWN_PREFIXES = [RESERVED_TOPICS, 'socket.io/', 'moleculer/', 'nestjs', 'large/']

export function warnOfMissingHandler(logger: DefaultLogger, nodeId: string, letter: DeadLetter): void {
  const { reason, topic, peer } = letter
  if (reason !== 'noHandler' || topic === '' || OWN_PREFIXES.some((prefix) => topic.startsWith(prefix)))
    return
  logger.warnOnce(
    'SKEIN_NO_HANDLER',
    '',
    () =>
      `node ${nodeId}: a message from ${peer.nodeId} was dropped, because ${JSON.stringify(topic)} has no handler here. Check the name, and register handlers before messages arrive, or listen for \`deadLetter\``,
  )
}
