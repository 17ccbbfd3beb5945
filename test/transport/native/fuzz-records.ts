/**
 * Sends corrupted TLS records to a test node. A bad record ends its session, so most cost a handshake. The
 * seed determines the corruption, but not the keys.
 */
import { setImmediate as turn } from 'node:timers/promises'
import type { SecureContext } from 'node:tls'
import type { Address } from '../../../src/base/address.js'
import { createRandom, pick, type Random, randomInteger } from '../../../src/base/time/random.js'
import { encodeFrame, FrameKind, Lane } from '../../../src/wire/frame.js'
import { waitFor } from '../../support/wait.js'
import { fakeHelloBody } from '../contract/fake-peer.js'
import { freshUid } from '../contract/harness.js'
import { LINK_FRAMES, mutate, mutateFrame, READY } from './fuzz-mutations.js'
import { CLOSE_NOTIFY, Content, TrickClient } from './trick-client.js'

/** A key update, a ticket and a request for a certificate. */
const HANDSHAKES = [
  Uint8Array.of(24, 0, 0, 1, 1),
  Uint8Array.of(4, 0, 0, 14, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 1, 7, 0, 0),
  Uint8Array.of(13, 0, 0, 3, 0, 0, 0),
]

/** Runs one connection, and returns the number of corrupted records sent. */
export async function damageRecords(address: Address, context: SecureContext, seed: number): Promise<number> {
  const random = createRandom(seed)
  // The client hello, the flight with the certificate, or what follows the handshake.
  const damagedPiece = pick(random, [1, 2, 0, 0])
  const lane = pick(random, [Lane.control, Lane.ordinary])
  const hello = encodeFrame(FrameKind.hello, fakeHelloBody({ uid: freshUid(), lane }))
  let pieces = 0
  const client: TrickClient = new TrickClient(address, context, hello, (bytes) => {
    pieces += 1
    if (pieces !== damagedPiece) return bytes
    // Send FIN, or the node would wait for the rest of a truncated record.
    void turn().then(() => client.socket.end())
    return mutate(random, bytes)
  })
  let count = 1
  if (damagedPiece === 0) {
    await waitFor(() => client.isOpen || client.isOver, { what: `the handshake of seed ${seed}` })
    count = randomInteger(random, 1, 16)
    const ready = client.seal(READY)
    const records = Array.from({ length: count }, (_, index) =>
      nextRecord(random, client, index === count - 1),
    )
    client.socket.end(Buffer.concat([ready, ...records]))
  }
  await waitFor(() => client.isOver, { what: `the node to close the connection of seed ${seed}` })
  return count
}

/** Only the last is meant to end the session, so that the others are read. */
function nextRecord(random: Random, client: TrickClient, isLast: boolean): Uint8Array {
  const frame = mutateFrame(random, pick(random, LINK_FRAMES))
  const how = random()
  if (!isLast)
    return how < 0.1
      ? client.keyUpdate(how < 0.05)
      : client.seal(frame, Content.data, randomInteger(random, 0, 300))
  if (how < 0.4) return mutate(random, client.seal(frame))
  if (how < 0.7) return client.seal(mutate(random, pick(random, HANDSHAKES)), Content.handshake)
  if (how < 0.9) return client.seal(mutate(random, CLOSE_NOTIFY), Content.alert)
  return client.seal(frame, randomInteger(random, 0, 30))
}
