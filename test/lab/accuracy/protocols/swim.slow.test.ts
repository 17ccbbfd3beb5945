/** Checks the SWIM and Lifeguard models against the formulas and constants of their papers. */
import { describe, expect, test } from 'vitest'
import { createRandom } from '../../../../src/base/time/random.js'
import { DatagramWorld } from '../../../../src/lab/accuracy/protocols/datagram-world.js'
import { starvation } from '../../../../src/lab/accuracy/protocols/experiments/stalls.js'
import { PROTOCOLS } from '../../../../src/lab/accuracy/protocols/protocols.js'
import {
  LIFEGUARD,
  MEMBERLIST,
  SWIM,
  type SwimSettings,
  suspicionMs,
} from '../../../../src/lab/accuracy/protocols/swim/settings.js'
import { type SwimMessage, SwimNode } from '../../../../src/lab/accuracy/protocols/swim/swim-node.js'
import { ALL, type Testbed } from '../../../../src/lab/accuracy/protocols/testbed.js'

function cluster(size: number, seed: number, settings: SwimSettings = SWIM): Testbed {
  return new DatagramWorld<SwimMessage>({ size, seed }, (port) => new SwimNode(port, settings))
}

describe('SWIM', () => {
  test.each([15, 60])(
    'a crash among %i members is first noticed in e / (e - 1) periods, on average',
    (size) => {
      const random = createRandom(size)
      const crashes = 250
      let periods = 0
      for (let seed = 0; seed < crashes; seed++) {
        const testbed = cluster(size, seed)
        testbed.clock.runFor(SWIM.periodMs * (2 + random()))
        testbed.crash(0, 'silent')
        testbed.clock.runFor(12 * SWIM.periodMs)
        const [noticedMs] = testbed.meter.detectedAfterMs('link')
        // The suspicion starts at the end of the probe's period.
        periods += Math.ceil(noticedMs! / SWIM.periodMs - 1)
      }
      expect(periods / crashes).toBeCloseTo(Math.E / (Math.E - 1), 0.4)
    },
  )

  test.each([10, 100])('each of %i members sends two messages a period, whatever their number', (size) => {
    const testbed = cluster(size, 1)
    const before = testbed.traffic().messages
    testbed.clock.runFor(100 * SWIM.periodMs)
    expect((testbed.traffic().messages - before) / (100 * size)).toBeCloseTo(2, 1)
  })

  test("matches the paper's false-positive rate at 10% loss", () => {
    const [size, periods, arrives] = [50, 600, 0.9]
    const testbed = cluster(size, 3)
    testbed.lose(ALL, ALL, 1 - arrives)
    testbed.clock.runFor(periods * SWIM.periodMs)
    // The direct probe and all three indirect probes fail.
    const expected = size * periods * (1 - arrives ** 2) * (1 - arrives ** 4) ** 3
    const seen = testbed.meter.mistakes('link').atMs.length
    expect(seen).toBeGreaterThan(0.8 * expected)
    expect(seen).toBeLessThan(1.2 * expected)
  })

  test('a live member refutes being declared dead', () => {
    const testbed = cluster(20, 1)
    testbed.freeze(0, 40_000)
    testbed.clock.runFor(30_000)
    expect(testbed.meter.mistakes('cluster').atMs).toHaveLength(1)
    testbed.clock.runFor(15_000)
    testbed.meter.finish()
    expect(testbed.meter.mistakes('cluster').totalMs).toBeLessThan(33_000)
  })
})

describe('Lifeguard', () => {
  test.each([
    [10, 4, 24],
    [100, 8, 48],
    [128, 8.4, 51],
    [1000, 12, 72],
  ])(
    "with memberlist's constants a suspicion among %i members lasts from %f to %f s",
    (members, min, max) => {
      expect(suspicionMs(MEMBERLIST, members, 0) / 1000).toBeCloseTo(max, -0.3)
      expect(suspicionMs(MEMBERLIST, members, 2) / 1000).toBeCloseTo(min, 1)
    },
  )

  test("with the paper's constants, confirmations shorten a suspicion from 63 to 10.5 s", () => {
    const seconds = [0, 1, 2, 3].map((confirmed) => suspicionMs(LIFEGUARD, 128, confirmed) / 1000)
    expect(seconds[0]).toBeCloseTo(63.2, 1)
    expect(seconds[1]).toBeCloseTo(36.9, 1)
    expect(seconds[3]).toBeCloseTo(10.5, 1)
    expect(seconds).toEqual([...seconds].sort((a, b) => b - a))
  })

  test('reduces false positives under starvation a hundredfold', () => {
    const missed = (name: string): number => {
      const { create, budgetIntervalMs } = PROTOCOLS.find((protocol) => protocol.name === name)!
      const testbed = create({ size: 128, seed: 1, removes: false }, budgetIntervalMs)
      starvation(true)[0]!.happen(testbed, createRandom(1))
      return testbed.meter.mistakes('node').atMs.length
    }
    expect(missed('swim')).toBeGreaterThan(100 * Math.max(1, missed('swim-lifeguard')))
  })
})
