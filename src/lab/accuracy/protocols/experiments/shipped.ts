/**
 * The experiments of scenario S19, which compares the systems as shipped. In each run, a condition may
 * disturb the live nodes, and then one other node fails. All systems get the same disturbances and the same
 * failure.
 */
import type { Random } from '../../../../base/time/random.js'
import { SHIPPED, type ShippedCondition } from '../../scenarios.js'
import type { Experiment } from '../experiment.js'
import { ALL, type Testbed } from '../testbed.js'

const FAILING_NODE = SHIPPED.nodes - 1
/** Adaptive detectors have learned the condition by then. */
const FAIL_AFTER_MS = 30_000
/** A run continues after the failure until all nodes have detected it, within these bounds. */
const WAIT_MS = { min: 12_000, max: 40_000 }
const STALLS = { count: 3, everyMs: 10_000, minMs: 1000, maxMs: 8000 }

interface Condition {
  disturb?(testbed: Testbed, random: Random): void
  /** Default: a power loss. */
  fail?(testbed: Testbed): void
}

const CONDITIONS: Readonly<Record<ShippedCondition, Condition>> = {
  'killed process': { fail: (testbed) => testbed.crash(FAILING_NODE, 'killed') },
  'power loss': {},
  'packet loss': { disturb: (testbed) => testbed.lose(ALL, ALL, 0.1) },
  'broken link': {
    disturb: (testbed) => {
      const subject = testbed.subjectsOf(0).find((node) => node !== FAILING_NODE)!
      testbed.cut(0, subject)
      testbed.cut(subject, 0)
    },
  },
  'process pauses': { disturb: stalls('freeze'), fail: losePowerAfterStalls },
  'machine pauses': { disturb: stalls('pauseMachine'), fail: losePowerAfterStalls },
  'blocked application': {
    disturb: stalls('blockLoop'),
    fail: (testbed) => {
      testbed.meter.markFailed(FAILING_NODE)
      testbed.blockLoop(FAILING_NODE, Number.MAX_SAFE_INTEGER)
    },
  },
}

export function shipped(quick: boolean): Experiment[] {
  return SHIPPED.conditions.map((condition) => ({
    scenario: SHIPPED.id,
    parameters: { condition },
    size: SHIPPED.nodes,
    runs: quick ? 10 : 60,
    levels: ['cluster'],
    happen: (testbed, random) => {
      const { disturb, fail = losePower } = CONDITIONS[condition]
      disturb?.(testbed, random)
      testbed.clock.runFor(FAIL_AFTER_MS + 1000 * random())
      fail(testbed)
      const isDetected = () => testbed.meter.detectedAfterMs('cluster').every(Number.isFinite)
      for (let ms = 0; ms < (isDetected() ? WAIT_MS.min : WAIT_MS.max); ms += 1000) testbed.clock.runFor(1000)
    },
  }))
}

function losePower(testbed: Testbed): void {
  testbed.crash(FAILING_NODE, 'silent')
}

function losePowerAfterStalls(testbed: Testbed): void {
  // Rapid removes a node that it reports, so that node cannot be expected to detect the failure.
  for (let node = 0; node < STALLS.count; node++)
    if (testbed.meter.isReported(node)) testbed.meter.impair(node)
  losePower(testbed)
}

/** Stalls different nodes, one at a time. */
function stalls(how: 'freeze' | 'pauseMachine' | 'blockLoop'): NonNullable<Condition['disturb']> {
  const { count, everyMs, minMs, maxMs } = STALLS
  return (testbed, random) => {
    for (let node = 0; node < count; node++) {
      const forMs = minMs + (maxMs - minMs) * random()
      testbed.clock.schedule(node * everyMs + 1000 * random(), () => {
        testbed.meter.markStall()
        testbed[how](node, forMs)
      })
    }
  }
}
