/** The messages, sent over TCP, that negotiate a lane's move to a Unix socket. */
import { ByteBuffer } from 'flatbuffers'
import { FRAME_LENGTH_BYTES, viewOf } from '../frame-layout.js'
import { Move } from '../generated/move.js'
import { StayReason } from '../generated/stay-reason.js'
import type { WhyNotUnix } from './lanes.js'

/** The size of a socket name, a ticket and a digest. */
export const MOVE_PART_BYTES = 16

/** A Unix socket on which the dialler waits for the acceptor. */
export interface MoveOffer {
  readonly user: number
  readonly name: Uint8Array
  /** One-time tokens. Each end presents its own on the Unix socket. */
  readonly acceptorTicket: Uint8Array
  readonly diallerTicket: Uint8Array
  /** Digest of the two addresses of the TCP connection, as the dialler sees them. */
  readonly ends: Uint8Array
}

/** The dialler sends `offer` or `stay`. The acceptor answers `stay`, or neither to confirm the move. */
export interface MoveMessage {
  readonly stay?: WhyNotUnix
  readonly offer?: MoveOffer
}

const STRUCT_BYTES = Move.sizeOf()
const OFFER_BYTES = STRUCT_BYTES + 4 * MOVE_PART_BYTES

/** Encodes a message with its length prefix. */
export function encodeMove({ stay, offer }: MoveMessage): Uint8Array {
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

/** Decodes a body, copying its parts. Returns undefined if it is too short, and ignores trailing bytes. */
export function decodeMove(body: Uint8Array): MoveMessage | undefined {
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
