/**
 * Encodes a member's *labels* as extra roles that start with a control character, which a real role cannot
 * contain. Nodes drop unknown fields when they forward gossip, but they preserve roles.
 *
 * The known labels hold the member's site (host, zone, data centre), and whether it has a disk. A node hides the
 * others, which come from a later release, and forwards them unchanged.
 */
import type { MemberEntry } from '../membership/model/model.js'
import { SITE_KEYS, type Site } from '../membership/model/site.js'

const PREFIXES: Readonly<Record<keyof Site, string>> = { host: '\x1f', zone: '\x1e', dataCenter: '\x1d' }

const [DISK, NO_DISK] = ['\x1c1', '\x1c0']
const [ONLY_DISK, ONLY_NO_DISK] = [[DISK], [NO_DISK]]

type Labelled = Pick<MemberEntry, 'roles' | 'site' | 'hasDisk' | 'unknownLabels'>

export function withLabels({ roles, site, hasDisk, unknownLabels }: Labelled): readonly string[] {
  if (site === undefined && hasDisk === undefined && unknownLabels === undefined) return roles
  // Speed: most members have only this label.
  if (roles.length === 0 && site === undefined && unknownLabels === undefined)
    return hasDisk ? ONLY_DISK : ONLY_NO_DISK
  const known = SITE_KEYS.flatMap((key) => (site?.[key] === undefined ? [] : PREFIXES[key] + site[key]))
  if (hasDisk !== undefined) known.push(hasDisk ? DISK : NO_DISK)
  return [...roles, ...known, ...(unknownLabels ?? [])]
}

/** Caches results, because the members of a message share a few role lists. */
const decodedLists = new WeakMap<readonly string[], Labelled>()

export function withoutLabels(list: readonly string[]): Labelled {
  if (!list.some(isLabel)) return { roles: list }
  let found = decodedLists.get(list)
  if (found === undefined) {
    const labels = list.filter(isLabel)
    const names = labels.flatMap((label) => (keyOf(label) ? [[keyOf(label), label.slice(1)]] : []))
    const disk = labels.find((label) => label === DISK || label === NO_DISK)
    const unknown = labels.filter((label) => keyOf(label) === undefined && label !== disk)
    found = {
      roles: Object.freeze(list.filter((role) => !isLabel(role))),
      ...(names.length > 0 && { site: Object.freeze(Object.fromEntries(names)) }),
      ...(disk !== undefined && { hasDisk: disk === DISK }),
      ...(unknown.length > 0 && { unknownLabels: Object.freeze(unknown) }),
    }
    decodedLists.set(list, found)
  }
  return found
}

function isLabel(role: string): boolean {
  return role.charCodeAt(0) < 0x20
}

function keyOf(label: string): keyof Site | undefined {
  return SITE_KEYS.find((key) => label.startsWith(PREFIXES[key]))
}
