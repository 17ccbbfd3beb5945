/** The sentences about waiting units and locks. `explain()`, the command line and the dashboard share them. */
import type { PendingWait } from '../diagnostics/authority-facts.js'
import type { WorkWait, WorkWaits } from '../diagnostics/work-waits.js'
import { durationText } from './duration.js'

/** `detail` is the error of a unit, if it has one. */
type Described = Omit<WorkWait, 'why'> & { readonly detail?: string | undefined }

export function workWaitText(wait: Described): string {
  const { kind, name, count, forMs, detail } = wait
  const what = `${kind} ${JSON.stringify(name)}`
  const time = durationText(forMs)
  if (count === 0) return `${what} has been unavailable for ${time}: it waits ${causeText(wait)}`
  const subject =
    count === 1 ? `${what} has` : `${count} ${kind === 'unit' ? 'shards' : 'callers'} of ${what} have`
  return `${subject} waited ${time} ${causeText(wait)}${detail ? `: ${detail}` : ''}`
}

function causeText({ kind, reason, nodes }: Described): string {
  const names = nodes.join(', ')
  switch (reason) {
    case 'lease':
      return `for a lease on ${names}`
    case 'owner':
      return `for the ${kind === 'unit' ? 'owner' : 'holder'} ${names}, which does not answer and may still be working`
    case 'holder':
      return `for its release (${names} held it when the wait began)`
    case 'reports':
      return `until the coordinator knows what these members hold: ${names}`
    case 'standby':
      return 'until the standby has stored the grant'
    case 'coordinator':
      return names === '' ? 'for the election of a coordinator' : `for a decision of the coordinator ${names}`
    case 'state':
      return `for the saved state on ${names}`
    case 'start':
      return `to start on ${names}`
    case 'stop':
      return `to stop on ${names}`
    case 'host':
      return 'for an owner, and calls time out. Check that a running member declares this name'
  }
}

export function timedPendingText({ why, waitedMs, remainingMs }: PendingWait): string {
  const lease =
    remainingMs === undefined
      ? ''
      : `; the lease ${remainingMs === 0 ? 'has ended' : `ends within ${durationText(remainingMs)}`}`
  return `${why} (waiting for ${durationText(Math.max(0, waitedMs))}${lease})`
}

/** Describes the first `max` waits, and counts the rest. */
export function waitLines({ listed, omitted }: WorkWaits, max: number): string[] {
  const rest = omitted + Math.max(0, listed.length - max)
  const lines = listed.slice(0, max).map(({ why }) => why)
  return rest === 0 ? lines : [...lines, `and ${rest} more; \`skein units\` lists units and locks by name`]
}
