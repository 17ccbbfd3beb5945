/** Carries an operator's command or response of any size. A large one is replaced by a ticket, and fetched in chunks. */
import type { Uid } from '../../../base/address.js'
import { SkeinError } from '../../../base/errors.js'
import { inCleanContext } from '../../../base/platform/async-context.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import * as json from '../../../wire/json.js'
import { DELIVERY_LIMITS } from '../delivery/limits.js'
import { ONCE_LIMITS } from '../exactly-once/limits.js'
import { OPERATOR_LIMITS as LIMITS } from './limits.js'

export const PARCEL_TOPIC = 'skein:unit-parcel'

/** Neither JSON nor a table begins like this. */
const TICKET_START = Buffer.alloc(2)
const TICKET = json.object<{ uid: Uid; id: number; size: number }>({
  uid: json.uid,
  id: json.count,
  size: json.count,
})
const FETCH = json.object({ id: json.count, offset: json.count, bytesMax: json.count })

interface Parcel {
  readonly bytes: Uint8Array
  /** A response is fetched once. A command is fetched again if its unit moves. */
  readonly isResponse: boolean
  timer?: { cancel(): void }
}

export class Parcels {
  readonly #parcels = new Map<number, Parcel>()
  readonly #bytesMax: number
  #lastId = 0

  constructor(
    private readonly runtime: ServiceRuntime,
    messageBytesMax: number,
  ) {
    this.#bytesMax = messageBytesMax - ONCE_LIMITS.envelopeBytes
  }

  /** By default, only what exceeds a message becomes a ticket, because a member `WITHOUT_RECEIPTS` knows none. */
  packResponse(bytes: Uint8Array, bytesMax = this.#bytesMax): Uint8Array {
    return bytes.length <= bytesMax ? bytes : this.#ticketFor(++this.#lastId, { bytes, isResponse: true })
  }

  /** Resolves with the whole response. */
  async send(bytes: Uint8Array, request: (packed: Uint8Array) => Promise<Uint8Array>): Promise<Uint8Array> {
    const id = ++this.#lastId
    const fits = bytes.length <= Math.min(this.#bytesMax, LIMITS.commandBytesMax)
    const packed = fits ? bytes : this.#ticketFor(id, { bytes, isResponse: false })
    return this.unpack(await request(packed).finally(() => this.#drop(id)))
  }

  isTicket(bytes: Uint8Array): boolean {
    return TICKET_START.equals(bytes.subarray(0, TICKET_START.length))
  }

  /** Borrows a ticket. */
  async unpack(packed: Uint8Array): Promise<Uint8Array> {
    if (!this.isTicket(packed)) return packed
    const { uid, id, size } = json.decode(TICKET, packed.subarray(TICKET_START.length))!
    const bytes = Buffer.allocUnsafe(size)
    const bytesMax = Math.min(this.#bytesMax, LIMITS.chunkBytes)
    for (let offset = 0; offset < size; ) {
      const request = json.encode(FETCH, { id, offset, bytesMax })
      const options = { timeoutMs: DELIVERY_LIMITS.unitTimeoutMs }
      const chunk = await this.runtime.cluster.request({ uid }, PARCEL_TOPIC, request, options)
      if (chunk.length === 0)
        throw new SkeinError('ERR_SKEIN_TIMEOUT', 'the transfer of a large state has expired; repeat it')
      bytes.set(chunk, offset)
      offset += chunk.length
    }
    return bytes
  }

  /** Answers a request on `PARCEL_TOPIC`. */
  chunkFor(request: Uint8Array): Uint8Array | undefined {
    const { id = 0, offset = 0, bytesMax = 0 } = json.decode(FETCH, request) ?? {}
    const parcel = this.#parcels.get(id)
    if (parcel === undefined) return undefined
    const end = offset + Math.min(bytesMax, this.#bytesMax)
    if (parcel.isResponse && end >= parcel.bytes.length) this.#drop(id)
    else this.#keep(id, parcel)
    return parcel.bytes.subarray(offset, end)
  }

  #ticketFor(id: number, parcel: Parcel): Uint8Array {
    const ticket = { uid: this.runtime.cluster.self.uid, id, size: parcel.bytes.length }
    this.#keep(id, parcel)
    return Buffer.concat([TICKET_START, json.encode(TICKET, ticket)])
  }

  #keep(id: number, parcel: Parcel): void {
    const { clock } = this.runtime
    this.#drop(id)
    this.#parcels.set(id, parcel)
    parcel.timer = inCleanContext(() => clock.schedule(DELIVERY_LIMITS.unitTimeoutMs, () => this.#drop(id)))
  }

  #drop(id: number): void {
    this.#parcels.get(id)?.timer?.cancel()
    this.#parcels.delete(id)
  }
}
