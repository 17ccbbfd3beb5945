/** Addresses sharded entities from any member or client, whether or not it hosts them. */
import { SkeinError } from '../../../base/errors.js'
import { optionsCheck, refuseOptions } from '../../../base/options/argument.js'
import { integer, text } from '../../../base/options/checks.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import type { ShellClock } from '../../../base/time/clock.js'
import { sleep } from '../../../base/time/delays.js'
import { callTimeout } from '../../../messaging/check-options.js'
import { shardOf } from '../allocation/offer.js'
import { hashOf } from '../allocation/placement.js'
import type { Hindrance } from '../delivery/errors.js'
import type { Unit } from '../delivery/unit.js'
import { UNIT_LIMITS } from '../limits.js'
import { type EntityList, entityList } from './entity-list.js'

export interface ShardedProxyOptions {
  /** The number of shards on the hosts. If it is given, the proxy does not wait for a host to start. */
  readonly shards?: number | undefined
  /** How long to wait for the first host. Default: 60,000. */
  readonly timeoutMs?: number | undefined
}

/** Reaches the entities of one name, wherever they run. */
export interface ShardedProxy {
  readonly name: string
  /** Throws `ERR_SKEIN_INVALID_OPTION`. */
  entity(id: string): Unit
  /** Lists the entities that run or have saved state, on all nodes. It starts none. */
  entities(): EntityList
}

/** Sends messages to units. */
export interface UnitSender {
  unit(name: string): Unit
  /** Returns a function that creates the proxies for the entities of a shard. */
  shard(name: string): (id: string) => Unit
}

const TIMEOUT_MS = 60_000
const POLL_MS = 50
const ADVICE = 'Call sharded() with this name on a member. Pass `shards` to skip the wait'

export const shardCount = integer(1, UNIT_LIMITS.shardsMax)
const entityId = text(UNIT_LIMITS.entityBytesMax)
const checkNames = optionsCheck<ShardedProxyOptions>({ shards: true, timeoutMs: true })

export function shardNumberOf(id: string, shards: number): number {
  return hashOf(id) % shards
}

export function proxyOf(sender: UnitSender, name: string, shards: number): ShardedProxy {
  const all = () => Array.from({ length: shards }, (_, shard) => shardOf(name, shard))
  const proxyFactories: ((id: string) => Unit)[] = new Array(shards)
  return {
    name,
    entity: (id, extra?: unknown) => {
      if (extra !== undefined) refuseOptions(extra)
      const shard = shardNumberOf(entityId(id, 'id'), shards)
      proxyFactories[shard] ??= sender.shard(shardOf(name, shard))
      return proxyFactories[shard](id)
    },
    entities: () => entityList(all(), (shard) => sender.unit(shard)),
  }
}

export interface ProxyPorts {
  readonly post: UnitSender
  readonly clock: ShellClock
  /** The number of shards that the hosts have recorded. Throws if the caller has closed. */
  hostedShards(): Promise<number | undefined>
  hindrance(): Hindrance
}

export async function openProxy(
  name: string,
  options: ShardedProxyOptions,
  ports: ProxyPorts,
): Promise<ShardedProxy> {
  const { clock } = ports
  text(UNIT_LIMITS.nameBytesMax)(name, 'name')
  options = checkNames(options)
  const given = options.shards === undefined ? undefined : shardCount(options.shards, 'shards')
  const timeoutMs = callTimeout(options.timeoutMs ?? TIMEOUT_MS, 'timeoutMs')
  const untilMs = clock.nowMs() + timeoutMs + (ports.hindrance().extraMs ?? 0)
  while (clock.nowMs() <= untilMs) {
    const shards = (await ports.hostedShards()) ?? given
    if (given !== undefined && given !== shards)
      throw new InvalidOptionError('shards', given, `${shards}, as on the hosts of ${name}`)
    if (shards !== undefined) return proxyOf(ports.post, name, shards)
    const { refusal } = ports.hindrance()
    if (refusal !== undefined) throw new SkeinError('ERR_SKEIN_INVALID_OPTION', refusal)
    await sleep(clock, POLL_MS)
  }
  const { wait, note } = ports.hindrance()
  const what = `${JSON.stringify(name)} within ${timeoutMs} ms`
  const why =
    note === undefined
      ? `no member has started a shard of ${what}${wait === undefined ? `. ${ADVICE}` : `: ${wait}`}`
      : `this node has found no shard of ${what}: ${note}. Also check that a member calls sharded() with this name`
  throw new SkeinError('ERR_SKEIN_TIMEOUT', why, { retryable: true })
}
