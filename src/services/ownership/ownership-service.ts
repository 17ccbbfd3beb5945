/** Queries members for their units, locks and entities on demand. It sends nothing until an operator asks. */
import type { Uid } from '../../base/address.js'
import { isSkeinError, SkeinError } from '../../base/errors.js'
import { optionsCheck } from '../../base/options/argument.js'
import { text } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import {
  type EntityActivity,
  type EntityQuery,
  type EntitySurvey,
  leadersBy,
} from '../../cluster/diagnostics/entity-load.js'
import type {
  LockOwnership,
  Ownership,
  OwnershipOptions,
  UnitOwnership,
} from '../../cluster/diagnostics/ownership.js'
import { entityIdCheck } from '../../cluster/entity-operator.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Member } from '../../membership/model/model.js'
import { RequestDeclined } from '../../messaging/failures.js'
import { WITHOUT_ENTITY_QUERIES } from '../../wire/previous-release.js'
import type { Directory } from '../directory/directory.js'
import { TABLE_UNIT } from '../locks/protocol.js'
import { LOCK_TABLE_UNIT, SHARD_SIGN, shardOf } from '../units/allocation/offer.js'
import { unitLabel } from '../units/delivery/call-labels.js'
import { ownerOf, UNIT_PREFIX, type UnitOwner } from '../units/delivery/locate.js'
import { UNIT_LIMITS } from '../units/limits.js'
import { shardNumberOf } from '../units/sharding/proxy.js'
import { recordedShardCount } from '../units/sharding/shard-count.js'
import { decodeInventory, entityPrefix, type Inventory, type LockEntry } from './inventory.js'
import { OWNERSHIP_LIMITS as LIMITS } from './limits.js'

/** The request is the name prefix in UTF-8, and the response is an `Inventory`. */
const TOPIC = 'skein:ownership'

const checkNames = optionsCheck<OwnershipOptions>({ prefix: true })

export interface OwnershipSources {
  readonly runtime: ServiceRuntime
  readonly directory: Directory
  inventory(prefix: string): Inventory
  coordinator(): Uid | undefined
  waitText(): string | undefined
}

export class OwnershipService {
  readonly #sources: OwnershipSources
  /** Concurrent callers with the same prefix share one query. */
  readonly #queries = new Map<string, Promise<Survey>>()

  constructor(sources: OwnershipSources) {
    this.#sources = sources
    const { cluster } = sources.runtime
    cluster.handle(TOPIC, (bytes, { from }) => {
      if (!cluster.state.members.some(({ uid }) => uid === from.uid)) throw new RequestDeclined()
      return JSON.stringify(sources.inventory(Buffer.from(bytes).toString()))
    })
  }

  async query(options: OwnershipOptions): Promise<Ownership> {
    options = checkNames(options)
    const { prefix = '' } = options
    if (typeof prefix !== 'string' || Buffer.byteLength(prefix) > LIMITS.prefixBytesMax)
      throw new InvalidOptionError('prefix', prefix, `a string of at most ${LIMITS.prefixBytesMax} bytes`)
    return mergeOwnership(await this.#shared(prefix, () => this.#lastOwners(prefix), true))
  }

  /** Asks only the owners of the shards in question. */
  async entities(query: EntityQuery): Promise<EntitySurvey> {
    const { name, id } = query
    if (name !== '') text(UNIT_LIMITS.nameBytesMax)(name, 'name')
    if (id !== '') entityIdCheck(id, 'id')
    const isWanted = (unit: string) => {
      const shards = recordedShardCount(this.#sources.directory, unitLabel(unit))
      if (shards === undefined || !unit.includes(SHARD_SIGN)) return false
      return id === '' || unit === shardOf(unitLabel(unit), shardNumberOf(id, shards))
    }
    const owners = () =>
      new Map([...this.#lastOwners(name && name + SHARD_SIGN)].filter(([unit]) => isWanted(unit)))
    return mergeEntities(await this.#shared(entityPrefix(query), owners, false), query)
  }

  #shared(prefix: string, owners: () => Map<string, UnitOwner>, asksAll: boolean): Promise<Survey> {
    const running = this.#queries.get(prefix)
    if (running !== undefined) return running
    if (this.#queries.size >= LIMITS.queriesMax) {
      const message = `${LIMITS.queriesMax} ownership queries are already running; retry in a few seconds`
      throw new SkeinError('ERR_SKEIN_BUSY', message, { retryable: true })
    }
    const query = this.#survey(prefix, owners(), asksAll).finally(() => this.#queries.delete(prefix))
    this.#queries.set(prefix, query)
    return query
  }

  /** Asks the reachable owners. With `asksAll`, the coordinator precedes them for its lock table, and the rest follow. */
  async #survey(prefix: string, lastOwners: Map<string, UnitOwner>, asksAll: boolean): Promise<Survey> {
    const { runtime, inventory, coordinator, waitText } = this.#sources
    const { cluster } = runtime
    const { self, members: all } = cluster.state
    const members = new Map([...all, self].map((member) => [member.uid, member]))
    const inventories = new Map([[self.uid, inventory(prefix)]])
    const failures = new Map<Uid, string>()
    const ask = async (uid: Uid) => {
      try {
        const response = await cluster.request({ uid }, TOPIC, prefix, { timeoutMs: LIMITS.timeoutMs })
        inventories.set(uid, decodeInventory(response))
      } catch (error) {
        failures.set(uid, failureText(error))
      }
    }
    const owners = [...lastOwners.values()].map(({ uid }) => uid)
    const targets = [...new Set(asksAll ? [coordinator() ?? self.uid, ...owners, ...members.keys()] : owners)]
      .filter((uid) => uid !== self.uid && members.get(uid)?.reachability === 'reachable')
      .slice(0, LIMITS.membersMax)
    await Promise.all(targets.map(ask))
    return { prefix, members, inventories, failures, lastOwners, wait: waitText() }
  }

  /** The lock table's unit, if any, comes first whatever the prefix, because it knows all locks. */
  #lastOwners(prefix: string): Map<string, UnitOwner> {
    const owners = new Map<string, UnitOwner>()
    for (const start of [TABLE_UNIT, prefix])
      for (const record of this.#sources.directory.list(UNIT_PREFIX + start)) {
        const owner = ownerOf(record)
        if (owner !== undefined) owners.set(record.key.slice(UNIT_PREFIX.length), owner)
      }
    return owners
  }
}

function failureText(error: unknown): string {
  return isSkeinError(error) ? `did not answer (${error.code})` : 'sent a malformed report'
}

interface Survey {
  readonly prefix: string
  readonly members: ReadonlyMap<Uid, Member>
  readonly inventories: ReadonlyMap<Uid, Inventory>
  /** Why a reachable member's query failed. */
  readonly failures: ReadonlyMap<Uid, string>
  /** The last owner of each unit according to the directory, which keeps records of stopped units. */
  readonly lastOwners: ReadonlyMap<string, UnitOwner>
  readonly wait: string | undefined
}

type Status = Pick<UnitOwnership, 'state' | 'owner' | 'why'>

/** The units of one name. An unsharded unit has the shard `undefined`. */
interface Group {
  kind: UnitOwnership['kind']
  declaredShards: number | undefined
  readonly statuses: Map<number | undefined, Status[]>
}

/**
 * Merges the members' inventories into one ownership report. Pure. An inventory lists a member's own units
 * and locks. For a member that did not answer, the directory's last owners and the lock table's claims stand
 * in.
 */
function mergeOwnership(survey: Survey): Ownership {
  const blocker = blockerOf(survey)
  const units: UnitOwnership[] = []
  const groups = sorted(groupsOf(survey)).filter(([name]) => name.startsWith(survey.prefix))
  let [examined, listed] = [0, 0]
  for (const [name, group] of groups) {
    if (examined >= LIMITS.unitsMax) break
    addUnowned(survey, name, group, blocker)
    units.push(...unitRows(name, group))
    examined += group.statuses.size
    listed += 1
  }
  const locks = lockRows(survey, blocker)
  return {
    units: units.slice(0, LIMITS.unitRowsMax),
    locks: locks.slice(0, LIMITS.locksMax),
    wait: survey.wait,
    unanswered: survey.members.size - survey.inventories.size,
    isTruncated:
      listed < groups.length || units.length > LIMITS.unitRowsMax || locks.length > LIMITS.locksMax,
  }
}

/** Without a name, an id selects only the entities of which their owner has a trace. Pure. */
function mergeEntities(survey: Survey, { name, id }: EntityQuery): EntitySurvey {
  const all = [...survey.inventories.values()].flatMap(({ entities = [] }) => entities)
  const unknown = [...survey.lastOwners].flatMap(([unit, owner]) => {
    const inventory = survey.inventories.get(owner.uid)
    const lack = (why: string) =>
      `${id === '' ? 'some entities' : JSON.stringify(id)} of ${JSON.stringify(unitLabel(unit))}: ${why}`
    if (inventory === undefined) return lack(whyUnanswered(survey, owner))
    if (inventory.entities === undefined) return lack(`${owner.nodeId} runs skein ${WITHOUT_ENTITY_QUERIES}`)
    const isAnswered = id === '' || all.some((one) => one.name === unitLabel(unit))
    return isAnswered ? [] : lack(`its shard does not run on ${owner.nodeId} now`)
  })
  const exists = (one: EntityActivity) =>
    one.isRunning ||
    one.handling ||
    one.stateBytes !== undefined ||
    one.failures + one.pending + one.parked > 0
  const leaders = new Set([...leadersBy('queued', all), ...leadersBy('failures', all)])
  return {
    entities: id === '' ? [...leaders] : all.filter((one) => name !== '' || exists(one)),
    unknown: [...new Set(unknown)].slice(0, LIMITS.waitersMax),
  }
}

function groupsOf(survey: Survey): Map<string, Group> {
  const groups = new Map<string, Group>()
  const groupOf = (name: string) =>
    getOrCreate(
      groups,
      name,
      (): Group => ({ kind: 'unknown', declaredShards: undefined, statuses: new Map() }),
    )
  const statusesOf = (unit: string) => {
    const [name = '', shard] = unit.split(SHARD_SIGN)
    return getOrCreate(
      groupOf(name).statuses,
      shard === undefined ? shard : Number(shard),
      (): Status[] => [],
    )
  }
  for (const [uid, { nodeId: owner }] of survey.members) {
    const { declared = [], units = [] } = survey.inventories.get(uid) ?? {}
    for (const [name, kind, declaredShards] of declared)
      Object.assign(groupOf(name), { kind, declaredShards })
    for (const [unit, state, why] of units) statusesOf(unit).push({ state, owner, why: why || undefined })
  }
  for (const [unit, owner] of survey.lastOwners) {
    if (!survey.members.has(owner.uid) || survey.inventories.has(owner.uid)) continue
    const statuses = statusesOf(unit)
    if (statuses.length === 0)
      statuses.push({ state: 'unconfirmed', owner: owner.nodeId, why: whyUnanswered(survey, owner) })
  }
  // A coordinator has a lock table even if no member uses locks.
  if (groups.get(LOCK_TABLE_UNIT)?.kind === 'unknown') groups.delete(LOCK_TABLE_UNIT)
  return groups
}

/** Adds the declared units that no member runs. */
function addUnowned(survey: Survey, name: string, group: Group, blocker: string | undefined): void {
  const { declaredShards: length, statuses } = group
  if (length === undefined) return
  for (const shard of length === 0 ? [undefined] : Array.from({ length }, (_, i) => i)) {
    if (statuses.has(shard)) continue
    const last = survey.lastOwners.get(shard === undefined ? name : shardOf(name, shard))
    const why =
      last !== undefined && !survey.members.has(last.uid)
        ? `${last.nodeId} was removed; failover waits for its lease or a standby delay`
        : 'the coordinator has not assigned it yet'
    statuses.set(shard, [{ state: 'waiting', why: blocker ?? why }])
  }
}

function unitRows(name: string, { kind, statuses }: Group): UnitOwnership[] {
  const rows = new Map<string, { status: Status; shards: number[] }>()
  for (const [shard, all] of statuses)
    for (const status of all) {
      const row = getOrCreate(rows, JSON.stringify(status), () => ({ status, shards: [] }))
      if (shard !== undefined) row.shards.push(shard)
    }
  return sorted(rows).map(([, { status, shards }]) => ({
    name,
    kind,
    ...status,
    ...(shards.length > 0 && { shards: shards.sort((a, b) => a - b) }),
  }))
}

function lockRows(survey: Survey, blocker: string | undefined): LockOwnership[] {
  const byName = new Map<string, LockEntry[]>()
  for (const [reporter, { locks }] of survey.inventories)
    for (const entry of locks) {
      const [name, uid] = entry
      // A member's own report takes precedence over the lock table's copy.
      if (uid === reporter || !survey.inventories.has(uid)) getOrCreate(byName, name, () => []).push(entry)
    }
  return sorted(byName).map(([name, entries]) => {
    const claims = entries.map(([, uid, nodeId, fence, waiting]) => ({ uid, nodeId, fence, waiting }))
    const waiters = claims.flatMap(({ nodeId, waiting }) => (waiting > 0 ? nodeId : [])).sort()
    const waiting = claims.reduce((sum, claim) => sum + claim.waiting, 0)
    const row = { name, waiting, waiters: waiters.slice(0, LIMITS.waitersMax) }
    const holder = claims.reduce((a, b) => (b.fence > a.fence ? b : a))
    if (holder.fence === 0) return { ...row, why: blocker ?? 'the lock table has not granted it yet' }
    const why = survey.inventories.has(holder.uid) ? undefined : whyUnanswered(survey, holder)
    return { ...row, holder: holder.nodeId, fence: holder.fence, why }
  })
}

/** Describes a cluster-wide condition that delays assignments. */
function blockerOf({ wait, members }: Survey): string | undefined {
  if (wait !== undefined) return 'exclusive work is blocked'
  const silent = [...members.values()].find(({ reachability }) => reachability !== 'reachable')
  return silent && `it may have to wait for ${silent.nodeId}, which is ${silent.reachability}`
}

function whyUnanswered({ members, failures }: Survey, { uid, nodeId }: UnitOwner): string {
  const member = members.get(uid)
  if (member === undefined || member.status === 'down')
    return `${nodeId} is down; failover waits for its lease`
  if (member.reachability !== 'reachable') return `${nodeId} is ${member.reachability}`
  return `${nodeId} ${failures.get(uid) ?? `was not queried (limit: ${LIMITS.membersMax} members)`}`
}

function getOrCreate<K, V>(map: Map<K, V>, key: K, create: () => NoInfer<V>): V {
  if (!map.has(key)) map.set(key, create())
  return map.get(key) as V
}

function sorted<V>(map: ReadonlyMap<string, V>): [string, V][] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : 1))
}
