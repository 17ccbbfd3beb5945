/**
 * Parses the input of `skein decide`: vectors, each one node's view of a partition, and the setup of
 * timelines. A member's short id serves as its nodeId and uid, so results use the names from the file.
 */
import { type Address, compareAddress, formatAddress, type Uid } from '../../base/address.js'
import { address, type Check, flag, integer, text } from '../../base/options/checks.js'
import { InvalidOptionError, unknownOption } from '../../base/options/invalid-option.js'
import { intendedName } from '../../base/options/nearest.js'
import { DOWNING_NAMES, strategyOf } from '../../membership/downing/by-name.js'
import type {
  DowningStrategy,
  ObservedAccusation,
  ObservedMember,
} from '../../membership/model/downing-strategy.js'
import { CORE_LIMITS } from '../../membership/model/limits.js'
import { type MemberStatus, ROW_STATUSES } from '../../membership/model/model.js'

/** Creates a check that refuses misspelled keys. Other keys pass, because a file of test vectors has its own. */
export function typoCheck(names: Readonly<Record<string, true>>): (source: unknown, prefix?: string) => void {
  const known = Object.keys(names)
  return (source, prefix = '') => {
    const fields: Record<string, unknown> = Object(source)
    for (const [key, value] of Object.entries(fields)) {
      const meant = known.includes(key) ? undefined : intendedName(key, known)
      if (meant !== undefined && fields[meant] === undefined) throw unknownOption(prefix, key, value, meant)
    }
  }
}

/** A member as the file describes it. Its reachability is derived later. */
export type SituationMember = Omit<ObservedMember, 'reachable'> & {
  readonly incarnation: number
  /** The real uid, if the entry was copied from `skein members --json`. It is accepted as an alias. */
  readonly printedUid: string | undefined
  /** The entry has `reachability: 'unreachable'`. */
  readonly isUnreachable: boolean
}

export interface Situation {
  readonly self: Uid
  /** If undefined, `self` is taken to be the leader. */
  readonly leader: Uid | undefined
  /** Ordered by address. */
  readonly members: readonly SituationMember[]
  /** Members of other data centres. Strategies see neither them nor suspicions that involve them. */
  readonly remoteMembers: readonly SituationMember[]
  readonly strategy: DowningStrategy
}

/** The node that has quarantined `self`. */
export interface QuarantineNotice {
  readonly id: Uid
  readonly incarnation: number
}

/** A parsed vector: a situation with the suspicions (`accusations`) that `self` knows at one instant. */
export interface Moment extends Situation {
  readonly accusations: readonly ObservedAccusation[]
  readonly seenBy: readonly Uid[]
  /** Members that are unreachable without a reachability record. */
  readonly unreachable: readonly Uid[]
  readonly quarantinedBy: QuarantineNotice | undefined
}

type Fields = Readonly<Record<string, unknown>>

const STATUSES: Readonly<Record<string, MemberStatus>> = {
  Joining: 'joining',
  WeaklyUp: 'weaklyUp',
  Up: 'up',
  // Members still count during a cluster-wide shutdown.
  PreparingForShutdown: 'up',
  ReadyForShutdown: 'up',
  Leaving: 'leaving',
  Exiting: 'exiting',
  Down: 'down',
}
/** The `upNumber` of a member that has never been up. */
const NEVER_UP = 2 ** 31 - 1
const PORT = 7355
const TIMES_MAX_MS = 3_600_000

export const id: Check<string> = text(CORE_LIMITS.nodeIdBytesMax)

const checkSituationSpelling = typoCheck({
  strategy: true,
  settings: true,
  self: true,
  leader: true,
  members: true,
  unreachableRecords: true,
  unreachable: true,
  seenBy: true,
  stableAfterMs: true,
  downAllWhenUnstableMs: true,
  event: true,
  events: true,
})
const checkMemberSpelling = typoCheck({
  nodeId: true,
  status: true,
  reachability: true,
  upNumber: true,
  roles: true,
  address: true,
  host: true,
  port: true,
})
const checkSettingsSpelling = typoCheck({
  role: true,
  quorumSize: true,
  downIfAlone: true,
  refereeId: true,
  downAllIfLessThanNodes: true,
  acquireDelayMs: true,
  acquireLeaseDelayForMinorityMs: true,
})

/** Parses an enum value, ignoring case and separators. `others` maps aliases to values. */
export function enumValue<T extends string>(
  words: readonly T[],
  others: Readonly<Record<string, T>> = {},
): Check<T> {
  const normalize = (written: string) => written.toLowerCase().replace(/[\s_-]/g, '')
  const all = [...words.map((name) => [name, name] as const), ...Object.entries(others)]
  const meanings = new Map(all.map(([written, meant]) => [normalize(written), meant]))
  return (value, path) => {
    const meant = typeof value === 'string' ? meanings.get(normalize(value)) : undefined
    if (meant === undefined) throw new InvalidOptionError(path, value, `one of ${words.join(', ')}`)
    return meant
  }
}

const parseStatus = enumValue(Object.keys(STATUSES))
const parseRecordStatus = enumValue(['Unreachable', 'Terminated'])
const parseReachability = enumValue(ROW_STATUSES)
const parseStrategy = enumValue(DOWNING_NAMES)

export const fields: Check<Fields> = (value, path) => {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Fields
  throw new InvalidOptionError(path, value, 'an object')
}

export function list<T>(item: Check<T>): Check<readonly T[]> {
  return (value, path) => {
    if (Array.isArray(value)) return value.map((entry, i) => item(entry, `${path}[${i}]`))
    throw new InvalidOptionError(path, value, 'a list')
  }
}

/** Reads an optional field. Null counts as absent. */
export function given<T>(source: Fields, key: string, path: string, check: Check<T>): T | undefined {
  const value = source[key]
  return value === undefined || value === null ? undefined : check(value, `${path}.${key}`)
}

/** Parses `[observer, subject, status?]`. Both statuses count as unreachable. */
export function accusation(member: Check<Uid>): Check<ObservedAccusation> {
  return (value, path) => {
    const [observer, subject, statusName = 'Unreachable'] = list((part) => part)(value, path)
    parseRecordStatus(statusName, `${path}[2]`)
    return { observer: member(observer, `${path}[0]`), subject: member(subject, `${path}[1]`) }
  }
}

/** Resolves a reference to one of `members`. */
export function idOf(members: readonly SituationMember[]): Check<Uid> {
  return (value, path) => {
    const found =
      members.find((m) => m.uid === value) ??
      members.find((m) => value !== undefined && m.printedUid === value)
    if (found !== undefined) return found.uid
    throw new InvalidOptionError(path, value, `the id of a member: ${members.map((m) => m.uid).join(', ')}`)
  }
}

export const quarantineNotice: Check<QuarantineNotice> = (value, path) => {
  const remote = fields(value, path)
  return {
    id: id(remote['id'], `${path}.id`),
    incarnation: integer(0, Number.MAX_SAFE_INTEGER)(remote['uid'], `${path}.uid`),
  }
}

export function readSituation(source: Fields, path: string): Situation {
  checkSituationSpelling(source, `${path}.`)
  const allMembers = list(member)(source['members'], `${path}.members`)
  const duplicate = allMembers.find((m, i) => allMembers.findIndex((other) => other.uid === m.uid) !== i)
  if (duplicate !== undefined)
    throw new InvalidOptionError(`${path}.members`, duplicate.uid, 'a unique id for each member')
  const self = idOf(allMembers)(source['self'], `${path}.self`)
  const ownCentre = allMembers.find(({ uid }) => uid === self)?.centre
  const members = allMembers
    .filter(({ centre }) => centre === ownCentre)
    .map(({ centre: _, ...rest }) => rest)
    .sort((a, b) => compareAddress(a.address, b.address))
  return {
    self,
    leader: given(source, 'leader', path, idOf(members)),
    members,
    remoteMembers: allMembers.filter(({ centre }) => centre !== ownCentre),
    strategy: strategy(source, path, members),
  }
}

export function readMoment(source: Fields, path: string): Moment {
  const situation = readSituation(source, path)
  const known = idOf([...situation.members, ...situation.remoteMembers])
  const isInOwnCentre = (uid: Uid) => situation.members.some((member) => member.uid === uid)
  const event = given(source, 'event', path, fields)
  return {
    ...situation,
    accusations: (given(source, 'unreachableRecords', path, list(accusation(known))) ?? []).filter(
      ({ observer, subject }) => isInOwnCentre(observer) && isInOwnCentre(subject),
    ),
    seenBy: (given(source, 'seenBy', path, list(known)) ?? []).filter(isInOwnCentre),
    unreachable: [
      ...(given(source, 'unreachable', path, list(known)) ?? []).filter(isInOwnCentre),
      ...situation.members.filter((m) => m.isUnreachable).map((m) => m.uid),
    ],
    quarantinedBy: event && quarantineNotice(event['remote'], `${path}.event.remote`),
  }
}

function member(value: unknown, path: string): SituationMember & { readonly centre: string } {
  const source = fields(value, path)
  checkMemberSpelling(source, `${path}.`)
  const name = id(source['id'] ?? source['nodeId'], `${path}.id`)
  const printedUid = typeof source['uid'] === 'string' ? source['uid'] : undefined
  const reachability = given(source, 'reachability', path, parseReachability)
  const status = parseStatus(source['status'], `${path}.status`)
  const upNumber = given(source, 'upNumber', path, integer(0, NEVER_UP)) ?? 0
  return {
    uid: name,
    nodeId: name,
    incarnation:
      printedUid === undefined ? (given(source, 'uid', path, integer(0, Number.MAX_SAFE_INTEGER)) ?? 0) : 0,
    printedUid,
    isUnreachable: reachability === 'unreachable',
    address: given(source, 'address', path, address(0)) ?? addressOf(name, source, path),
    status: STATUSES[status] as MemberStatus,
    upNumber: upNumber === NEVER_UP ? 0 : upNumber,
    roles: given(source, 'roles', path, list(id)) ?? [],
    centre: given(source, 'dataCenter', path, id) ?? given(source, 'dc', path, id) ?? '',
  }
}

function addressOf(name: string, source: Fields, path: string): Address {
  return {
    host: given(source, 'host', path, id) ?? name.toLowerCase(),
    port: given(source, 'port', path, integer(0, 65_535)) ?? PORT,
  }
}

function strategy(source: Fields, path: string, members: readonly SituationMember[]): DowningStrategy {
  const name = parseStrategy(source['strategy'], `${path}.strategy`)
  const settingsPath = `${path}.settings`
  const settings = given(source, 'settings', path, fields) ?? {}
  checkSettingsSpelling(settings, `${settingsPath}.`)
  const count = integer(1, CORE_LIMITS.membersMax)
  const time = integer(0, TIMES_MAX_MS)
  const required = <T>(key: string, check: Check<T>) => check(settings[key], `${settingsPath}.${key}`)
  return strategyOf({
    name,
    role: given(settings, 'role', settingsPath, id),
    quorumSize: name === 'staticQuorum' ? required('quorumSize', count) : undefined,
    downIfAlone: given(settings, 'downIfAlone', settingsPath, flag),
    referee: name === 'keepReferee' ? refereeOf(members, required('refereeId', id)) : undefined,
    downAllIfLessThanNodes: given(settings, 'downAllIfLessThanNodes', settingsPath, count),
    acquireDelayMs:
      given(settings, 'acquireDelayMs', settingsPath, time) ??
      given(settings, 'acquireLeaseDelayForMinorityMs', settingsPath, time),
    stableAfterMs: given(source, 'stableAfterMs', path, time),
    downAllWhenUnstableMs: given(source, 'downAllWhenUnstableMs', path, time),
  })
}

/** The referee need not be a current member. */
function refereeOf(members: readonly SituationMember[], name: string): string {
  const referee = members.find((m) => m.uid === name)
  return formatAddress(referee?.address ?? addressOf(name, {}, ''))
}
