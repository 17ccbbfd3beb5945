// The public snapshot store for Redis. It implements `ObjectStore` with hashes and Lua scripts.
import { randomUUID } from 'node:crypto'
import { SkeinError } from '../../../errors.js'
import { InvalidOptionError } from '../../../options/invalid-option.js'
import type { SnapshotStore } from '../snapshot-store.js'
import { type ObjectSnapshotsOptions, sharedSnapshots, timeoutOf } from './object-snapshots.js'
import type { ObjectStore } from './object-store.js'
import { redisChanges, type Send } from './redis-changes.js'
import { timedRequest } from './request-timeouts.js'

/** A connected client of the package `redis`, version 5 or later. */
export interface RedisClient {
  sendCommand(
    args: readonly (string | Buffer)[],
    options?: { readonly typeMapping?: Readonly<Record<number, unknown>> },
  ): Promise<unknown>
}

/** A client of the package `ioredis`. */
export interface IoRedisClient {
  callBuffer(command: string, ...args: (string | Buffer)[]): Promise<unknown>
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
export function redisSnapshots(
  client: RedisClient | IoRedisClient,
  options: RedisSnapshotsOptions = {},
): SnapshotStore {
  const send = senderOf(client)
  const store = sharedSnapshots(redisObjects(send), options, (timer) => redisChanges(send, timer))
  return {
    claim: async (...args) => {
      await refuseEviction(send, timeoutOf(options))
      return store.claim(...args)
    },
    history: (unit) => store.history(unit),
    close: () => store.close(),
  }
}

/**
 * Safety: if Redis evicted a claim, an earlier owner could write again. The policy can change at run time, so
 * each claim checks it. The check is skipped if INFO returns an error, for example because the client may not
 * run it.
 */
async function refuseEviction(send: Send, timeoutMs: number): Promise<void> {
  const answer = await timedRequest('INFO', timeoutMs, (signal) =>
    send(signal, 'INFO', 'memory').catch(() => ''),
  )
  const facts = new Map(
    `${answer}`.split(/\r?\n/).map((line) => line.split(':', 2) as [string, string | undefined]),
  )
  const policy = facts.get('maxmemory_policy')
  if (policy?.startsWith('allkeys-') !== true || facts.get('maxmemory') === '0') return
  throw new SkeinError(
    'ERR_SKEIN_STORAGE',
    `Redis evicts any key when its memory is full (maxmemory-policy ${policy}), and could lose the ownership of units; nothing was claimed. Set maxmemory-policy to noeviction, or use a Redis that is not a cache`,
    { retryable: true },
  )
}

function senderOf(client: RedisClient | IoRedisClient): Send {
  // Check this first: `ioredis` also has a `sendCommand`, with other parameters.
  if (isIoRedis(client))
    return (_signal, command, ...args) => client.callBuffer(command.toLowerCase(), ...args)
  // The cluster and sentinel clients of `redis` take the command as their third and second argument.
  if (client?.sendCommand?.length > 2)
    throw new InvalidOptionError(
      'client',
      'a cluster or sentinel client',
      'a client from createClient() of redis, or a client of ioredis',
    )
  return (abortSignal, ...args) => {
    const options = { typeMapping: { [BLOB]: Buffer }, abortSignal }
    return client.sendCommand(args, options)
  }
}

function isIoRedis(client: RedisClient | IoRedisClient): client is IoRedisClient {
  return typeof (client as Partial<IoRedisClient> | undefined)?.callBuffer === 'function'
}

function redisObjects(send: Send): ObjectStore {
  return {
    get: async (key, signal) => {
      const answer = await send(signal, 'HMGET', key, 'etag', 'bytes')
      const [etag, bytes] = answer as [Buffer | null, Buffer | null]
      if (etag === null || bytes === null) return undefined
      if (Buffer.isBuffer(bytes)) return { etag: etag.toString(), bytes }
      const need = 'a client of the package redis, version 5 or later, or of ioredis'
      throw new SkeinError(
        'ERR_SKEIN_STORAGE',
        `the client returns strings instead of bytes: redisSnapshots requires ${need}`,
      )
    },
    put: async (key, bytes, { ifMatch, ifNoneMatch }, signal) => {
      const condition = ifMatch !== undefined ? 'match' : ifNoneMatch !== undefined ? 'none' : 'any'
      const value = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
      return (
        Number(await send(signal, 'EVAL', PUT, '1', key, condition, ifMatch ?? '', randomUUID(), value)) === 1
      )
    },
    delete: async (key, signal) => {
      await send(signal, 'DEL', key)
    },
  }
}
