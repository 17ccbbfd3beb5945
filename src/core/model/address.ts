/**
 * Who a node is and where it listens. Pure values, no I/O; every layer may import this file.
 *
 * A `uid` names one incarnation: 64 bits as 16 lower-case hex digits, start time in the high 42 bits
 * (milliseconds since 1970) and randomness in the low 22, so that string order is numeric order and a later
 * start is a higher incarnation. A `nodeId` is durable and survives restarts.
 */

/** One incarnation of a node: 16 lower-case hex digits, ordered as text. */
export type Uid = string

/** No incarnation: never drawn, used where "unknown" must be a value. */
export const NO_UID: Uid = '0000000000000000'

/** Where a node is dialled. `host` is a name or an IPv4 or IPv6 literal without brackets. */
export interface Address {
  readonly host: string
  readonly port: number
}

/** An incarnation and where it is reached. */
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

/** Builds a uid from a wall-clock start time in milliseconds and 22 random bits; higher than `after`, if given. */
export function makeUid(startedAtMs: number, random22: number, after: Uid = NO_UID): Uid {
  const fresh = (BigInt(startedAtMs) << RANDOM_BITS) | BigInt(random22 & 0x3fffff)
  const floor = BigInt(`0x${after}`) + 1n
  return interned((fresh > floor ? fresh : floor).toString(16).padStart(16, '0'))
}

/** The one string that V8 keeps for all keys of this text. Two of those are compared by their addresses, others letter by letter. */
export function interned(text: string): string {
  const holder: Record<string, true> = Object.create(null)
  holder[text] = true
  return Object.keys(holder)[0] as string
}

/** When the incarnation was started: milliseconds since 1970 by its own host's clock. */
export function startOf(uid: Uid): number {
  return Number(BigInt(`0x${uid}`) >> RANDOM_BITS)
}

/** The highest uid that a node started by then can have. */
export function lastUidOf(startedAtMs: number): Uid {
  return startedAtMs <= 0 ? NO_UID : makeUid(Math.floor(startedAtMs), 0x3fffff)
}

/** `host:port`, with brackets around an IPv6 literal. */
export function formatAddress(address: Address): string {
  return address.host.includes(':') ? `[${address.host}]:${address.port}` : `${address.host}:${address.port}`
}

/** Reads `host:port` or `[v6]:port`, and `v6:port` where that leaves little doubt; undefined when the text is none of them. */
export function parseAddress(text: string): Address | undefined {
  const match = /^(?:\[([\w:.%-]+)\]|([^[\]\s]+)):(\d{1,5})$/.exec(text)
  if (match === null) return undefined
  const [, bracketed, bare = ''] = match
  const port = Number(match[3])
  if (port > 65_535 || (bare.includes(':') && !isBareIpv6(bare, port))) return undefined
  return { host: bracketed ?? bare, port }
}

/** Below this the last group of an IPv6 literal is hardly meant as a port. */
const BARE_PORT_MIN = 1024

/** As `${POD_IP}:7355` comes out on a network of IPv6. `fd00::1:2` is rather an address whose port is missing. */
function isBareIpv6(host: string, port: number): boolean {
  const [literal = '', zone] = host.toLowerCase().split('%')
  if (groupsOf(literal) === undefined) return false
  return (
    zone !== undefined || port === 0 || port >= BARE_PORT_MIN || groupsOf(`${literal}:${port}`) === undefined
  )
}

/** Orders by host as text, then by port as a number: the order that chooses leaders. */
export function compareAddress(a: Address, b: Address): number {
  if (a.host !== b.host) return a.host < b.host ? -1 : 1
  return a.port - b.port
}

/** Whether two addresses are one, however they are written: a name in any letter case, an IP literal in any form. Names are not resolved. */
export function sameAddress(a: Address, b: Address): boolean {
  return a.port === b.port && (a.host === b.host || normalHost(a.host) === normalHost(b.host))
}

/** The same text for all that are `sameAddress`: as `formatAddress` writes the usual one of them. */
export function addressKey({ host, port }: Address): string {
  return formatAddress({ host: normalHost(host), port })
}

/** Or a name that is one already. */
const IPV4 = /^[\d.]+$/
const IPV6_GROUPS = 8
/** Of IPv6, what is IPv4 mapped into it. */
const MAPPED_PREFIX = '0:0:0:0:0:ffff:'

/** One text for all ways to write a host. Hosts are kept and shown as they were written: names of nodes are made of them. */
export function normalHost(host: string): string {
  if (IPV4.test(host)) return host
  const lower = host.toLowerCase()
  if (!lower.includes(':')) return lower
  const known = NORMAL_IPV6.get(lower) ?? normalIpv6(lower)
  if (NORMAL_IPV6.size >= NORMAL_IPV6_MAX) NORMAL_IPV6.clear()
  NORMAL_IPV6.set(lower, known)
  return known
}

/** An address may be looked up for each message, and reading a literal takes longer than sending one. */
const NORMAL_IPV6 = new Map<string, string>()
const NORMAL_IPV6_MAX = 16_384

function normalIpv6(lower: string): string {
  const zoneAt = lower.indexOf('%')
  const literal = zoneAt < 0 ? lower : lower.slice(0, zoneAt)
  const groups = groupsOf(literal)
  if (groups === undefined) return lower
  const text = groups.map((group) => group.toString(16)).join(':')
  if (!text.startsWith(MAPPED_PREFIX)) return shortened(text) + lower.slice(literal.length)
  return groups
    .slice(-2)
    .flatMap((group) => [group >> 8, group & 0xff])
    .join('.')
}

/** The longest run of zeros is left out, and of equal ones the first, as systems write it. */
function shortened(groups: string): string {
  const runs = groups.match(/(?:^|:)0(?::0)+(?::|$)/g) ?? []
  const zeros = (run: string) => run.split('0').length
  const [longest] = runs.toSorted((a, b) => zeros(b) - zeros(a))
  return longest === undefined ? groups : groups.replace(longest, '::')
}

/** The eight numbers of an IPv6 literal; undefined for what is none. */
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
  const left = IPV6_GROUPS - written.length
  if (back === undefined ? left !== 0 : left < 1) return undefined
  return [...front, ...new Array<string>(left).fill('0'), ...(back ?? [])].map((group) =>
    Number.parseInt(group, 16),
  )
}
