/**
 * The topic numbers of a lane. Once all are in use, they are reassigned round-robin, so both ends hold at
 * most `topicsMax` names.
 *
 * A frame carries a number instead of its topic's name. A `topic` frame announces each assignment.
 */
import { DataKind } from '../../wire/data-frame.js'
import { DATA_LIMITS } from '../limits.js'
import type { Outbox } from './outbox.js'
import type { UnackedFrame } from './unacked-frames.js'

/** A number had this name before the stream position `until`. */
interface FormerName {
  readonly number: number
  readonly name: string
  readonly until: number
}

const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Decodes the body of a `topic` frame. Returns undefined if it is empty, too long or not UTF-8. */
export function readTopicName(body: Uint8Array): string | undefined {
  if (body.length === 0 || body.length > DATA_LIMITS.topicBytesMax) return undefined
  try {
    return decoder.decode(body)
  } catch {
    return undefined
  }
}

export class OutgoingTopics {
  readonly numbers = new Map<string, number>()
  /** The name of each number. 0 means no topic. */
  private readonly names = ['']
  private last = 0
  /** Oldest first. Unacknowledged frames may still need these names for their dead letters. */
  private former: FormerName[] = []

  constructor(private readonly outbox: Outbox) {}

  /** Gives the next number to a new topic, and queues the frame that tells the peer. */
  assign(name: string): number {
    const { outbox, names } = this
    const number = (this.last % DATA_LIMITS.topicsMax) + 1
    if (number === 1) this.former = this.former.filter(({ until }) => until >= outbox.ackedPosition)
    if (number < names.length) {
      this.former.push({ number, name: names[number]!, until: outbox.endPosition })
      this.numbers.delete(names[number]!)
    }
    this.last = number
    names[number] = name
    this.numbers.set(name, number)
    const bytes = encoder.encode(name)
    outbox.append(DataKind.topic, 0, number, 0, bytes)
    return number
  }

  /** Returns a function that names the topic of a frame. It must see all frames from `position` on, in order. */
  namerFrom(position: number): (frame: UnackedFrame) => string {
    const names = [...this.names]
    for (const { number, name, until } of this.former.toReversed())
      if (until >= position) names[number] = name
    return ({ kind, topic, bytes, from, to }) => {
      if (kind === DataKind.topic) names[topic] = readTopicName(bytes.subarray(from, to)) ?? ''
      return names[topic] ?? ''
    }
  }
}
