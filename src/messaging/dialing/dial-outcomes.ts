/**
 * Reads one outcome per failed link dial from the transport's events. The transport reports a failed handshake
 * twice: first its cause, and then `gated`. This is the only place that pairs the two.
 */
import { type Address, parseAddress, sameAddress } from '../../base/address.js'
import type { DialFault } from '../../transport/data/association.js'
import type { TransportEvent } from '../../transport/transport.js'
import { faultOf, HUNG_UP, type Rejection, SLOW } from './dial-faults.js'

type Gated = Extract<TransportEvent, { type: 'gated' }>

/**
 * - `absent`: nothing has answered, or the process is closing.
 * - `hungUp`: the connection was closed without an answer.
 * - `slow`: a process listens, but has not completed the handshake.
 * - `refused`: one end has rejected the other, and logs each attempt.
 * - `quarantined`: one end has quarantined the other, until it restarts.
 * - `spread`: a balancer spreads the connections over several processes.
 */
export type FailureKind = 'absent' | 'hungUp' | 'slow' | 'refused' | 'quarantined' | 'spread'

export interface FailedDial extends Pick<Gated, 'address' | 'reason' | 'lookupFailure'> {
  readonly kind: FailureKind
  readonly fault?: DialFault
}

/** The transport may report these between the cause of a failure and its `gated`. */
const INTERLEAVED: ReadonlySet<string> = new Set(['probed', 'suspicion', 'quarantinedBy'])

export class DialOutcomes {
  /** What the latest event has said about a dial. Without `failure`, its `gated` adds nothing. */
  private cause: { readonly address: Address; readonly failure?: FailedDial } | undefined

  /** Returns the failure that the event completes. A dial that finds another process has not failed. */
  read(event: TransportEvent): FailedDial | undefined {
    if (INTERLEAVED.has(event.type)) return undefined
    const { cause } = this
    this.cause = undefined
    switch (event.type) {
      case 'identityChanged':
        this.cause = { address: event.address }
        return undefined
      case 'refused':
      case 'badInput':
        return this.onRejection(event)
      case 'gated': {
        const isExplained = event.reason === 'handshake' && cause && sameAddress(cause.address, event.address)
        return isExplained ? cause.failure : unexplained(event)
      }
      default:
        return undefined
    }
  }

  private onRejection(event: Rejection): FailedDial | undefined {
    const address = rejectedAddress(event)
    if (address === undefined) return undefined
    const kind = kindOf(event)
    const failure = { address, reason: 'handshake', kind, fault: faultOf(event) } as const
    // The transport does not retry after a quarantine, so `gated` may never follow.
    this.cause = kind === 'quarantined' ? { address } : { address, failure }
    return kind === 'quarantined' ? failure : undefined
  }
}

export function rejectedAddress(event: Rejection): Address | undefined {
  return event.type === 'refused' ? event.address : parseAddress(event.remote)
}

function kindOf(event: Rejection): FailureKind {
  if (event.reason === 'busy') return 'slow'
  if (event.reason === 'shuttingDown') return 'absent'
  const isProven = event.type === 'badInput' || event.isUnproven !== true
  return event.reason === 'quarantined' && isProven ? 'quarantined' : 'refused'
}

function unexplained({ address, reason, isAccepted, lookupFailure }: Gated): FailedDial {
  if (isAccepted === true) return { address, reason, kind: 'slow', fault: SLOW }
  if (reason === 'handshake') return { address, reason, kind: 'hungUp', fault: HUNG_UP }
  return { address, reason, kind: 'absent', ...(lookupFailure !== undefined && { lookupFailure }) }
}
