/** What was queued for a peer and has never left, on its way to another peer: the one that is found at the address in the end. */
import { DataKind } from '../../wire/data-frame.js'
import { decodeHeaders } from '../headers.js'
import type { PendingRequest } from '../requests/request-table.js'
import type { PeerLink } from './peer-link.js'
import type { Queued } from './transfers.js'

export interface Unsent extends Queued {
  readonly isLarge: boolean
  /** Of a request. */
  readonly pending: PendingRequest | undefined
}

/** A place in the stream of the ordinary lane, between two messages. */
export interface Mark {
  readonly epoch: number
  readonly position: number
  /** How much had come from the peer by then, on either lane. */
  readonly arrivals: number
}

export function markOf(link: PeerLink): Mark {
  const { epoch, endPosition } = link.lane('ordinary').outbox
  return { epoch, position: endPosition, arrivals: arrivalsOf(link) }
}

function arrivalsOf({ association }: PeerLink): number {
  return (association.ordinary?.arrivals ?? 0) + (association.large?.arrivals ?? 0)
}

/** Whether nothing behind the mark has left, and the peer has been silent since: while it has a socket nobody notes for whom a message is meant. */
export function isAhead(mark: Mark | undefined, link: PeerLink): mark is Mark {
  if (mark?.arrivals !== arrivalsOf(link)) return false
  const { epoch, sentMostPosition } = link.lane('ordinary').outbox
  return mark.epoch === epoch && mark.position >= sentMostPosition
}

/** Takes out of a link what was queued while it had no socket, on the ordinary lane from `mark` on. The link must be ended next. */
export function takeUnsent(link: PeerLink, mark: Mark | undefined): Unsent[] {
  const large = link.association.large === undefined ? [] : link.transfers.takeUnsent()
  return [...takeOrdinary(link, mark), ...large].flatMap((queued, at, all) => {
    const isRequest = queued.kind === DataKind.request
    const pending = isRequest ? link.requests.take(queued.correlation) : undefined
    // A request that is given up waits in the outbox all the same, and an answer is for the one who has asked.
    if (pending === undefined && queued.kind !== DataKind.message) return []
    return { ...queued, pending, isLarge: at >= all.length - large.length }
  })
}

function takeOrdinary(link: PeerLink, mark: Mark | undefined): Queued[] {
  const lane = link.association.ordinary
  if (lane === undefined || !isAhead(mark, link)) return []
  const taken: Queued[] = []
  const topics = new Map<number, string>()
  let headers: Uint8Array | undefined
  lane.outbox.eachFrom(mark.position, ({ kind, topic, correlation, bytes, from, to }) => {
    if (kind === DataKind.message || kind === DataKind.request) {
      if (!topics.has(topic)) topics.set(topic, lane.topicNameOf(topic))
      taken.push({ kind, topic: topics.get(topic)!, correlation, bytes: bytes.subarray(from, to), headers })
    }
    headers = kind === DataKind.headers ? bytes.subarray(from, to) : undefined
  })
  lane.outbox.cutOff(mark.position)
  return taken
}

/** Queues it all again, in its order. Interceptors have seen it already. */
export function passOn(unsent: readonly Unsent[], link: PeerLink): void {
  for (const { topic, bytes, headers, isLarge, pending } of unsent) {
    const options = {
      headers: headers === undefined ? undefined : decodeHeaders(headers),
      lane: isLarge ? ('large' as const) : undefined,
    }
    if (pending !== undefined) {
      link.requests.takeOver(pending, bytes, options)
      continue
    }
    try {
      link.post(DataKind.message, topic, 0, bytes, options)
    } catch {
      // There is no room, and nobody to throw at.
      link.deadLetters('peerReset').add(topic, bytes.length, false)
    }
  }
  link.closeLetters()
}
