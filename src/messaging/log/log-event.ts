/** Chooses the log level of an event of a client or a standalone transport. */
import { needsAction } from '../../base/options/default-logger.js'
import type { Logger } from '../../base/options/types.js'
import { isAnswered } from '../answered-failures.js'
import { type LaneRecovered, type LaneStalled, stallText } from '../peers/stalled-lanes.js'

/** Stalled lanes and handler errors that no caller receives are warnings. */
export function logEvent(log: Logger, nodeId: string, event: { readonly type: string }): void {
  if (event.type === 'laneStalled') {
    const isMisconfigured = (event as LaneStalled).cause === 'largePackets'
    const target = isMisconfigured ? needsAction(log, 'SKEIN_LANE_STALLED') : log
    target.warn({ nodeId, event }, stallText(event as LaneStalled))
  } else if (event.type === 'laneRecovered') log.info({ nodeId, event }, stallText(event as LaneRecovered))
  else if (event.type === 'handlerFailed' && !isAnswered(event))
    log.warn({ nodeId, event }, 'a handler failed')
  else log.debug({ nodeId, event }, event.type)
}
