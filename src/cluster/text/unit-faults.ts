/** The sentences about the faults of units and entities. */
import type { Member } from '../../membership/model/model.js'
import type { UnitFault } from '../diagnostics/unit-faults.js'
import type { WorkWaits } from '../diagnostics/work-waits.js'
import { durationText } from './duration.js'

/** The severity and the heading of each reason, in the order of a report. */
export const FAULT_KINDS = {
  save: ['alarm', 'Failing saves'],
  load: ['alarm', 'Entities cannot load'],
  run: ['alarm', 'Failing units'],
  handler: ['warning', 'Failing entities'],
  alarm: ['alarm', 'Failing alarms'],
  crash: ['alarm', 'Crash loops'],
  parked: ['alarm', 'Parked messages'],
  session: ['alarm', 'Blocked sessions'],
  pending: ['warning', 'Pending messages'],
  hang: ['warning', 'Hung handlers'],
} as const satisfies Record<UnitFault['reason'], unknown>

/** Omits the waits between the restarts of a failing unit, whose fault says more. */
export function waitsBesideFaults(work: { waits?: WorkWaits; faults?: readonly UnitFault[] }): WorkWaits {
  const { waits, faults = [] } = work
  const isFailing = (name: string) => faults.some((fault) => fault.reason === 'run' && fault.name === name)
  const listed = waits?.listed.filter(({ reason, name }) => reason !== 'start' || !isFailing(name)) ?? []
  return { listed, omitted: waits?.omitted ?? 0 }
}

/** The faults and failing calls of an explanation are those of the reachable members. */
export function unreportedLines(members: readonly Pick<Member, 'reachability'>[]): string[] {
  const { length } = members.filter(({ reachability }) => reachability !== 'reachable')
  const who = length === 1 ? 'the member that does' : `the ${length} members that do`
  return length === 0 ? [] : [`whether calls or units fail on ${who} not answer`]
}

/** `detail` is the latest error of the first unit or entity. */
export function unitFaultText(fault: Omit<UnitFault, 'why'>, detail = ''): string {
  const { reason, name, nodeId, messageType = '', count, messages = count, forMs } = fault
  const subject = `${subjectText(fault)} on ${nodeId} ${count === 1 ? 'has' : 'have'}`
  const time = `${messages === 1 ? '' : 'up to '}${durationText(forMs)}`
  if (reason === 'session')
    return `${subject} blocked later messages for ${time}: ${detail}. Repair the handler, or open the session with onUndelivered`
  if (reason === 'run' || reason === 'handler') return `${subject} been failing for ${time}: ${detail}`
  if (reason === 'alarm')
    return `the ${count === 1 ? 'alarm' : 'alarms'} of ${subject} been failing for ${time}: ${detail}`
  if (reason === 'crash')
    return `${subject} been backing off for ${time}: ${detail}. Other messages still run. Repair the handler, or delete that work with \`skein entities\``
  if (reason === 'parked' || reason === 'pending') {
    const type = messageType === '(bytes)' ? '' : ` of type ${JSON.stringify(messageType)}`
    const what = `${messages} ${reason} ${messages === 1 ? 'message' : 'messages'}${type}`
    return `${subject} had ${what} for ${time}: ${detail}. skein keeps retrying; see \`skein entities messages ${name}\``
  }
  if (reason !== 'hang') return `${subject} been unable to ${reason} for ${time}: ${detail}`
  const activity = ACTIVITIES.get(messageType) ?? `handling ${JSON.stringify(messageType)}`
  return `${subject} been ${activity} for ${time}, and later messages wait. Check what that code awaits`
}

const ACTIVITIES = new Map([
  ['(start)', 'starting'],
  ['(stop)', 'stopping'],
  ['(alarm)', 'handling an alarm'],
  ['(bytes)', 'handling a message'],
])

function subjectText({ reason, name, ids, count }: Omit<UnitFault, 'why'>): string {
  if (ids.length === 0 && (reason === 'save' || reason === 'run') && count > 1)
    return `${count} shards of unit ${JSON.stringify(name)}`
  if (ids.length === 0) return `unit ${JSON.stringify(name)}`
  const rest = count > ids.length ? ` and ${count - ids.length} more` : ''
  if (reason === 'session')
    return `the ${count === 1 ? 'message' : 'messages'} ${JSON.stringify(name)} (${ids.join(', ')}${rest})`
  const listed = ids.map((id) => JSON.stringify(id)).join(', ')
  return `${count === 1 ? 'entity' : 'entities'} ${listed}${rest} of ${JSON.stringify(name)}`
}

/** Describes the first `max` faults, and counts the rest. */
export function faultLines(faults: readonly Pick<UnitFault, 'why'>[], max: number): string[] {
  const lines = faults.slice(0, max).map(({ why }) => why)
  const rest = faults.length - lines.length
  return rest === 0 ? lines : [...lines, `and ${rest} more; \`skein explain --json\` lists them`]
}
