/** Runs the samples of a transport. A *sample* is a handshake that only shows which process answers at an address. */
import { type Address, NO_UID, type UniqueAddress } from '../../base/address.js'
import type { Transport, TransportEvent } from '../../transport/transport.js'
import type { MessagingEndpoint } from '../endpoint.js'

/** `found` has the advertised address. It is undefined if no authenticated process has answered. */
export type OnSampled = (found: UniqueAddress | undefined) => void

const DIAL_MAX = 0xffff_ffff

export class SampleDials {
  readonly #running = new Map<number, OnSampled>()
  #dial = 0
  /** The answer to the sample whose end is the next event. */
  #found: UniqueAddress | undefined

  constructor(
    private readonly endpoint: MessagingEndpoint,
    private readonly transport: Pick<Transport, 'sample'>,
  ) {}

  get isSupported(): boolean {
    return this.transport.sample !== undefined
  }

  /** Calls `onSampled` once and later, unless the transport closes. */
  start(address: Address, serverName: string, onSampled: OnSampled): void {
    if (this.endpoint.plane.isClosing) return
    this.#dial = (this.#dial % DIAL_MAX) + 1
    this.#running.set(this.#dial, onSampled)
    this.transport.sample!(address, this.#dial, serverName)
  }

  /** Returns true if the event belongs to a sample, and so concerns nothing else. */
  takes(event: TransportEvent): boolean {
    if (event.type === 'identityChanged' && event.expected === NO_UID) {
      const { self } = this.endpoint
      this.#found = event.actual.uid === self?.uid ? self : event.actual
      return true
    }
    if (event.type !== 'laneFailed' || event.uid !== NO_UID) return false
    const [onSampled, found] = [this.#running.get(event.dial), this.#found]
    this.#running.delete(event.dial)
    this.#found = undefined
    onSampled?.(found)
    return true
  }
}
