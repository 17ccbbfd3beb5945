/**
 * A member's site travels in its list of roles, each name behind a control character, which no role can have. Members of 9bb8f11 would drop a
 * field that they do not know from what they pass on; roles they pass on whole, also those of a newcomer that they let in themselves.
 */
import { SITE_KEYS, type Site } from '../core/model/site.js'

const MARKS: Readonly<Record<keyof Site, string>> = { host: '\x1f', zone: '\x1e', dataCenter: '\x1d' }

interface Labelled {
  readonly roles: readonly string[]
  readonly site?: Site | undefined
}

export function withLabels({ roles, site }: Labelled): readonly string[] {
  if (site === undefined) return roles
  return [...roles, ...SITE_KEYS.flatMap((key) => (site[key] === undefined ? [] : MARKS[key] + site[key]))]
}

/** The members of a message share few lists. */
const known = new WeakMap<readonly string[], Labelled>()

export function withoutLabels(list: readonly string[]): Labelled {
  if (!list.some((role) => keyOf(role) !== undefined)) return { roles: list }
  let found = known.get(list)
  if (found === undefined) {
    const labels = list.filter((role) => keyOf(role) !== undefined)
    found = {
      roles: Object.freeze(list.filter((role) => keyOf(role) === undefined)),
      site: Object.freeze(Object.fromEntries(labels.map((label) => [keyOf(label), label.slice(1)]))),
    }
    known.set(list, found)
  }
  return found
}

function keyOf(role: string): keyof Site | undefined {
  return role.charCodeAt(0) < 0x20 ? SITE_KEYS.find((key) => role.startsWith(MARKS[key])) : undefined
}
