/**
 * Keeps a unit's changes as fields of the hash that holds its record. So one script on one key checks the claim
 * and stores a change. A field is named `<fencing token>.<uid>:<version>`.
 */
import { randomUUID } from 'node:crypto'
import { addChecksum, verifyChecksum } from '../../storage/checksummed-value.js'
import { bufferOf } from '../format/entity-table.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { SnapshotPosition } from '../model/backend.js'
import type { ChangeStore } from './object-backend.js'
import type { RequestTimer } from './request-timeouts.js'
import type { StoredVersion } from './stored-record.js'

/** Runs a command. Strings in the reply are Buffers. */
export type Send = (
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

export function redisChanges(send: Send, timer: RequestTimer): ChangeStore {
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
