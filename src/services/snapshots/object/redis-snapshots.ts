// The public snapshot store for Redis. It implements `ObjectStore` with hashes and a Lua script.
import { randomUUID } from 'node:crypto'
import { SkeinError } from '../../../errors.js'
import { InvalidOptionError } from '../../../options/invalid-option.js'
import type { SnapshotStore } from '../snapshot-store.js'
import { type ObjectSnapshotsOptions, objectSnapshots } from './object-snapshots.js'
import type { ObjectStore } from './object-store.js'

/** A connected client of the package `redis`, version 5 or later. */
export interface RedisClient {
  sendCommand(
    words: readonly (string | Buffer)[],
    options?: { readonly typeMapping?: Readonly<Record<number, unknown>> },
  ): Promise<unknown>
}

export type RedisSnapshotsOptions = ObjectSnapshotsOptions

/** The RESP type of a bulk string. Mapping it to Buffer keeps replies binary. */
const BLOB = 36

/** A compare-and-swap. Redis runs scripts atomically. */
const PUT = `
local etag = redis.call('HGET', KEYS[1], 'etag')
if ARGV[1] == 'match' and etag ~= ARGV[2] then return 0 end
if ARGV[1] == 'none' and etag then return 0 end
redis.call('HSET', KEYS[1], 'etag', ARGV[3], 'bytes', ARGV[4])
return 1`

/**
 * Stores snapshots of up to 512 MB in Redis, through a client of `redis` or `ioredis`. Redis must not evict
 * keys: set `maxmemory-policy noeviction`.
 *
 * Durability is that of the server. With `appendfsync always`, a saved snapshot is on its disk. With
 * `everysec`, a crash can lose the last second. A failover loses unreplicated snapshots and claims.
 */
export function redisSnapshots(client: RedisClient, options: RedisSnapshotsOptions = {}): SnapshotStore {
  // The cluster and sentinel clients of `redis` take the command as their third and second argument.
  if (client?.sendCommand?.length > 2)
    throw new InvalidOptionError(
      'client',
      'one of several servers',
      'a client of one server, by createClient',
    )
  const store = objectSnapshots(redisObjects(client), options)
  return {
    claim: async (...given) => {
      await refuseEviction(client)
      return store.claim(...given)
    },
    history: (unit) => store.history(unit),
    close: () => store.close(),
  }
}

/**
 * Safety: if Redis evicted a claim, an earlier owner could write again. The policy can change at run time, so
 * each claim checks it. The check is skipped if the client may not run INFO.
 */
async function refuseEviction(client: RedisClient): Promise<void> {
  const answer = await client.sendCommand(['INFO', 'memory']).catch(() => '')
  const facts = new Map(
    `${answer}`.split(/\r?\n/).map((line) => line.split(':', 2) as [string, string | undefined]),
  )
  const policy = facts.get('maxmemory_policy')
  if (policy?.startsWith('allkeys-') !== true || facts.get('maxmemory') === '0') return
  throw new SkeinError(
    'ERR_SKEIN_STORAGE',
    `Redis evicts any key when its memory is full (maxmemory-policy ${policy}), and would forget who has which unit; nothing was claimed. Set maxmemory-policy to noeviction, or use a Redis that is no cache`,
    { retryable: true },
  )
}

function redisObjects(client: RedisClient): ObjectStore {
  const ask = (...words: (string | Buffer)[]) =>
    client.sendCommand(words, { typeMapping: { [BLOB]: Buffer } })
  return {
    get: async (key) => {
      const answer = await ask('HMGET', key, 'etag', 'bytes')
      const [etag, bytes] = answer as [Buffer | null, Buffer | null]
      if (etag === null || bytes === null) return undefined
      if (Buffer.isBuffer(bytes)) return { etag: etag.toString(), bytes }
      const need = 'a client of the package redis, version 5 or later'
      throw new SkeinError(
        'ERR_SKEIN_STORAGE',
        `the client gives texts for bytes: redisSnapshots takes ${need}`,
      )
    },
    put: async (key, bytes, { ifMatch, ifNoneMatch }) => {
      const condition = ifMatch !== undefined ? 'match' : ifNoneMatch !== undefined ? 'none' : 'any'
      const value = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
      return (await ask('EVAL', PUT, '1', key, condition, ifMatch ?? '', randomUUID(), value)) === 1
    },
    delete: async (key) => {
      await ask('DEL', key)
    },
  }
}
