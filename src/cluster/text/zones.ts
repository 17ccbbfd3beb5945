/** Describes zones, for the log, `explain()` and the dashboard. */
import type { Member } from '../../membership/model/model.js'
import { type Zone, type ZoneEvent, type ZonePair, zonesOf } from '../../membership/model/zones.js'

/** A sentence names this many zones and counts the rest. */
const NAMES_MAX = 5

export interface ZoneFacts {
  readonly name: string
  readonly reachability: Zone['reachability']
  /** The number of members, including unreachable ones. */
  readonly members: number
  readonly unreachable: number
  /** Zones that this zone can reach only indirectly. */
  readonly apartFrom: readonly string[]
  readonly why: string
}

/** `zone a`, `zones a and b`. */
export function zonesText(names: readonly string[]): string {
  if (names.length === 1) return `zone ${names[0]}`
  const named = names.slice(0, Math.min(NAMES_MAX, names.length - 1))
  const last = names.length - named.length === 1 ? names.at(-1) : `${names.length - named.length} more`
  return `zones ${named.join(', ')} and ${last}`
}

export function isOfZones(event: { readonly type: string }): event is ZoneEvent {
  return event.type.startsWith('zone')
}

export function zoneEventText(event: ZoneEvent): { readonly level: 'info' | 'warn'; readonly text: string } {
  const zones = zonesText(event.zones)
  const from = 'from' in event && event.from !== undefined ? ` from zone ${event.from}` : ''
  switch (event.type) {
    case 'zoneUnreachable':
      return {
        level: 'warn',
        text: `${zones} cannot be reached${from}: network partition or outage. Units there do not fail over until the downing strategy has decided`,
      }
    case 'zoneReachable':
      return { level: 'info', text: `${zones} can be reached${from} again` }
    case 'zoneLinkDegraded':
      return {
        level: 'warn',
        text: `${zones} cannot reach each other directly; both are reachable through other zones`,
      }
    case 'zoneLinkRestored':
      return { level: 'info', text: `${zones} can reach each other again` }
  }
}

/** Summarizes each zone from the perspective of the node with uid `self`. */
export function zoneFacts(members: readonly Member[], self: string, apart: readonly ZonePair[]): ZoneFacts[] {
  const own = members.find(({ uid }) => uid === self)?.zone
  return zonesOf(members).map(({ name, reachability, members }) => {
    const facts = {
      name,
      reachability,
      members: members.length,
      unreachable: members.filter((member) => member.reachability === 'unreachable').length,
      apartFrom: apart.flatMap(([a, b]) => (a === name ? b : b === name ? a : [])),
    }
    return { ...facts, why: whyOf(facts, own) }
  })
}

function whyOf(facts: Omit<ZoneFacts, 'why'>, own: string | undefined): string {
  const { name, reachability, members, unreachable, apartFrom } = facts
  const all = `${members} member${members === 1 ? '' : 's'}`
  if (reachability === 'unreachable')
    return `cannot be reached${own === undefined ? '' : ` from zone ${own}`}, with ${all}: network partition or outage`
  const trouble = unreachable > 0 ? `, ${unreachable} unreachable` : ', not all running'
  const apart = apartFrom.length === 0 ? '' : `; reaches ${zonesText(apartFrom)} only through others`
  return `${all}${name === own ? ', this node among them' : ''}${reachability === 'degraded' ? trouble : ''}${apart}`
}
