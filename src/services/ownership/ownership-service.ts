/** Queries members for their units and locks on demand. It sends nothing until an operator asks. */

import type { Uid } from '../../base/address.js'
import { isSkeinError, SkeinError } from '../../base/errors.js'
import { optionsCheck } from '../../base/options/argument.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import type { Ownership, OwnershipOptions } from '../../cluster/diagnostics/ownership.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Member } from '../../membership/model/model.js'
import { RequestDeclined } from '../../messaging/failures.js'
import type { Directory } from '../directory/directory.js'
import { TABLE_UNIT } from '../locks/protocol.js'
import { ownerOf, UNIT_PREFIX, type UnitOwner } from '../units/delivery/locate.js'
import { decodeInventory, type Inventory } from './inventory.js'
import { OWNERSHIP_LIMITS as LIMITS } from './limits.js'
import { mergeOwnership } from './merge.js'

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
  readonly #queries = new Map<string, Promise<Ownership>>()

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
    const running = this.#queries.get(prefix)
    if (running !== undefined) return running
    if (this.#queries.size >= LIMITS.queriesMax) {
      const message = `${LIMITS.queriesMax} ownership queries are already running; retry in a few seconds`
      throw new SkeinError('ERR_SKEIN_BUSY', message, { retryable: true })
    }
    const query = this.#survey(prefix).finally(() => this.#queries.delete(prefix))
    this.#queries.set(prefix, query)
    return query
  }

  async #survey(prefix: string): Promise<Ownership> {
    const { runtime, inventory, coordinator, waitText } = this.#sources
    const { cluster } = runtime
    const { self, members: all } = cluster.state
    const members = new Map([...all, self].map((member) => [member.uid, member]))
    const lastOwners = this.#lastOwners(prefix)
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
    await Promise.all(targetsOf(self.uid, members, lastOwners, coordinator()).map(ask))
    return mergeOwnership({ prefix, members, inventories, failures, lastOwners, wait: waitText() })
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

/** Selects the reachable members to query: first the coordinator for its lock table, then known owners. */
function targetsOf(
  self: Uid,
  members: Map<Uid, Member>,
  lastOwners: Map<string, UnitOwner>,
  coordinator: Uid | undefined,
): Uid[] {
  const uids = [...lastOwners.values(), ...members.values()].map(({ uid }) => uid)
  return [...new Set([coordinator ?? self, ...uids])]
    .filter((uid) => uid !== self && members.get(uid)?.reachability === 'reachable')
    .slice(0, LIMITS.membersMax)
}

function failureText(error: unknown): string {
  return isSkeinError(error) ? `did not answer (${error.code})` : 'sent a malformed report'
}
