/** The public snapshot store for Redis. It implements `ObjectStore` with hashes and Lua scripts. */
import { randomUUID } from 'node:crypto'
import { errorText, SkeinError } from '../../../base/errors.js'
import { optionsCheck } from '../../../base/options/argument.js'
import { flag } from '../../../base/options/checks.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { addChecksum, verifyChecksum } from '../../storage/checksummed-value.js'
import { bufferOf } from '../format/entity-table.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { SnapshotPosition } from '../model/backend.js'
import { claimantOf } from '../model/claimant.js'
import type { SnapshotStore } from '../snapshot-store.js'
import type { ChangeStore } from './object-backend.js'
import {
  DEFAULT_PREFIX,
  type ObjectSnapshotsOptions,
  SHARED_OPTIONS,
  sharedSnapshots,
  timeoutOf,
} from './object-snapshots.js'
import type { ObjectStore } from './object-store.js'
import { PrefixMarker } from './prefix-marker.js'
import { keySpaceStore } from './redis-key-spaces.js'
import { RequestTimer, timedRequest, withTimeouts } from './request-timeouts.js'
import type { StoredVersion } from './stored-record.js'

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
  const [prefix, keyPrefix] = [options.prefix ?? DEFAULT_PREFIX, keyPrefixOf(client)]
  // `ioredis` adds its prefix to raw commands, and `redis` does not.
  const prefixed = isIoRedis(client) || keyPrefix.length === 0 ? send : withKeyPrefix(send, keyPrefix)
  const objectsOf = (sender: Send) => withTimeouts(redisObjects(sender), new RequestTimer(timeoutOf(options)))
  const marker = new PrefixMarker(objectsOf(prefixed), prefix, `${keyPrefix}`)
  const keySpace = (sender: Send) => ({
    store: sharedSnapshots(redisObjects(sender), options, (timer) => redisChanges(sender, timer), marker),
    objects: objectsOf(sender),
  })
  const bare = keySpace(send)
  const store = prefixed === send ? bare.store : keySpaceStore(bare, keySpace(prefixed), prefix)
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

// Sends commands through a client of `redis` or `ioredis`, as the application has configured it.

/** A connected client of the package `redis`, version 5 or later. */
interface RedisClient {
  sendCommand(
    args: readonly (string | Buffer)[],
    options?: { readonly typeMapping?: Readonly<Record<number, unknown>> },
  ): Promise<unknown>
}

/** A client of the package `ioredis`. */
interface IoRedisClient {
  callBuffer(command: string, ...args: (string | Buffer)[]): Promise<unknown>
}

type Client = RedisClient | IoRedisClient

/** The options that raw commands do not honour, or that endanger the store. */
interface Configured {
  /** A pool of `redis` has no `options`. */
  readonly _keyPrefix?: string | Buffer
  readonly options?: {
    readonly keyPrefix?: string | Buffer
    readonly enableAutoPipelining?: boolean
    readonly scaleReads?: unknown
  }
}

/** The RESP type of a bulk string. Mapping it to Buffer keeps replies binary. */
const BLOB = 36

/** Throws `ERR_SKEIN_INVALID_OPTION` for a kind of client that cannot work. */
function senderOf(client: Client): Send {
  // Check this first: `ioredis` also has a `sendCommand`, with other parameters.
  if (isIoRedis(client)) return ioRedisSender(client)
  const expected = 'a client from createClient() of redis, or a client of ioredis'
  // The cluster and sentinel clients of `redis` take the command as their third and second argument.
  if (client?.sendCommand?.length > 2)
    throw new InvalidOptionError('client', 'a cluster or sentinel client', expected)
  if (client?.constructor?.name === 'RedisLegacyClient')
    throw new InvalidOptionError('client', 'a legacy() client', expected)
  return (abortSignal, ...args) => {
    const options = { typeMapping: { [BLOB]: Buffer }, abortSignal }
    return client.sendCommand(args, options)
  }
}

function isIoRedis(client: Client): client is IoRedisClient {
  return typeof (client as Partial<IoRedisClient> | undefined)?.callBuffer === 'function'
}

function ioRedisSender(client: IoRedisClient): Send {
  // With automatic pipelining, `callBuffer` loses the name of its command.
  if ((client as Configured).options?.enableAutoPipelining)
    return (_signal, command, ...args) =>
      Reflect.get(client, `${command.toLowerCase()}Buffer`).apply(client, args)
  return (_signal, command, ...args) => client.callBuffer(command.toLowerCase(), ...args)
}

function keyPrefixOf(client: Client): Buffer {
  const { _keyPrefix, options } = (client ?? {}) as Configured
  return Buffer.from(_keyPrefix ?? options?.keyPrefix ?? '')
}

/** For commands with exactly one key. */
function withKeyPrefix(send: Send, keyPrefix: Buffer): Send {
  return (signal, command, ...args) => {
    const at = command === 'EVAL' ? 2 : 0
    return send(signal, command, ...args.with(at, Buffer.concat([keyPrefix, Buffer.from(args[at]!)])))
  }
}

function readsFromReplicas(client: Client): boolean {
  return ((client as Configured).options?.scaleReads ?? 'master') !== 'master'
}

// Refuses a Redis that may lose what it has acknowledged. Settings can change at run time, so each claim checks.

type Facts = ReadonlyMap<string, string | undefined>

const SYNC_REMEDY =
  'On the running server, use CONFIG SET for appendonly yes, appendfsync always and no-appendfsync-on-rewrite no. Change the configuration file only once INFO shows aof_rewrite_in_progress:0, or Redis restarts empty. Or accept the risk with acceptUnsyncedWrites: true'

/** Managed servers and ACLs often deny CONFIG, and some deny INFO. The check uses what the other one shows. */
async function checkServer(send: Send, timeoutMs: number, acceptsUnsynced: boolean): Promise<void> {
  // Safety: INFO comes last, so that a lost connection cannot pass for a denied CONFIG.
  const [append, memory, info] = await timedRequest('INFO', timeoutMs, (signal) =>
    Promise.allSettled([
      send(signal, 'CONFIG', 'GET', '*append*'),
      send(signal, 'CONFIG', 'GET', 'maxmemory*'),
      send(signal, 'INFO'),
    ]),
  )
  const facts: Facts = new Map([
    ...(info.status === 'fulfilled' ? infoFields(info.value) : []),
    ...[append, memory].flatMap((config) => (config.status === 'fulfilled' ? settingsIn(config.value) : [])),
  ])
  refuseEviction(facts)
  if (!acceptsUnsynced) refuseUnsynced(facts, info.status === 'rejected' ? info.reason : undefined)
}

/** Safety: if Redis evicted a claim, an earlier owner could write again. */
function refuseEviction(facts: Facts): void {
  const policy = facts.get('maxmemory-policy') ?? facts.get('maxmemory_policy')
  if (policy?.startsWith('allkeys-') !== true || facts.get('maxmemory') === '0') return
  throw refusal(
    `Redis evicts any key when its memory is full (maxmemory-policy ${policy}), and could lose the ownership of units`,
    'Set maxmemory-policy to noeviction, or use a Redis that is not a cache',
  )
}

function refuseUnsynced(facts: Facts, infoError: unknown): void {
  const appendOnly = facts.get('appendonly') ?? facts.get('aof_enabled')
  if (appendOnly === undefined)
    throw refusal(
      `Redis does not show whether it has an append-only file${infoError ? ` (${errorText(infoError)})` : ''}`,
      'Check the connection and allow INFO, or accept the risk of lost saves with acceptUnsyncedWrites: true',
      infoError,
    )
  const sync = facts.get('appendfsync') ?? 'always'
  const lossy = (setting: string) =>
    refusal(`Redis loses acknowledged saves in a crash (${setting})`, SYNC_REMEDY)
  if (appendOnly !== 'yes' && appendOnly !== '1') throw lossy('appendonly no')
  if (sync !== 'always') throw lossy(`appendfsync ${sync}`)
  if (facts.get('no-appendfsync-on-rewrite') === 'yes') throw lossy('no-appendfsync-on-rewrite yes')
  // Redis reports `appendonly yes` at once, but has no valid file until the first rewrite has ended.
  const rewrites = ['aof_rewrite_in_progress', 'aof_rewrite_scheduled'].some(
    (name) => facts.get(name) === '1',
  )
  if (rewrites && facts.get('aof_base_size') === '0')
    throw refusal(
      'Redis may lose acknowledged saves until the first rewrite of its append-only file has ended',
      'Wait for that, and do not restart Redis meanwhile',
    )
}

function refusal(what: string, remedy: string, cause?: unknown): SkeinError {
  return new SkeinError('ERR_SKEIN_STORAGE', `${what}; nothing was claimed. ${remedy}`, {
    cause,
    retryable: true,
  })
}

function infoFields(reply: unknown): (readonly [string, string | undefined])[] {
  return `${reply}`.split(/\r?\n/).map((line) => line.split(':', 2) as [string, string | undefined])
}

/** RESP2 replies with a list of names and values, and RESP3 with a map. */
function settingsIn(reply: unknown): (readonly [string, string])[] {
  const words: unknown[] = Array.isArray(reply) ? reply : Object.entries(reply ?? {}).flat()
  return words.flatMap((name, i) => (i % 2 === 0 ? [[`${name}`, `${words[i + 1]}`] as const] : []))
}

/** Runs a command. Strings in the reply are Buffers. */
type Send = (
  signal: AbortSignal | undefined,
  command: string,
  ...args: (string | Buffer)[]
) => Promise<unknown>

/**
 * Arguments: the expected etag, the new etag, the record, the ranges to keep or '', and optionally a change.
 * A user whose ACL lacks HKEYS or HDEL deletes changes by writing the hash again without them.
 */
const SWAP = `
if (redis.call('HGET', KEYS[1], 'etag') or '') ~= ARGV[1] then return 0 end
redis.call('HSET', KEYS[1], 'etag', ARGV[2], 'bytes', ARGV[3], unpack(ARGV, 5))
if ARGV[4] == '' then return 1 end
local ranges = cjson.decode(ARGV[4])

local function deleteFields()
  local fields = redis.pcall('HKEYS', KEYS[1])
  if fields.err then return false end
  for _, field in ipairs(fields) do
    local claim, version = string.match(field, '^(.+):(%d+)$')
    local isUnused = claim and (not ranges[claim] or tonumber(version) <= ranges[claim].base)
    if isUnused and redis.pcall('HDEL', KEYS[1], field) ~= 1 then return false end
  end
  return true
end
if deleteFields() then return 1 end

local kept = { etag = ARGV[2], bytes = ARGV[3] }
for claim, range in pairs(ranges) do
  for version = range.base + 1, range.last do
    local field = string.format('%s:%d', claim, version)
    kept[field] = redis.call('HGET', KEYS[1], field) or nil
  end
end
redis.pcall('DEL', KEYS[1])
for field, value in pairs(kept) do redis.call('HSET', KEYS[1], field, value) end
return 1`

const claimOf = ({ fence, owner }: SnapshotPosition) => `${fence}.${owner.uid}`

/** The changes that these versions need, by claim. `versions` is sorted newest first. */
function rangesOf(versions: readonly StoredVersion[]) {
  const ranges: Record<string, { readonly base: number; readonly last: number }> = {}
  for (const mark of versions) {
    const claim = claimOf(mark)
    if (mark.base !== undefined)
      ranges[claim] = { base: mark.base, last: ranges[claim]?.last ?? mark.version }
  }
  return ranges
}

/**
 * Keeps a unit's changes as fields of the hash that holds its record. So one script on one key checks the claim
 * and stores a change. A field is named `<fencing token>.<uid>:<version>`.
 */
function redisChanges(send: Send, timer: RequestTimer): ChangeStore {
  return {
    async swap(key, record, { etag = '', added, retained }) {
      const next = randomUUID()
      const args = [etag, next, record, retained === undefined ? '' : JSON.stringify(rangesOf(retained))]
      if (added !== undefined) {
        const field = `${claimOf(added.mark)}:${added.mark.version}`
        args.push(field, bufferOf(addChecksum(field, added.change)))
      }
      const bytes = record.length + (added?.change.length ?? 0)
      const answer = await timer.write(key, bytes, (signal) => send(signal, 'EVAL', SWAP, '1', key, ...args))
      return Number(answer) === 1 ? next : undefined
    },
    hasObject: async (key) =>
      (await timer.read(key, false, (signal) => send(signal, 'HGET', key, 'etag'))) !== null,
    async read(key, mark, base) {
      const changes: Uint8Array[] = []
      for (let first = base + 1; first <= mark.version; first += SNAPSHOT_LIMITS.groupRecordsMax) {
        const length = Math.min(SNAPSHOT_LIMITS.groupRecordsMax, mark.version + 1 - first)
        const fields = Array.from({ length }, (_, i) => `${claimOf(mark)}:${first + i}`)
        const values = (await timer.read(key, true, (signal) =>
          send(signal, 'HMGET', key, ...fields),
        )) as (Buffer | null)[]
        for (const [i, field] of fields.entries()) {
          const change = verifyChecksum(field, values[i] ?? new Uint8Array())
          if (change === undefined) return undefined
          changes.push(change)
        }
      }
      return changes
    },
  }
}
