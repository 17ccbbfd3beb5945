/** The interface of a transport without cluster membership. */

import type { Address, Uid } from '../base/address.js'
import type { AddressOption } from '../base/options/types.js'
import type { CertificateOptions, PeerStatus, TransportEvent, TransportKind } from '../transport/transport.js'
import type { Interceptor } from './dispatch/interceptors.js'
import type { MessagingEvent } from './endpoint.js'
import type { WaitOptions } from './events/pending-waits.js'
import type { RouterTarget, TransportRouterOptions } from './instances/targets.js'
import type { Messaging, Sender } from './messaging.js'
import type { ListenOptions, Registration } from './registration.js'
import type { Router } from './routing/router.js'
import type { TransportClosed, TransportShutdownOptions } from './shutdown/transport-shutdown.js'

/** The message and connection events of a standalone transport. */
export type MessageTransportEvent =
  | MessagingEvent
  | Exclude<TransportEvent, { type: 'message' | 'laneOpened' | 'laneFailed' }>

export type MessageTransportEventOf<T extends MessageTransportEvent['type']> = Extract<
  MessageTransportEvent,
  { type: T }
>

/** Any address that leads to a peer, or the `context.from` of one of its messages. */
export type PeerAddress = AddressOption | Sender

export interface MessageTransport extends Messaging<PeerAddress>, AsyncDisposable {
  readonly kind: TransportKind
  readonly uid: Uid
  readonly nodeId: string
  /** The advertised address. Without `listen`, a placeholder that no peer can dial. */
  readonly address: Address
  /** Adds an event listener until the signal aborts or the returned registration is called or disposed. */
  on<T extends MessageTransportEvent['type']>(
    type: T,
    listener: (event: MessageTransportEventOf<T>) => void,
    options: ListenOptions,
  ): Registration
  /** Adds an event listener until `off` removes it. */
  on<T extends MessageTransportEvent['type']>(
    type: T,
    listener: (event: MessageTransportEventOf<T>) => void,
  ): this
  /** Resolves with the next event of this type. Rejects with `ERR_SKEIN_TIMEOUT`, `_ABORTED` or `_CLOSED`. */
  once<T extends MessageTransportEvent['type']>(
    type: T,
    options?: WaitOptions,
  ): Promise<MessageTransportEventOf<T>>
  /** Calls `listener` for the next event of this type. */
  once<T extends MessageTransportEvent['type']>(
    type: T,
    listener: (event: MessageTransportEventOf<T>) => void,
  ): this
  /** Removes an event listener. */
  off<T extends MessageTransportEvent['type']>(
    type: T,
    listener: (event: MessageTransportEventOf<T>) => void,
  ): this
  /**
   * Adds an interceptor around all incoming and outgoing messages, requests and streams. The first one added
   * is the outermost. Returns a function that removes it.
   */
  use(interceptor: Interceptor, options?: ListenOptions): Registration
  /** Permanently blocks all communication with this incarnation. */
  quarantine(uid: Uid): void
  /** Returns the status of each connected peer. */
  peers(): readonly PeerStatus[]
  /** Monotonic counters of the messaging layer, the lanes and the transport. */
  counters(): Readonly<Record<string, number>>
  /** See `Cluster.setTls`. Requires the `tls` option. */
  setTls(tls: CertificateOptions): void
  /**
   * Returns a router that balances calls over the instances of a service. It follows changes of `targets`, and
   * watches each instance's heartbeats until the router is closed. Calls wait while the first instance is being
   * found. Throws `ERR_SKEIN_INVALID_OPTION` or `ERR_SKEIN_CLOSED`.
   *
   * ```ts
   * const pricing = transport.router('pricing.internal:7355')
   * await pricing.request(price, { sku: 'pear' })
   * ```
   */
  router(targets: RouterTarget, options?: TransportRouterOptions): Router
  /**
   * Stops gracefully: routers stop choosing this instance, new requests and streams are refused as not handled,
   * and accepted calls and the transport's own requests finish. Then it closes. It never rejects, and can be called
   * repeatedly, but not awaited in a handler. Throws `ERR_SKEIN_INVALID_OPTION` synchronously.
   *
   * ```ts
   * process.on('SIGTERM', () => transport.shutdown())
   * ```
   */
  shutdown(options?: TransportShutdownOptions): Promise<TransportClosed>
  /** Flushes queued messages for up to 1 s, notifies the peers and closes. Idempotent. */
  close(): Promise<void>
}
