/** Explains to the caller of a standalone transport why a dial has failed, and what to do. */

import type { DialFault } from '../../transport/data/association.js'
import { TRANSPORT_LIMITS } from '../../transport/limits.js'
import { certificateText } from '../../transport/text/certificates.js'
import { NOT_ADMITTED, NOT_TRUSTED, secretsText } from '../../transport/text/secrets.js'
import type { BadInputReason, RefusalReason, TransportEvent } from '../../transport/transport.js'
import { UPGRADE_STEP } from '../../wire/previous-release.js'

export type Rejection = Extract<TransportEvent, { type: 'refused' | 'badInput' }>

const lasting = (text: string): DialFault => ({ kind: 'lasting', text })
const passing = (text: string): DialFault => ({ kind: 'passing', text })

const BALANCER_REMEDY =
  'call it through `transport.router()`, which connects to each instance at its `advertise` address, or make the balancer send all connections of a caller to one instance, such as by its source address'

export const SPREAD = lasting(
  `a load balancer spreads the connections to this address over several processes; ${BALANCER_REMEDY}`,
)

export const MOVED = passing(
  `another process has answered at this address, after a restart or behind a load balancer. With a balancer, ${BALANCER_REMEDY}`,
)

export const HUNG_UP = passing(
  'each connection was closed during the handshake. Unless the process is overloaded, check that a skein transport runs behind this address, and that both ends have `tls`, or neither',
)

export const SLOW: DialFault = {
  kind: 'slow',
  text: 'it accepts connections, but has not completed a handshake; its process may be blocked or paused',
}

export const BUSY: DialFault = {
  kind: 'slow',
  text: 'it has turned the connection away; it may be busy with other handshakes',
}

export const TOO_MANY_PEERS = passing(
  `this transport already connects to ${TRANSPORT_LIMITS.wantedPeersMax} addresses, which is its limit of peers; close unused routers, or spread the calls over several transports`,
)

/** A refusal does not say which credential was wrong. */
const OWN_HOST_LACKING = `${NOT_ADMITTED}. If it is a member, the certificate of this node must also name the host that this node advertises`

const NOT_SKEIN = lasting(
  'it does not speak the protocol of this node; check the port, and that both ends have `tls`, or neither',
)

const FAULTS: Partial<Record<BadInputReason | RefusalReason, DialFault>> = {
  clusterMismatch: lasting(
    'its `name` differs from that of this node; give both the same `name`, or the service none if a member calls it',
  ),
  versionUnsupported: lasting(`it supports no common protocol version. ${UPGRADE_STEP}`),
  quarantined: lasting('one end has quarantined the other; restart the quarantined one'),
  busy: BUSY,
  shuttingDown: passing('it is closing'),
  badMagic: NOT_SKEIN,
  frameTooLarge: NOT_SKEIN,
}

export function faultOf(event: Rejection): DialFault {
  if (event.reason !== 'unauthenticated') return FAULTS[event.reason] ?? HUNG_UP
  if (event.type === 'refused' && event.ownCertificate === 'wrongName') return lasting(OWN_HOST_LACKING)
  if (event.type === 'refused') return lasting(certificateText(event) ?? NOT_ADMITTED)
  return lasting(
    event.secrets === undefined ? (certificateText(event) ?? NOT_TRUSTED) : secretsText(event.secrets),
  )
}
