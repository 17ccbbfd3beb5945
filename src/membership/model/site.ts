/** A member's failure domains: host, zone and data centre. They are sent once, with the join request. */
import type { Address } from '../../base/address.js'

/** Where a member runs. Each name is present only if it was configured. */
export interface Site {
  /** The machine's name. Without it, members with the same advertised host count as one machine. */
  readonly host?: string | undefined
  /** The rack, room or availability zone. */
  readonly zone?: string | undefined
  /** The data centre. */
  readonly dataCenter?: string | undefined
}

export const SITE_KEYS = ['host', 'zone', 'dataCenter'] as const satisfies readonly (keyof Site)[]

/** Returns only the names that are set, or undefined if none is. */
export function siteOf(names: Site): Site | undefined {
  if ((names.host ?? names.zone ?? names.dataCenter) === undefined) return undefined
  const given = SITE_KEYS.filter((key) => names[key] !== undefined)
  return Object.fromEntries(given.map((key) => [key, names[key]]))
}

export function sameSite(a: Site | undefined, b: Site | undefined): boolean {
  return a === b || SITE_KEYS.every((key) => a?.[key] === b?.[key])
}

/** Returns a key that is equal for all members on one machine. */
export function machineOf(member: Site & { readonly address: Address }): string {
  return member.host ?? member.address.host
}
