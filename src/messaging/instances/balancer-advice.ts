/** Tells a caller without a router what to do when the process behind a possibly balanced address goes away. */
import { type Address, formatAddress, sameAddress } from '../../base/address.js'
import type { SkeinError } from '../../base/errors.js'
import type { TransportEvent } from '../../transport/transport.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { Link } from '../ports.js'
import { SHUTTING_DOWN } from '../shutdown/shutdown-notices.js'

export class BalancerAdvice {
  /** The advertised address of each peer that has been dialled at another one. */
  readonly #advertised = new WeakMap<Link['association'], Address>()

  constructor(
    private readonly endpoint: MessagingEndpoint,
    private readonly isRouted: (address: Address) => boolean,
  ) {
    endpoint.addRemedy = (error, association) => this.#addTo(error, association)
  }

  /** Call it after the data plane has handled the event. */
  onTransportEvent(event: TransportEvent): void {
    if (event.type !== 'linkUp' || event.advertised === undefined) return
    const association = this.endpoint.plane.get(event.peer.uid)
    if (association !== undefined) this.#advertised.set(association, event.advertised)
  }

  #addTo(error: SkeinError, association: Link['association']): void {
    const { address, linked } = association
    const advertised = this.#advertised.get(association)
    if (advertised === undefined || sameAddress(advertised, address) || this.isRouted(address)) return
    const hasGone =
      error.code === 'ERR_SKEIN_UNREACHABLE' ||
      (error.code === 'ERR_SKEIN_TIMEOUT' && !linked) ||
      (error.code === 'ERR_SKEIN_NO_HANDLER' && error.message.includes(`: ${SHUTTING_DOWN}`))
    if (hasGone && !error.message.includes('transport.router('))
      error.message += `. If this address is a load balancer or a Kubernetes Service, call it through \`transport.router('${formatAddress(address)}')\`, which follows its instances`
  }
}
