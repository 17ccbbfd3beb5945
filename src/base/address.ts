/**
 * Node identities and addresses. These are pure values, which every layer may import.
 *
 * A `uid` identifies one incarnation. It is 64 bits, written as 16 lower-case hex digits: the start time in
 * Unix milliseconds (high 42 bits) and a random number (low 22). String order thus equals numeric order, and
 * a later start on the same clock gives a higher uid. A `nodeId` stays the same across restarts.
 */

/** Identifies one incarnation of a node: 16 lower-case hex digits, comparable as strings. */
export type Uid = string

/** A placeholder for "no incarnation". It is never generated. */
export const NO_UID: Uid = '0000000000000000'

/** The longest host name, in UTF-8 bytes. */
export const HOST_BYTES_MAX = 255

/** A node's network address. `host` is a name, or an IPv4 or IPv6 literal without brackets. */
export interface Address {
  readonly host: string
  readonly port: number
}

/** An incarnation of a node, with its address. */
export interface UniqueAddress {
  readonly uid: Uid
  readonly nodeId: string
  readonly address: Address
}

const UID_PATTERN = /^[0-9a-f]{16}$/
const RANDOM_BITS = 22n

/** True for 16 lower-case hex digits other than zero. */
export function isUid(value: unknown): value is Uid {
  return typeof value === 'string' && value !== NO_UID && UID_PATTERN.test(value)
}

/**
 * Builds a uid from a wall-clock start time in milliseconds and 22 random bits; higher than `after`, if
 * given.
 */
export function makeUid(startedAtMs: number, random22: number, after: Uid = NO_UID): Uid {
  const fresh = (BigInt(startedAtMs) << RANDOM_BITS) | BigInt(random22 & 0x3fffff)
  const floor = BigInt(`0x${after}`) + 1n
  return interned((fresh > floor ? fresh : floor).toString(16).padStart(16, '0'))
}

/**
 * Returns V8's internalized copy of the string. Such strings are compared by pointer instead of by content.
 */
export function interned(text: string): string {
  const holder: Record<string, true> = Object.create(null)
  holder[text] = true
  return Object.keys(holder)[0] as string
}

/** Returns the incarnation's start time in Unix milliseconds, by its own host's clock. */
export function startOf(uid: Uid): number {
  return Number(BigInt(`0x${uid}`) >> RANDOM_BITS)
}

/** Returns the highest uid that can be generated at this start time. */
export function lastUidOf(startedAtMs: number): Uid {
  return startedAtMs <= 0 ? NO_UID : makeUid(Math.floor(startedAtMs), 0x3fffff)
}

/** `host:port`, with brackets around an IPv6 literal. */
export function formatAddress(address: Address): string {
  return address.host.includes(':') ? `[${address.host}]:${address.port}` : `${address.host}:${address.port}`
}

/** Parses `host:port`, `[v6]:port`, or an unambiguous `v6:port`. Returns undefined for anything else. */
export function parseAddress(text: string): Address | undefined {
  const match = /^(?:\[([\w:.%-]+)\]|([^[\]\s]+)):(\d{1,5})$/.exec(text)
  if (match === null) return undefined
  const [, bracketed, bare = ''] = match
  const port = Number(match[3])
  if (port > 65_535 || (bare.includes(':') && !isBareIpv6(bare, port))) return undefined
  return { host: bracketed ?? bare, port }
}

/** Below this value, the last group of an unbracketed IPv6 literal is unlikely to be a port. */
const BARE_PORT_MIN = 1024

/**
 * Accepts what `${POD_IP}:7355` expands to on IPv6. Rejects `fd00::1:2`, which is probably an address without
 * a port.
 */
function isBareIpv6(host: string, port: number): boolean {
  const [literal = '', zone] = host.toLowerCase().split('%')
  if (groupsOf(literal) === undefined) return false
  return (
    zone !== undefined || port === 0 || port >= BARE_PORT_MIN || groupsOf(`${literal}:${port}`) === undefined
  )
}

/** A hello needs a port other than 0. This is the discard port. */
const DISCARD_PORT = 9

/**
 * Returns the address of a process that cannot be dialled. Its zone is the uid, which is longer than the name of any
 * interface. Certificate checks ignore a zone, so any number of processes can share a host.
 */
export function placeholderAddress(uid: Uid, host = 'caller'): Address {
  return { host: `${host}%${uid}`, port: DISCARD_PORT }
}

/** Returns the uid in a placeholder address, or undefined for any other address. */
export function placeholderUid({ host }: Address): Uid | undefined {
  return /%([0-9a-f]{16})$/.exec(host)?.[1]
}

export function isDialable(address: Address): boolean {
  return placeholderUid(address) === undefined
}

/** Orders by host as a string, then by port as a number. Leader selection uses this order. */
export function compareAddress(a: Address, b: Address): number {
  if (a.host !== b.host) return a.host < b.host ? -1 : 1
  return a.port - b.port
}

/**
 * Whether two addresses are equal, ignoring letter case and the notation of IP literals. Names are not
 * resolved.
 */
export function sameAddress(a: Address, b: Address): boolean {
  return a.port === b.port && (a.host === b.host || normalHost(a.host) === normalHost(b.host))
}

/** True for IPv4 literals and all-numeric names, which need no normalisation. */
function isDotted(host: string): boolean {
  for (let i = 0; i < host.length; i++) if (host.charCodeAt(i) > 0x39) return false
  return true
}

/** Returns a canonical `host:port`, equal for all addresses that satisfy `sameAddress`. */
export function addressKey({ host, port }: Address): string {
  return formatAddress({ host: normalHost(host), port })
}

const IPV6_GROUPS = 8
/** The prefix of IPv4-mapped IPv6 addresses. */
const MAPPED_PREFIX = '0:0:0:0:0:ffff:'

/**
 * Returns the canonical form of a host, for comparison only. Hosts are stored as written, because node names
 * derive from them.
 */
export function normalHost(host: string): string {
  if (isDotted(host)) return host
  const lower = host.toLowerCase()
  if (!lower.includes(':')) return lower
  const known = NORMAL_IPV6.get(lower) ?? normalIpv6(lower)
  if (NORMAL_IPV6.size >= NORMAL_IPV6_MAX) NORMAL_IPV6.clear()
  NORMAL_IPV6.set(lower, known)
  return known
}

/** A cache: addresses may be looked up per message, and parsing a literal takes longer than sending one. */
const NORMAL_IPV6 = new Map<string, string>()
const NORMAL_IPV6_MAX = 16_384

function normalIpv6(lower: string): string {
  const zoneAt = lower.indexOf('%')
  const literal = zoneAt < 0 ? lower : lower.slice(0, zoneAt)
  const groups = groupsOf(literal)
  if (groups === undefined) return lower
  const text = groups.map((group) => group.toString(16)).join(':')
  if (!text.startsWith(MAPPED_PREFIX)) return compressZeros(text) + lower.slice(literal.length)
  return groups
    .slice(-2)
    .flatMap((group) => [group >> 8, group & 0xff])
    .join('.')
}

/** Replaces the longest run of zero groups with `::`, or the first of several equally long runs. */
function compressZeros(groups: string): string {
  const runs = groups.match(/(?:^|:)0(?::0)+(?::|$)/g) ?? []
  const zeros = (run: string) => run.split('0').length
  const [longest] = runs.toSorted((a, b) => zeros(b) - zeros(a))
  return longest === undefined ? groups : groups.replace(longest, '::')
}

/** Returns the eight groups of an IPv6 literal, or undefined if it is invalid. */
function groupsOf(literal: string): readonly number[] | undefined {
  const dotted = /^(.*:)(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/.exec(literal)
  const [, before = literal, ...bytes] = dotted ?? []
  const [a = 0, b = 0, c = 0, d = 0] = bytes.map(Number)
  if (Math.max(a, b, c, d) > 255) return undefined
  const whole =
    dotted === null ? literal : `${before}${(a * 256 + b).toString(16)}:${(c * 256 + d).toString(16)}`
  const [front = [], back, ...more] = whole.split('::').map((half) => (half === '' ? [] : half.split(':')))
  const written = [...front, ...(back ?? [])]
  if (more.length > 0 || !written.every((group) => /^[0-9a-f]{1,4}$/.test(group))) return undefined
  const omitted = IPV6_GROUPS - written.length
  if (back === undefined ? omitted !== 0 : omitted < 1) return undefined
  return [...front, ...new Array<string>(omitted).fill('0'), ...(back ?? [])].map((group) =>
    Number.parseInt(group, 16),
  )
}
