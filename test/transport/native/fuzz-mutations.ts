/** Frames that a peer might send, and seeded damage to them. */
import { pick, type Random, randomInteger } from '../../../src/base/time/random.js'
import { crc32c } from '../../../src/wire/crc32c.js'
import {
  encodeFrame,
  encodeGoodbye,
  encodeHeartbeat,
  encodeQuarantined,
  encodeRefusal,
  encodeWatch,
  FrameKind,
  GoodbyeReason,
  QuarantineReason,
  RefusalReason,
} from '../../../src/wire/frame.js'
import { FRAME_OVERHEAD_BYTES } from '../../../src/wire/frame-layout.js'
import { OWN_UID, PEER_UID } from '../plane-rig.js'

/** Boundary values. */
const EDGES = [0, 1, 2, 0x7f, 0x80, 0xff, 0x100, 0x7fff, 0xffff, 0x7fff_ffff, 0x8000_0000, 0xffff_ffff]
const CRC_AT = 4

export const READY = encodeFrame(FrameKind.ready)

const refusalOf = (reason: RefusalReason) =>
  encodeRefusal({ uid: PEER_UID, reason, versionMin: 2, versionMax: 2, detail: 1, dial: 7 })

export const REFUSALS = [RefusalReason.busy, RefusalReason.superseded, RefusalReason.shuttingDown].map(
  refusalOf,
)

/** Link frames, weighted towards those that keep the link open. */
export const LINK_FRAMES = [
  ...[0, 1, 2, 3].flatMap((round) => [
    encodeWatch(round * 20),
    encodeHeartbeat({ sentUs: round * 1e6, loopAgeMs: round * 1000, intervalMs: 50 }, round, round % 2 === 0),
    encodeFrame(FrameKind.echo, new Uint8Array(16), { sequence: round }),
    encodeFrame(FrameKind.message, new Uint8Array(round * 10), { sequence: round }),
  ]),
  encodeQuarantined(OWN_UID, QuarantineReason.operator),
  encodeGoodbye(GoodbyeReason.superseded),
  encodeGoodbye(GoodbyeReason.unauthenticated),
]

/** A copy with one to three changes: of a bit, a byte, a number, or the length. */
export function mutate(random: Random, bytes: Uint8Array): Uint8Array {
  let changed = new Uint8Array(bytes)
  for (let left = randomInteger(random, 1, 3); left > 0; left -= 1) {
    const at = randomInteger(random, 0, changed.length - 1)
    const how = random()
    if (how < 0.35) changed[at]! ^= 1 << randomInteger(random, 0, 7)
    else if (how < 0.6) changed[at] = randomInteger(random, 0, 255)
    else if (how < 0.88) writeNumber(changed, at & ~1, pick(random, EDGES), how < 0.74 ? 2 : 4)
    else if (how < 0.94) changed = changed.slice(0, at + 1)
    else {
      const longer = new Uint8Array(2 * changed.length - at)
      longer.set(changed)
      longer.set(changed.subarray(at), changed.length)
      changed = longer
    }
  }
  return changed
}

/** Usually repairs the length and CRC, so that the corruption reaches the later checks. */
export function mutateFrame(random: Random, frame: Uint8Array): Uint8Array {
  const changed = mutate(random, frame)
  if (changed.length < FRAME_OVERHEAD_BYTES || random() < 0.05) return changed
  writeNumber(changed, 0, changed.length - 4, 4)
  writeNumber(changed, CRC_AT, crc32c(changed.subarray(CRC_AT + 4)), 4)
  return changed
}

function writeNumber(bytes: Uint8Array, at: number, value: number, width: number): void {
  for (let index = 0; index < width; index += 1) bytes[at + index] = value >>> (8 * index)
}
