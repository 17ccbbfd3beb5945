/** Where a member runs: what is lost together with it, and what is near. It is told once, with the request to be let in. */
import type { Address } from './address.js'

/** Each name is there only where the node was given one. */
export interface Site {
  /** The machine, where that was named. Without it members at one advertised host count as one machine. */
  readonly host?: string | undefined
  /** The rack, room or availability zone. */
  readonly zone?: string | undefined
  /** The data centre. */
  readonly dataCenter?: string | undefined
}

export const SITE_KEYS = ['host', 'zone', 'dataCenter'] as const satisfies readonly (keyof Site)[]

/** The names that are given, and no others; undefined where there is none. */
export function siteOf(names: Site): Site | undefined {
  if ((names.host ?? names.zone ?? names.dataCenter) === undefined) return undefined
  const given = SITE_KEYS.filter((key) => names[key] !== undefined)
  return Object.fromEntries(given.map((key) => [key, names[key]]))
}

export function sameSite(a: Site | undefined, b: Site | undefined): boolean {
  return a === b || SITE_KEYS.every((key) => a?.[key] === b?.[key])
}

/** The same for all members on one machine. */
export function machineOf(member: Site & { readonly address: Address }): string {
  return member.host ?? member.address.host
}
