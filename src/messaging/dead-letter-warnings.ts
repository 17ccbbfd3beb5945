/** Shows the loss of a one-way message on stderr, for a program that has no logger and no listener. */
import { DefaultLogger, needsAction } from '../base/options/default-logger.js'
import type { Logger } from '../base/options/types.js'
import { isAnswered } from './answered-failures.js'
import { PUBLISHED_TOPIC, RESERVED_TOPICS } from './dispatch/topics.js'
import { callEventText } from './log/event-text.js'
import type { DeadLetter } from './types.js'

const ADAPTER_PREFIXES = ['socket.io/', 'moleculer/', 'nestjs']

/** The messages in flight to a subscriber or an adapter are dropped whenever it unsubscribes or leaves. */
function isRoutine({ reason, topic }: DeadLetter): boolean {
  const isOfAdapter = ADAPTER_PREFIXES.some((prefix) => topic.startsWith(prefix))
  if (reason === 'noHandler') return isOfAdapter || topic === '' || topic.startsWith(RESERVED_TOPICS)
  return reason === 'left' && (isOfAdapter || topic.startsWith(PUBLISHED_TOPIC))
}

/** `describe` words the losses other than `noHandler`. */
export function warnOfDeadLetter(
  logger: DefaultLogger,
  nodeId: string,
  letter: DeadLetter,
  describe = () => callEventText(letter, 'transport').text,
): void {
  const { reason, topic, peer } = letter
  if (reason === 'undone' || isAnswered(letter) || isRoutine(letter)) return
  if (reason === 'noHandler')
    logger.warnOnce(
      'SKEIN_NO_HANDLER',
      '',
      () =>
        `node ${nodeId}: a message from ${peer.nodeId} was dropped, because ${JSON.stringify(topic)} has no handler here. Check the name, or listen for \`deadLetter\``,
    )
  else if (logger.events === 'all')
    logger.warnOnce('SKEIN_DEAD_LETTER', `${reason} ${topic}`, () => `node ${nodeId}: ${describe()}`)
}

/** Returns the logger for a loss at the close of a node, which emits no more events. */
export function lossLogger(logger: Logger, subject: string): Pick<Logger, 'warn'> {
  const isQuiet = logger instanceof DefaultLogger && logger.events !== 'all'
  return isQuiet ? logger : needsAction(logger, 'SKEIN_UNDELIVERED', subject)
}
