/** Records and messages of the directory, as another node would have made them. */
import type { JsonValue } from '../../../src/services/directory/directory.js'
import { DIRECTORY_LIMITS } from '../../../src/services/directory/limits.js'
import type { DirectoryMessage, WireRecord } from '../../../src/services/directory/replica-io.js'

export const DAY_MS = DIRECTORY_LIMITS.removedKeepMs

/** Without a value, builds a tombstone. */
export function carried(key: string, value?: JsonValue, version = 1, removedForMs = 0): WireRecord {
  return { record: { key, value, version, author: 'n2' }, text: JSON.stringify(value) ?? '', removedForMs }
}

export function records(
  list: readonly WireRecord[],
  part: 'news' | 'more' | 'last' = 'news',
  digest = 7n,
): DirectoryMessage {
  return { type: 'records', records: list, part, digest }
}

export function compare(digest: bigint, { isWhole = true, isAnswer = false } = {}): DirectoryMessage {
  return { type: 'compare', digest, isWhole, isAnswer }
}
