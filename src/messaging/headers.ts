/** Texts that travel beside a message, in a frame before it. Nodes of 9bb8f11 pass that frame over, and take the message without them. */
import { InvalidOptionError } from '../options/invalid-option.js'
import { MESSAGING_LIMITS } from './limits.js'

/** Names are as they were written: letter case counts. */
export type MessageHeaders = Readonly<Record<string, string>>

/** Without a prototype, as all that arrive: no name that a peer sends, or leaves out, stands for something else. */
export const NO_HEADERS: MessageHeaders = Object.freeze(Object.create(null))

const DECODER = new TextDecoder('utf-8', { fatal: true })

/** Undefined where there are none. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function encodeHeaders(headers: MessageHeaders | undefined): Uint8Array | undefined {
  if (headers === undefined) return undefined
  const json = JSON.stringify({ ...checkHeaders(headers) })
  if (json === '{}') return undefined
  const bytes = Buffer.from(json)
  const { headersBytesMax } = MESSAGING_LIMITS
  if (bytes.length <= headersBytesMax) return bytes
  throw new InvalidOptionError('headers', `${bytes.length} bytes`, `at most ${headersBytesMax} as JSON`)
}

/** Throws `ERR_SKEIN_INVALID_OPTION`. Values are not shown: they may be credentials. */
export function checkHeaders(headers: unknown): MessageHeaders {
  if (!isRecord(headers)) throw new InvalidOptionError('headers', typeof headers, 'a plain object of strings')
  for (const name of Object.keys(headers)) {
    const value = (headers as Record<string, unknown>)[name]
    if (typeof value !== 'string') throw new InvalidOptionError(`headers.${name}`, typeof value, 'a string')
  }
  return headers as MessageHeaders
}

/** Undefined for what no node would have sent. */
export function decodeHeaders(bytes: Uint8Array): MessageHeaders | undefined {
  if (bytes.length > MESSAGING_LIMITS.headersBytesMax) return undefined
  try {
    const headers = checkHeaders(JSON.parse(DECODER.decode(bytes)))
    return Object.freeze(Object.setPrototypeOf(headers, null))
  } catch {
    return undefined
  }
}

/** A `Map` and the `Headers` of fetch have no entries of their own, and would go as none. */
function isRecord(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !(Symbol.iterator in value)
}
