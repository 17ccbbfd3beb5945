/** Adds what a link knows about its connection to the errors of its requests. */
import { isDialable } from '../../base/address.js'
import type { SkeinError } from '../../base/errors.js'
import {
  CutOffError,
  endError,
  forDialFault,
  forLackOfDescriptors,
  NoDescriptorsError,
  peerText,
  UnsentError,
  withCause,
} from '../failures.js'
import type { Link } from '../ports.js'

/** Throws if this node is closing, or knows that it cannot reach the peer now. */
export function refuseIfUnreachable(link: Link, topic: string): void {
  const { association, endpoint } = link
  link.refuseIfClosing('request')
  if (endpoint.refusesOwnRequests) throw endError(link.sender, 'closed', 'request')
  if (link.isCutOff) throw new CutOffError(link.sender, requestText(topic))
  if (association.gatedUntilMs === undefined || !link.isGated) return
  if (association.lacksDescriptors) throw new NoDescriptorsError(link.sender, requestText(topic))
  const leftMs = Math.max(0, Math.round(association.gatedUntilMs - endpoint.plane.nowMs()))
  const why = `cannot connect to ${peerText(link.sender)}; the next attempt is in ${leftMs} ms`
  throw withDialCause(link, new UnsentError(link.sender, why), topic)
}

/** Returns the error of a pending request, with the cause and the remedy of a failed connection. */
export function withConnectionCause(link: Link, error: SkeinError, topic: string): SkeinError {
  const reported = link.association.lacksDescriptors
    ? forLackOfDescriptors(error, link.sender, requestText(topic))
    : withDialCause(link, error, topic)
  link.endpoint.addRemedy?.(reported, link.association)
  return reported
}

function withDialCause(
  { association, sender, endpoint }: Link,
  error: SkeinError,
  topic: string,
): SkeinError {
  const { dialFault, lookupFailure, linked, hasSocket } = association
  if (dialFault !== undefined) return forDialFault(error, sender, requestText(topic), dialFault)
  if (!linked && !hasSocket && !isDialable(sender.address))
    return withCause(
      error,
      'it has disconnected, and cannot be dialled because it has no `listen`, or its certificate lacks its address',
    )
  const lookup = lookupFailure && `the DNS lookup of ${sender.address.host} failed (${lookupFailure})`
  return withCause(error, lookup ?? endpoint.certificateNote?.(sender.address))
}

/** Names a request in an error message. */
export function requestText(topic: string): string {
  return `request ${JSON.stringify(topic)}`
}
