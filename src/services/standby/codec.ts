/**
 * The JSON form of calls to a copy, and of their answers. The field names are the keys on the wire, and never
 * change. Each decoder returns undefined for anything that does not fit.
 */
import { readUtf8 } from '../../platform/utf8.js'
import { type Answer, type Call, STANDBY_LIMITS } from './protocol/messages.js'

export const encode = (message: Call | Answer): string => JSON.stringify(message)

const isCount = (value: unknown) => Number.isSafeInteger(value) && (value as number) >= 0
const isValue = (value: unknown) =>
  Array.isArray(value) && value.every((field) => typeof field === 'string' || isCount(field))
const isEntry = (entry: unknown) => Array.isArray(entry) && typeof entry[0] === 'string' && isValue(entry[1])
const isDeletion = (entry: unknown) =>
  Array.isArray(entry) && typeof entry[0] === 'string' && entry[1] === null
const isChange = (entry: unknown) => isDeletion(entry) || isEntry(entry)
const isPage = (list: unknown, test: (entry: unknown) => boolean) =>
  Array.isArray(list) && list.length <= STANDBY_LIMITS.pageEntries && list.every(test)

function parse(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(readUtf8(bytes, 0, bytes.length))
  } catch {
    return undefined
  }
}

function hasFields(call: Call): boolean {
  switch (call.type) {
    case 'update':
      return isCount(call.number) && typeof call.isFirst === 'boolean' && isPage(call.changes, isChange)
    case 'seal':
      return isCount(call.of) && call.of < call.term && isCount(call.offset)
    case 'drop':
      return isCount(call.below)
    default:
      return false
  }
}

export const decodeCall = (bytes: Uint8Array): Call | undefined => readCall(parse(bytes))

export function readCall(value: unknown): Call | undefined {
  const call = value as Call | null | undefined
  return typeof call?.history === 'string' && isCount(call.term) && hasFields(call) ? call : undefined
}

export function decodeAnswer(bytes: Uint8Array): Answer | undefined {
  const answer = parse(bytes)
  return typeof answer === 'boolean' || isPage(answer, isEntry) ? (answer as Answer) : undefined
}
