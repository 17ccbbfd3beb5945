/** The sentences about entities that cannot load and handlers that hang. */
import type { UnitFault } from '../diagnostics/unit-faults.js'
import { durationText } from './duration.js'

/** `detail` is the error of the first entity that cannot load. */
export function unitFaultText(fault: Omit<UnitFault, 'why'>, detail = ''): string {
  const { reason, nodeId, messageType = '', count, forMs } = fault
  const subject = `${subjectText(fault)} on ${nodeId} ${count === 1 ? 'has' : 'have'}`
  const time = `${count === 1 ? '' : 'up to '}${durationText(forMs)}`
  if (reason === 'load') return `${subject} been unable to load for ${time}: ${detail}`
  const activity = ACTIVITIES.get(messageType) ?? `handling ${JSON.stringify(messageType)}`
  return `${subject} been ${activity} for ${time}, and later messages wait. Check what that code awaits`
}

const ACTIVITIES = new Map([
  ['(start)', 'starting'],
  ['(alarm)', 'handling an alarm'],
  ['(bytes)', 'handling a message'],
])

function subjectText({ name, ids, count }: Omit<UnitFault, 'why'>): string {
  if (ids.length === 0) return `unit ${JSON.stringify(name)}`
  const listed = ids.map((id) => JSON.stringify(id)).join(', ')
  const rest = count > ids.length ? ` and ${count - ids.length} more` : ''
  return `${count === 1 ? 'entity' : 'entities'} ${listed}${rest} of ${JSON.stringify(name)}`
}

/** Describes the first `max` faults, and counts the rest. */
export function faultLines(faults: readonly UnitFault[], max: number): string[] {
  const lines = faults.slice(0, max).map(({ why }) => why)
  const rest = faults.length - lines.length
  return rest === 0 ? lines : [...lines, `and ${rest} more; \`skein explain --json\` lists them`]
}
