/**
 * Moves messages that were never sent from one link to another: when a new incarnation is found at the
 * address, or when system traffic moves to the user lanes.
 */

import { DataKind } from '../../wire/data-frame.js'
import { reportedTopic } from '../dispatch/dead-letters.js'
import { decodeHeaders } from '../headers.js'
import type { PendingRequest } from '../requests/request-table.js'
import type { OpenedStream } from '../streams/stream.js'
import { unwritten } from './lane-reset.js'
import type { PeerLink } from './peer-link.js'
import type { Queued } from './transfers.js'

export interface Unsent extends Queued {
  /** The message uses the large lane, and keeps no order. */
  readonly isLarge: boolean
  /** Set if the message is a request. */
  readonly pending: PendingRequest | undefined
}

/** A position between two messages in the outbox of the ordinary lane. */
export interface Mark {
  readonly epoch: number
  readonly position: number
  /** The arrival count of both lanes when the mark was taken. */
  readonly arrivals: number
}

export function markOf(link: PeerLink): Mark {
  const { epoch, endPosition } = link.lane('ordinary').outbox
  return { epoch, position: endPosition, arrivals: link.association.arrivals }
}

/**
 * True if nothing after the mark has been sent and nothing has arrived since. An arrival means that the peer
 * was connected, and sends to a connected peer do not record whether they name a specific incarnation.
 */
export function isAhead(mark: Mark | undefined, link: PeerLink): mark is Mark {
  if (mark?.arrivals !== link.association.arrivals) return false
  const { epoch, highestSentPosition } = link.lane('ordinary').outbox
  return mark.epoch === epoch && mark.position >= highestSentPosition
}

/** True if small requests that have never left this node are all that waits for the peer. */
export function hasOnlyUnsentRequests({
  association: { ordinary, large },
  requests,
  waitingBytes,
}: PeerLink): boolean {
  if (requests.size === 0 || waitingBytes > 0 || large?.isNeeded === true || ordinary?.held !== 0)
    return false
  let unsent = 0
  let hasOthers = false
  ordinary.outbox.eachFrom(ordinary.outbox.ackedPosition, ({ kind, sent, correlation }) => {
    if (kind === DataKind.request && !sent && requests.has(correlation)) unsent += 1
    hasOthers ||= sent || kind === DataKind.message
  })
  return !hasOthers && unsent === requests.size
}

/**
 * Removes the messages queued during an outage (on the ordinary lane, from `mark` on). The caller must then
 * end the link.
 */
export function takeUnsent(link: PeerLink, mark: Mark | undefined): Unsent[] {
  const large = link.association.large === undefined ? [] : link.transfers.takeUnsent()
  return [...takeOrdinary(link, mark), ...large].flatMap((queued, at, all) => {
    const isRequest = queued.kind === DataKind.request
    const pending = isRequest ? link.requests.take(queued.correlation) : undefined
    // Skip canceled requests, and responses, which only the old incarnation could use.
    if (pending === undefined && queued.kind !== DataKind.message) return []
    return { ...queued, pending, isLarge: at >= all.length - large.length && queued.key === undefined }
  })
}

/** Like `takeUnsent`, for streams. */
export function takeUnsentStreams(link: PeerLink): OpenedStream[] {
  const { large } = link.association
  return large === undefined ? [] : link.streams.takeUnsent(unwritten(large, DataKind.streamOpen))
}

function takeOrdinary(link: PeerLink, mark: Mark | undefined): Queued[] {
  const lane = link.association.ordinary
  if (lane === undefined || !isAhead(mark, link)) return []
  const taken: Queued[] = []
  const nameOf = lane.topicsOut?.namerFrom(mark.position)
  let headers: Uint8Array | undefined
  lane.outbox.eachFrom(mark.position, (frame) => {
    const { kind, correlation, bytes, from, to } = frame
    const topic = nameOf?.(frame) ?? ''
    if (kind === DataKind.message || kind === DataKind.request)
      taken.push({ kind, topic, correlation, bytes: bytes.subarray(from, to), headers })
    headers = kind === DataKind.headers ? bytes.subarray(from, to) : undefined
  })
  lane.outbox.cutOff(mark.position)
  return taken
}

/** Queues the messages on the new link, in order. They have already passed the interceptors. */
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
      // The original `send` has returned, so report the failure as a dead letter.
      link.deadLetters('peerReset').add(reportedTopic(topic, bytes), bytes.length, false)
    }
  }
  link.closeLetters()
}
