import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { isUid } from '../../../src/base/address.js'
import { createRandom } from '../../../src/base/time/random.js'
import { PhiSentDetector } from '../../../src/transport/detectors/phi-sent.js'
import {
  CONTROL_LINK_LIMITS,
  NATIVE_LIMITS,
  PROTOCOL_VERSION_MAX,
  PROTOCOL_VERSION_MIN,
  TRANSPORT_LIMITS,
} from '../../../src/transport/limits.js'
import { loadAddon } from '../../../src/transport/native/load.js'
import { crc32c } from '../../../src/wire/crc32c.js'
import { decodeFrame, encodeFrame, encodeHeartbeat, frameCrcMatches } from '../../../src/wire/frame.js'
import { decodeHello, encodeHelloBody, type Hello } from '../../../src/wire/hello.js'
import { NATIVE_MISSING } from '../../cluster/support.js'

/** These three limits exist only in JavaScript. */
const { ringBytes, planeLogBytes, drainRoundsMax, ...NATIVE_LANE_LIMITS } = NATIVE_LIMITS
const bytesOf = (bytes: Uint8Array) => [...bytes]
const u32 = fc.nat({ max: 0xffff_ffff })
const host = fc.string({ unit: 'grapheme', minLength: 1, maxLength: 30 })
const address = fc.record({ host, port: fc.integer({ min: 1, max: 65_535 }) })
const uid = fc
  .bigInt({ min: 1n, max: (1n << 64n) - 1n })
  .map((bits) => bits.toString(16).padStart(16, '0'))
  .filter(isUid)
const { nonceBytes } = TRANSPORT_LIMITS
const hellos: fc.Arbitrary<Hello> = fc.record(
  {
    versionMin: fc.constant(2),
    versionMax: fc.integer({ min: 1, max: 65_535 }),
    uid,
    dial: fc.integer({ min: 1, max: 0xffff_ffff }),
    cluster: fc.string({ unit: 'grapheme', maxLength: 30 }),
    nodeId: fc.string({ unit: 'grapheme', maxLength: 30 }),
    bind: address,
    advertised: address,
    dialed: address,
    lane: fc.constantFrom('ordinary', 'large'),
    nonce: fc.uint8Array({ minLength: nonceBytes, maxLength: nonceBytes }),
    hostTag: uid,
  },
  {
    requiredKeys: [
      ...(['versionMin', 'versionMax', 'uid', 'dial', 'cluster', 'nodeId'] as const),
      ...(['bind', 'advertised', 'dialed'] as const),
    ],
  },
)

describe.skipIf(NATIVE_MISSING)('C++ and TypeScript, byte for byte', () => {
  const core = () => loadAddon().core

  it('have the same limits', () => {
    expect(core().limits).toEqual({
      ...TRANSPORT_LIMITS,
      ...CONTROL_LINK_LIMITS,
      ...NATIVE_LANE_LIMITS,
      protocolVersionMin: PROTOCOL_VERSION_MIN,
      protocolVersionMax: PROTOCOL_VERSION_MAX,
    })
  })

  it('compute the same CRC32C, by instruction and by table', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 500 }), (bytes) => {
        const expected = crc32c(bytes)
        expect(core().crc32c(bytes)).toBe(expected)
        expect(core().crc32cByTable(bytes)).toBe(expected)
      }),
    )
  })

  it('write the same frames', () => {
    const kinds = fc.integer({ min: 1, max: 10 })
    fc.assert(
      fc.property(kinds, fc.nat(255), u32, fc.uint8Array(), (kind, flags, sequence, body) => {
        const expected = encodeFrame(kind, body, { flags, sequence })
        expect(bytesOf(core().encodeFrame(kind, flags, sequence, body))).toEqual(bytesOf(expected))
      }),
    )
  })

  it('write the same heartbeats', () => {
    const sentUs = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER })
    fc.assert(
      fc.property(sentUs, u32, u32, u32, fc.boolean(), (sent, loopAgeMs, intervalMs, sequence, echo) => {
        const beat = { sentUs: sent, loopAgeMs, intervalMs }
        const expected = encodeHeartbeat(beat, sequence, echo)
        expect(bytesOf(core().encodeHeartbeatFrame(beat, sequence, echo))).toEqual(bytesOf(expected))
      }),
    )
  })

  it('read the same frames, damaged or not', () => {
    const damage = fc.option(fc.tuple(fc.nat(1000), fc.nat(255)), { nil: undefined })
    fc.assert(
      fc.property(fc.nat(12), u32, fc.uint8Array({ maxLength: 100 }), damage, (kind, sequence, body, hit) => {
        const frame = encodeFrame(kind, body, { sequence })
        if (hit !== undefined) frame[4 + (hit[0] % (frame.length - 4))] = hit[1]
        const { frames, status } = core().readFrames(frame, 4096)
        const content = frame.subarray(4)
        expect(status).toBe('needMore')
        expect(frames).toEqual([
          {
            ...decodeFrame(content),
            body: new Uint8Array(decodeFrame(content).body),
            crcMatches: frameCrcMatches(content),
          },
        ])
      }),
    )
  })

  it('write and read the same hellos', () => {
    fc.assert(
      fc.property(hellos, (hello) => {
        const body = encodeHelloBody(hello)
        expect(bytesOf(core().encodeHelloBody(hello))).toEqual(bytesOf(body))
        expect(core().decodeHelloBody(body)).toEqual(decodeHello(body))
      }),
    )
  })

  it('refuse and accept the same damaged hellos', () => {
    const hits = fc.array(fc.tuple(fc.nat(200), fc.nat(255)), { minLength: 1, maxLength: 4 })
    let refused = 0
    fc.assert(
      fc.property(hellos, hits, fc.nat(10), (hello, damage, cut) => {
        const body = encodeHelloBody(hello)
        for (const [at, value] of damage) body[at % body.length] = value
        const damaged = body.subarray(0, body.length - cut)
        const expected = decodeHello(damaged)
        if (expected === undefined) refused += 1
        expect(core().decodeHelloBody(damaged)).toEqual(expected)
      }),
      { numRuns: 1000 },
    )
    expect(refused).toBeGreaterThan(100)
  })

  it('decode random hello bytes identically', () => {
    fc.assert(
      fc.property(fc.uint8Array({ minLength: 56, maxLength: 200 }), (body) => {
        expect(core().decodeHelloBody(body)).toEqual(decodeHello(body))
      }),
      { numRuns: 1000 },
    )
  })

  it('compute the same phi and suspicion deadline', () => {
    const options = fc.record({
      phiThreshold: fc.double({ min: 0.5, max: 16, noNaN: true }),
      intervalMs: fc.integer({ min: 20, max: 5000 }),
      acceptablePauseMs: fc.integer({ min: 0, max: 5000 }),
      minStdDeviationMs: fc.integer({ min: 1, max: 500 }),
      windowSize: fc.integer({ min: 2, max: 50 }),
    })
    const gap = fc.double({ min: 0, max: 10_000, noNaN: true })
    const beats = fc.array(fc.tuple(gap, gap, fc.boolean()), { maxLength: 120 })
    fc.assert(
      fc.property(options, beats, fc.double({ min: 0, max: 60_000, noNaN: true }), (given, list, silence) => {
        const native = new (core().PhiAccrual)(given)
        const twin = new PhiSentDetector({
          ...given,
          expectedIntervalMs: given.intervalMs,
          learnOutages: true,
        })
        let nowMs = 1000
        let sentMs = 1e9
        for (const [gapMs, sentGapMs, learn] of [[0, 0, true] as [number, number, boolean], ...list]) {
          nowMs += gapMs
          sentMs += sentGapMs
          native.heartbeat(nowMs, sentMs, learn)
          twin.heartbeat(nowMs, 0, sentMs, learn)
        }
        expectClose(native.phi(nowMs + silence), twin.phi(nowMs + silence))
        expectClose(nowMs + native.suspectAfterMs(), twin.suspectAtMs())
      }),
      { numRuns: 300 },
    )
  })

  it('agree on the moment of suspicion after each of a million random arrivals', () => {
    const random = createRandom(1)
    const options = { phiThreshold: 8, acceptablePauseMs: 2000, minStdDeviationMs: 10, windowSize: 200 }
    const native = new (core().PhiAccrual)({ ...options, intervalMs: 100 })
    const twin = new PhiSentDetector({ ...options, expectedIntervalMs: 100, learnOutages: true })
    let arrivedMs = 0
    let largest = 0
    for (let beat = 0; beat < 1_000_000; beat += 1) {
      // Exponential, with bursts and long silences among them.
      const kind = random()
      arrivedMs += kind < 0.1 ? 0 : -Math.log(1 - random()) * (kind < 0.99 ? 100 : 5000)
      native.heartbeat(arrivedMs, 100 * beat)
      twin.heartbeat(arrivedMs, beat, 100 * beat)
      largest = Math.max(largest, Math.abs(arrivedMs + native.suspectAfterMs() - twin.suspectAtMs()))
    }
    expect(largest).toBeLessThan(1e-3)
  })
})

/** Equal but for the last bits in which two libraries' exp and log1p may differ. */
function expectClose(actual: number, expected: number): void {
  expect(Math.abs(actual - expected)).toBeLessThanOrEqual(1e-9 * Math.max(1, Math.abs(expected)))
}
