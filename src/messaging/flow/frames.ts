/**
 * The bodies of the back-pressure frames: some 64-bit floats, then the key of a *flow*. A flow is the one-way
 * messages from one sender to the queues of a topic, or to those of one subscriber group.
 */

export interface Amount {
  messages: number
  bytes: number
}

export interface FlowReport {
  /** The sender's unfinished messages. */
  readonly queued: Amount
  /** The sender should wait at this many messages. */
  readonly window: number
  /** It may continue up to here if the receiver makes no progress. */
  readonly limit: Amount
  /** A loop's own buffer limits decide when it overflows, so the sender must not refuse messages for it. */
  readonly hasLoop?: boolean
}

const SEPARATOR = '\0'

/** The group of ungrouped subscribers is the empty string. The key of a whole topic is its name. */
export function groupKey(topic: string, group: string): string {
  return topic + SEPARATOR + group
}

/** Whether each message of this flow goes to only one of its queues. */
export function isPooled(key: string): boolean {
  return key.includes(SEPARATOR) && !key.endsWith(SEPARATOR)
}

export function topicOfKey(key: string): string {
  return key.split(SEPARATOR, 1)[0]!
}

export function encodeFlowFrame(key: string, numbers: readonly number[]): Uint8Array {
  const body = Buffer.allocUnsafe(8 * numbers.length + Buffer.byteLength(key))
  for (const [index, value] of numbers.entries()) body.writeDoubleLE(value, 8 * index)
  body.write(key, 8 * numbers.length)
  return body
}

/** The longest key: two names and the separator. */
const KEY_BYTES_MAX = 511

/** Returns undefined for a malformed body. */
export function decodeFlowFrame(
  bytes: Uint8Array,
  count: number,
): { key: string; numbers: number[] } | undefined {
  const keyBytes = bytes.length - 8 * count
  if (keyBytes < 1 || keyBytes > KEY_BYTES_MAX) return undefined
  const body = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const numbers = Array.from({ length: count }, (_, index) => body.readDoubleLE(8 * index))
  if (!numbers.every((value) => Number.isSafeInteger(value) && value >= 0)) return undefined
  return { key: body.toString('utf8', 8 * count), numbers }
}
