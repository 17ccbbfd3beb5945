/**
 * Fuzzes both engines with corrupted frames and TLS records (1 in 1000), checking for exceptions, hangs,
 * leaks and effects on other links. For a long run: `SKEIN_FUZZ_INPUTS=10000000 npm run test:sanitize --
 * address`.
 */
import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { ControlPlane } from '../../../src/transport/control/control-plane.js'
import { NativePlane } from '../../../src/transport/native/native-plane.js'
import { createNativeTransport } from '../../../src/transport/native/native-transport.js'
import { createNetTransport } from '../../../src/transport/net/net-transport.js'
import type { TransportEvent } from '../../../src/transport/transport.js'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { closeNodes, counter, expectUndisturbed, linkedPair, type Node } from '../contract/harness.js'
import { realHarness } from '../contract/real-harness.js'
import { countingAuth, RIG_OPTIONS } from '../plane-rig.js'
import { Authority } from '../tls-certificates.js'
import { FrameFuzzer } from './fuzz-frames.js'
import { damageRecords } from './fuzz-records.js'
import { trickContext } from './trick-client.js'

const INPUTS = Number(process.env['SKEIN_FUZZ_INPUTS'] ?? 10_000)
const SEED = Number(process.env['SKEIN_FUZZ_SEED'] ?? 1)
const RECORDS = Math.max(INPUTS / 1000, 150)
const FRAMES_PER_PLANE = 2000
const BOUND_MS = 60_000 + INPUTS

/** Reads and closes lanes, so that their clients do not hang. */
function readLanes(batch: readonly TransportEvent[]): void {
  for (const event of batch) {
    if (event.type !== 'laneOpened') continue
    const { socket } = event
    socket.attach({ onData: (_, from, to) => to - from, onWritable: () => {}, onEnd: () => socket.destroy() })
  }
}

describe.skipIf(NATIVE_MISSING).each(['native', 'net'])('seeded fuzzing of the %s engine', (kind) => {
  it(`${INPUTS} frames`, { timeout: BOUND_MS }, async () => {
    const seen = new Set<string>()
    for (let round = 0; round * FRAMES_PER_PLANE < INPUTS; round += 1) {
      const seed = SEED * 1_000_000 + round
      const hasSecret = round % 10 === 1
      const secrets = hasSecret ? { secrets: [new Uint8Array(16)] } : {}
      const options = { ...RIG_OPTIONS, ...secrets, random: createRandom(seed), loopAgeMs: () => 0 }
      const plane =
        kind === 'native' ? new NativePlane(options) : new ControlPlane({ ...options, auth: countingAuth() })
      const fuzzer = new FrameFuzzer(plane, seed, hasSecret)
      try {
        fuzzer.run(FRAMES_PER_PLANE)
      } catch (cause) {
        throw new Error(`round ${round} of SKEIN_FUZZ_SEED=${SEED}: ${(cause as Error).message}`, { cause })
      }
      for (const name of Object.keys(fuzzer.seen)) seen.add(name)
      // Yield, so that the C++ planes can be freed.
      await turn()
    }
    // The damage gets past the first checks, and into all phases.
    const reasons = [
      'badCrc',
      'badMagic',
      'badHello',
      'unknownKind',
      'unexpectedFrame',
      'frameTooShort',
      'unauthenticated',
    ]
    const events = ['linkUp', 'message', 'refused', 'stalled', 'identityChanged']
    expect([...seen]).toEqual(expect.arrayContaining([...reasons, ...events]))
  })

  it(`${RECORDS} records of TLS`, { timeout: BOUND_MS }, async () => {
    const tls = new Authority('fuzz').issue({ hosts: ['127.0.0.1'] })
    const context = trickContext(tls)
    const harness = realHarness(kind === 'native' ? createNativeTransport : createNetTransport, false, tls)
    const open: Node[] = []
    onTestFinished(() => closeNodes(harness, open))
    const [node, friend] = await linkedPair(harness, open, { onBatch: readLanes })
    let records = 0
    let seed = SEED * 1_000_000
    const feed = async () => {
      while (records < RECORDS) {
        seed += 1
        const count = await damageRecords(node.address, context, seed)
        records += count
      }
    }
    await Promise.all([feed(), feed(), feed(), feed()])
    await expectUndisturbed(harness, node, friend)
    for (const name of ['badInput.badMagic', 'lanesOpened', 'messagesIn'])
      expect(counter(node, name)).toBeGreaterThan(1)
  })
})
