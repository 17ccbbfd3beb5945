// The public snapshot store for Redis. It implements `ObjectStore` with hashes and Lua scripts.
import { randomUUID } from 'node:crypto'
import { SkeinError } from '../../../base/errors.js'
import { optionsCheck } from '../../../base/options/argument.js'
import { flag } from '../../../base/options/checks.js'
import { claimantOf } from '../model/claimant.js'
import type { SnapshotStore } from '../snapshot-store.js'
import {
  DEFAULT_PREFIX,
  type ObjectSnapshotsOptions,
  SHARED_OPTIONS,
  sharedSnapshots,
  timeoutOf,
} from './object-snapshots.js'
import type { ObjectStore } from './object-store.js'
import { redisChanges, type Send } from './redis-changes.js'
import {
  type IoRedisClient,
  keyPrefixOf,
  type RedisClient,
  readsFromReplicas,
  senderOf,
  withKeyPrefix,
} from './redis-clients.js'
import { keySpaceStore } from './redis-key-spaces.js'
import { checkServer } from './redis-server-check.js'
import { RequestTimer, withTimeouts } from './request-timeouts.js'

export type { IoRedisClient, RedisClient }

export interface RedisSnapshotsOptions extends ObjectSnapshotsOptions {
  /**
   * Accepts a Redis that does not show that it syncs each write to its append-only file. A crash of that server
   * can lose acknowledged saves. Default: false, so claims reject with `ERR_SKEIN_STORAGE`.
   */
  readonly acceptUnsyncedWrites?: boolean | undefined
}

const checkOptionNames = optionsCheck<RedisSnapshotsOptions>({
  ...SHARED_OPTIONS,
  acceptUnsyncedWrites: true,
})

/** A compare-and-swap. Redis runs scripts atomically. */
const PUT = `
local etag = redis.call('HGET', KEYS[1], 'etag')
if ARGV[1] == 'match' and etag ~= ARGV[2] then return 0 end
if ARGV[1] == 'none' and etag then return 0 end
redis.call('HSET', KEYS[1], 'etag', ARGV[3], 'bytes', ARGV[4])
return 1`

/**
 * Stores snapshots of up to 512 MB in Redis, through a client of `redis` or `ioredis`. Redis must keep what
 * it acknowledges: set `appendonly yes`, `appendfsync always` and `maxmemory-policy noeviction`.
 *
 * A failover loses unreplicated snapshots and claims.
 */
export function redisSnapshots(
  client: RedisClient | IoRedisClient,
  options: RedisSnapshotsOptions = {},
): SnapshotStore {
  options = checkOptionNames(options)
  const acceptsUnsynced = flag(options.acceptUnsyncedWrites ?? false, 'acceptUnsyncedWrites')
  const send = senderOf(client)
  const keySpace = (sender: Send) => ({
    store: sharedSnapshots(redisObjects(sender), options, (timer) => redisChanges(sender, timer)),
    objects: withTimeouts(redisObjects(sender), new RequestTimer(timeoutOf(options))),
  })
  const [bare, keyPrefix] = [keySpace(send), keyPrefixOf(client)]
  const store =
    keyPrefix === undefined
      ? bare.store
      : keySpaceStore(bare, keySpace(withKeyPrefix(send, keyPrefix)), options.prefix ?? DEFAULT_PREFIX)
  return {
    claim: async (unit, owner, fence) => {
      if (readsFromReplicas(client))
        claimantOf(owner)?.warn(
          'replicaReads',
          "the client's option scaleReads is not supported, because a unit could start from a replica's older state. Use a client with scaleReads: 'master'",
        )
      await checkServer(send, timeoutOf(options), acceptsUnsynced)
      return store.claim(unit, owner, fence)
    },
    history: (unit, reader) => store.history(unit, reader),
    close: () => store.close(),
  }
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
