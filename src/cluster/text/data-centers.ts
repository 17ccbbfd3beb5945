/** Describes other data centres, for the log, `explain()` and the dashboard. */
import type { DataCenter, DataCenterEvent } from '../../membership/model/data-centers.js'

export interface DataCenterFacts extends Pick<DataCenter, 'name' | 'reachability'> {
  /** The last known number of members. */
  readonly members: number
  readonly why: string
}

const NOTHING_WAITS = 'This data centre keeps running and does not down the remote members'

export function isOfDataCenters(event: { readonly type: string }): event is DataCenterEvent {
  return event.type.startsWith('dataCenter')
}

export function dataCenterEventText(event: DataCenterEvent): {
  readonly level: 'debug' | 'info' | 'warn'
  readonly text: string
} {
  const center = `data centre ${event.dataCenter}`
  if (event.type === 'dataCenterChanged') {
    const text = `${center}: ${event.changed.length} members new or changed, ${event.removed.length} removed`
    return { level: 'debug', text }
  }
  return event.type === 'dataCenterReachable'
    ? { level: 'info', text: `${center} is reachable` }
    : { level: 'warn', text: `${center} cannot be reached: network partition or outage. ${NOTHING_WAITS}` }
}

export function dataCenterFacts({ name, reachability, members }: DataCenter): DataCenterFacts {
  const all = `${members.length} member${members.length === 1 ? '' : 's'}`
  const missed = members.filter((member) => member.reachability === 'unreachable').length
  const why =
    reachability === 'unreachable'
      ? `cannot be reached from this node, and had ${all}. ${NOTHING_WAITS}`
      : `reachable, with ${all}${missed === 0 ? '' : `, ${missed} of them unreachable there`}`
  return { name, reachability, members: members.length, why }
}
