/**
 * The fast path of a lane for a *run*: consecutive one-way messages of one topic within one read. The first
 * message takes the general path, which resolves the topic and checks the limits. The rest skip those steps.
 * Any other frame, valid or not, ends the run and is left to the lane.
 */
import { BODY_AT, DATA_HEADER_BYTES, KIND_AT, SEQUENCE_AT, TOPIC_AT } from '../../wire/data-frame.js'
import { DATA_LIMITS } from '../limits.js'
import type { Lane } from './lane.js'

const { frameBodyBytesMax } = DATA_LIMITS

/** Whether the frame at `next` has the topic, kind, flags and lane of the frame at `first`. */
export function continuesRun(view: DataView, first: number, next: number): boolean {
  return (
    view.getInt32(next + TOPIC_AT, true) === view.getInt32(first + TOPIC_AT, true) &&
    view.getInt32(next + KIND_AT, true) === view.getInt32(first + KIND_AT, true)
  )
}

/**
 * Delivers the run that continues at `from`, and returns its size in bytes. `from` and `to` are offsets in
 * `view`, which covers the whole buffer of `bytes`.
 */
export function readRun<T>(
  lane: Lane<T>,
  topic: T,
  view: DataView,
  bytes: Uint8Array,
  from: number,
  to: number,
): number {
  const receiver = lane.receiver.receiverOfRun?.(lane, topic)
  if (receiver === undefined) return 0
  const { socket, incoming } = lane
  const { buffer } = view
  const topicNumber = view.getInt32(from + TOPIC_AT, true)
  const head = view.getInt32(from + KIND_AT, true)
  let at = from
  // A handler may close the socket, mute the lane or detach the buffer.
  while (to - at >= BODY_AT && lane.socket === socket && lane.isMuted === false && bytes.length > 0) {
    const size = view.getInt32(at, true) - DATA_HEADER_BYTES
    if (size < 0 || size > frameBodyBytesMax || at + BODY_AT + size > to) break
    if (view.getInt32(at + TOPIC_AT, true) !== topicNumber || view.getInt32(at + KIND_AT, true) !== head)
      break
    if (view.getUint32(at + SEQUENCE_AT, true) !== incoming.expected || !receiver.mayContinue()) break
    incoming.count(BODY_AT + size)
    receiver.onMessage(new Uint8Array(buffer, at + BODY_AT, size), size)
    at += BODY_AT + size
  }
  return at - from
}
