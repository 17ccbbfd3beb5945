/** The endpoint, dials and routers over one standalone transport. It passes each transport event through them. */
import type { Logger } from '../../base/options/types.js'
import type { LaneDialler } from '../../transport/data/data-plane.js'
import type { DialOptions, Transport, TransportEvent } from '../../transport/transport.js'
import { StandaloneDials } from '../dialing/standalone-dials.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { LiveEndpoint } from '../live-endpoint.js'
import { ShutdownNotices } from '../shutdown/shutdown-notices.js'
import { TransportRouters } from './transport-routers.js'

interface StandaloneSettings {
  readonly dial: DialOptions
  readonly listens: boolean
  readonly hasTls: boolean
  readonly log: Logger
  random(): number
}

export class StandaloneMessaging {
  readonly dials: StandaloneDials
  readonly endpoint: MessagingEndpoint
  readonly notices: ShutdownNotices
  readonly routers: TransportRouters

  constructor(
    transport: Transport,
    settings: StandaloneSettings,
    createEndpoint: (dialler: LaneDialler) => LiveEndpoint,
  ) {
    const { dial, hasTls, log, random } = settings
    this.dials = new StandaloneDials(transport, settings, createEndpoint)
    const { live, dialer, redials } = this.dials
    const { endpoint } = live
    const notices = new ShutdownNotices(endpoint.plane, transport)
    this.endpoint = endpoint
    this.notices = notices
    this.routers = new TransportRouters(
      { endpoint, transport, dialer, redials, notices, dial, hasTls, random },
      log,
    )
  }

  /** Returns the event as the application may see it, unless it is internal. */
  receive(original: TransportEvent): TransportEvent | undefined {
    if (this.routers.takesSample(original)) return undefined
    return this.dials.receive(original, (event) => {
      this.notices.onTransportEvent(event)
      this.routers.onTransportEvent(event)
    })
  }
}
