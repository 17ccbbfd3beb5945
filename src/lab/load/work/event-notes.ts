/** Records a node's unit, downing and error events in the journal. */
import type { DiagnosticsMessage } from '../../../cluster/events/events.js'
import type { Journal } from './journal.js'
import { testClockMs } from './test-clock.js'

export function noteEvent(journal: Journal, { nodeId, uid, event }: DiagnosticsMessage): void {
  switch (event.type) {
    case 'unitStarted':
    case 'unitStopped':
      journal.happened({ ...event, atMs: testClockMs(), nodeId, uid })
      break
    case 'downingDecision': {
      const { strategy, decision, evidence } = event
      const down = event.down.map((member) => ({ nodeId: member.nodeId, uid: member.uid }))
      const why = String(evidence['why'] ?? '')
      if (down.length > 0)
        journal.happened({ type: 'decided', atMs: testClockMs(), nodeId, uid, strategy, decision, why, down })
      break
    }
    case 'deadLetter':
      journal.trouble(`deadLetter.${event.reason}`, event.count)
      break
    case 'handlerFailed':
    case 'unitFailed':
      journal.failure(event.type, event.error)
      break
    case 'snapshotConflict':
    case 'snapshotMissing':
    case 'storageFault':
    case 'shortage':
    case 'otherCluster':
      journal.trouble(event.type, 1)
      break
    default:
  }
}
