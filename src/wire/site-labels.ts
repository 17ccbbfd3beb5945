/**
 * Encodes a member's site (host, zone, data centre) as extra roles, prefixed with control characters that
 * real roles cannot contain. Nodes of 0.1.0 drop unknown fields when they forward gossip, but preserve roles.
 */
import { SITE_KEYS, type Site } from '../core/model/site.js'

const PREFIXES: Readonly<Record<keyof Site, string>> = { host: '\x1f', zone: '\x1e', dataCenter: '\x1d' }

interface Labelled {
  readonly roles: readonly string[]
  readonly site?: Site | undefined
}

export function withLabels({ roles, site }: Labelled): readonly string[] {
  if (site === undefined) return roles
  return [...roles, ...SITE_KEYS.flatMap((key) => (site[key] === undefined ? [] : PREFIXES[key] + site[key]))]
}

/** Caches results, because the members of a message share a few role lists. */
const decodedLists = new WeakMap<readonly string[], Labelled>()

export function withoutLabels(list: readonly string[]): Labelled {
  if (!list.some((role) => keyOf(role) !== undefined)) return { roles: list }
  let found = decodedLists.get(list)
  if (found === undefined) {
    const labels = list.filter((role) => keyOf(role) !== undefined)
    found = {
      roles: Object.freeze(list.filter((role) => keyOf(role) === undefined)),
      site: Object.freeze(Object.fromEntries(labels.map((label) => [keyOf(label), label.slice(1)]))),
    }
    decodedLists.set(list, found)
  }
  return found
}

function keyOf(role: string): keyof Site | undefined {
  return role.charCodeAt(0) < 0x20 ? SITE_KEYS.find((key) => role.startsWith(PREFIXES[key])) : undefined
}
