/**
 * Moves the frames that were queued while a lane had no usable socket into the lane's next epoch. The peer cannot have
 * seen them, so its loss of the old stream does not concern them.
 */
import { DataKind } from '../../wire/data-frame.js'
import type { Lane } from './lane.js'

interface QueuedFrame {
  readonly kind: number
  readonly flags: number
  readonly topic: string
  readonly correlation: number
  readonly body: Uint8Array
}

/** Removes those frames from the outbox. The lane must then be abandoned. */
export function takeQueued<T>(lane: Lane<T>): QueuedFrame[] {
  const { outbox, queuedFrom } = lane
  const queued: QueuedFrame[] = []
  const nameOf = lane.topicsOut?.namerFrom(queuedFrom)
  outbox.eachFrom(queuedFrom, (frame) => {
    const { kind, flags, correlation, bytes, from, to } = frame
    const topic = nameOf?.(frame) ?? ''
    const isProbe = kind === DataKind.streamCredit && correlation === 0
    // The messaging layer gives up each large message that has started.
    if (kind === DataKind.topic || kind === DataKind.chunk || isProbe) return
    queued.push({ kind, flags, topic, correlation, body: new Uint8Array(bytes.subarray(from, to)) })
  })
  outbox.cutOff(queuedFrom)
  return queued
}

export function requeue<T>(lane: Lane<T>, queued: readonly QueuedFrame[]): void {
  for (const { kind, flags, topic, correlation, body } of queued) {
    const number = topic === '' ? 0 : lane.topicNumber(topic)
    lane.outbox.append(kind, flags, number, correlation, body)
  }
}
