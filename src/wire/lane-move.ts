/** What the ends of a lane on one host say to each other on TCP, before it moves to a Unix socket or stays. */
import { ByteBuffer } from 'flatbuffers'
import type { WhyNotUnix } from '../transport/transport.js'
import { FRAME_LENGTH_BYTES, viewOf } from './frame.js'
import { Move } from './generated/move.js'
import { StayReason } from './generated/stay-reason.js'

/** Of a name, a ticket and a digest. */
export const MOVE_PART_BYTES = 16

/** A Unix socket on which the dialler waits for the acceptor. */
export interface MoveOffer {
  readonly user: number
  readonly name: Uint8Array
  /** Each is shown on the Unix socket by the end that it is named after, once. */
  readonly acceptorTicket: Uint8Array
  readonly diallerTicket: Uint8Array
  /** Digest of the two addresses of the TCP connection, as the dialler sees them. */
  readonly ends: Uint8Array
}

/** The dialler has an offer or stays; the acceptor stays, or says neither: it has moved. */
export interface MoveWord {
  readonly stay?: WhyNotUnix
  readonly offer?: MoveOffer
}

const STRUCT_BYTES = Move.sizeOf()
const OFFER_BYTES = STRUCT_BYTES + 4 * MOVE_PART_BYTES

/** With its length in front. */
export function encodeMove({ stay, offer }: MoveWord): Uint8Array {
  const length = offer === undefined ? STRUCT_BYTES : OFFER_BYTES
  const bytes = new Uint8Array(FRAME_LENGTH_BYTES + length)
  const view = viewOf(bytes)
  view.setUint32(0, length, true)
  view.setUint32(FRAME_LENGTH_BYTES, offer?.user ?? 0, true)
  view.setUint16(FRAME_LENGTH_BYTES + 4, StayReason[stay ?? 'none'], true)
  if (offer === undefined) return bytes
  for (const [index, part] of [offer.name, offer.acceptorTicket, offer.diallerTicket, offer.ends].entries())
    bytes.set(part, FRAME_LENGTH_BYTES + STRUCT_BYTES + index * MOVE_PART_BYTES)
  return bytes
}

/** Of what follows the length, and with copies of it; undefined when that is too short. What a later version appends is ignored. */
export function decodeMove(body: Uint8Array): MoveWord | undefined {
  if (body.length < STRUCT_BYTES) return undefined
  const struct = new Move().__init(0, new ByteBuffer(body))
  // Later versions may have more reasons.
  if (struct.stay() !== StayReason.none)
    return { stay: (StayReason[struct.stay()] ?? 'noSocket') as WhyNotUnix }
  if (body.length < OFFER_BYTES) return {}
  const part = (index: number) => {
    const at = STRUCT_BYTES + index * MOVE_PART_BYTES
    return new Uint8Array(body.subarray(at, at + MOVE_PART_BYTES))
  }
  return {
    offer: {
      user: struct.user(),
      name: part(0),
      acceptorTicket: part(1),
      diallerTicket: part(2),
      ends: part(3),
    },
  }
}
