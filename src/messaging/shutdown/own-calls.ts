/** The calls that a transport or a client has made, and waits for before it closes. */
import { isDialable } from '../../base/address.js'
import type { ShellClock } from '../../base/time/clock.js'
import { sleep } from '../../base/time/delays.js'
import { DataKind } from '../../wire/data-frame.js'
import { isApplicationTopic } from '../dispatch/topics.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { PeerLink } from '../peers/peer-link.js'

const CHUNKS = new Set<number>([DataKind.chunk])

export function ownRequests({ plane }: MessagingEndpoint): readonly { readonly topic: string }[] {
  return [...plane.associations()].flatMap(({ client }) => client.requests.pending())
}

/** True while one-way messages wait in a router for a member or an instance. */
export function holdsMessages({ heldCalls }: MessagingEndpoint): boolean {
  return [...heldCalls].some(({ hasMessages }) => hasMessages)
}

/** Gives those messages until `endMs` to find an instance. */
export async function releaseHeld(
  endpoint: MessagingEndpoint,
  clock: ShellClock,
  endMs: number,
): Promise<void> {
  while (holdsMessages(endpoint) && clock.nowMs() < endMs) await sleep(clock, MESSAGING_LIMITS.drainPollMs)
}

/** Waits until the queued one-way messages have arrived, or have had their `unreachableTimeoutMs`. */
export async function deliverQueued(
  endpoint: MessagingEndpoint,
  clock: ShellClock,
  isAborted: () => boolean,
): Promise<void> {
  const untilMs = clock.nowMs() + endpoint.options.unreachableTimeoutMs
  const waits = () => clock.nowMs() < untilMs && [...endpoint.plane.associations()].some(awaitsConnection)
  do {
    while (!isAborted() && waits()) await sleep(clock, MESSAGING_LIMITS.drainPollMs)
    const hasArrived = endpoint.arrival()
    while (!isAborted() && !hasArrived()) await sleep(clock, MESSAGING_LIMITS.drainPollMs)
    // A connection can fail before its messages are acknowledged.
  } while (!isAborted() && waits())
}

/** Whether the lane has an unacknowledged frame of one of these kinds. */
export function hasFrame(lane: PeerLink['association']['large'], kinds: ReadonlySet<number>): boolean {
  let isFound = false
  lane?.outbox.eachFrom(lane.outbox.ackedPosition, ({ kind }) => {
    isFound ||= kinds.has(kind)
  })
  return isFound
}

/** The frames of failed requests and streams stay in the outbox of an unreachable peer, but nobody waits for them. */
function awaitsConnection(association: PeerLink['association']): boolean {
  const { hasSocket, hasUnackedData, address, client, ordinary, large } = association
  if (hasSocket || !isDialable(address)) return false
  if (client.waitingBytes > 0 || hasFrame(large, CHUNKS)) return true
  if (!hasUnackedData || ordinary === undefined) return false
  const { outbox, topicsOut } = ordinary
  const nameOf = topicsOut?.namerFrom(outbox.ackedPosition)
  let isFound = false
  outbox.eachFrom(outbox.ackedPosition, (frame) => {
    if (isFound) return
    const topic = nameOf?.(frame) ?? ''
    isFound = frame.kind === DataKind.message && isApplicationTopic(topic)
  })
  return isFound
}
