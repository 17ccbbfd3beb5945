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

/** Runs a command. Strings in the reply are Buffers. */
export type Send = (
  signal: AbortSignal | undefined,
  command: string,
  ...args: (string | Buffer)[]
) => Promise<unknown>

/** Arguments: the expected etag, the new etag, the record, the bases to keep or '', and optionally a change. */
const SWAP = `
if (redis.call('HGET', KEYS[1], 'etag') or '') ~= ARGV[1] then return 0 end
redis.call('HSET', KEYS[1], 'etag', ARGV[2], 'bytes', ARGV[3], unpack(ARGV, 5))
if ARGV[4] == '' then return 1 end
local bases = cjson.decode(ARGV[4])
for _, field in ipairs(redis.call('HKEYS', KEYS[1])) do
  local claim, version = string.match(field, '^(.+):(%d+)$')
  if claim and tonumber(version) <= (bases[claim] or math.huge) then redis.call('HDEL', KEYS[1], field) end
end
return 1`

const claimOf = ({ fence, owner }: SnapshotPosition) => `${fence}.${owner.uid}`

export function redisChanges(send: Send, timer: RequestTimer): ChangeStore {
  return {
    async swap(key, record, { etag = '', added, retained }) {
      // The oldest version of a claim comes last, and wins.
      const bases = retained?.flatMap((mark) => (mark.base === undefined ? [] : [[claimOf(mark), mark.base]]))
      const next = randomUUID()
      const args = [etag, next, record, bases === undefined ? '' : JSON.stringify(Object.fromEntries(bases))]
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
