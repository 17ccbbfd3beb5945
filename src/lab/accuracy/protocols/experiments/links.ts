/** Packet loss experiments: S2, S3 and S9 to S11. `accuracy/scenarios.ts` describes them. */
import type { Random } from '../../../../base/time/random.js'
import { type Experiment, runsOf } from '../experiment.js'
import { ALL, type Testbed } from '../testbed.js'

const SECOND_MS = 1000
const MINUTE_MS = 60 * SECOND_MS

/**
 * Models intercontinental links. Each pair has outages like those measured between JAIST and EPFL
 * (Hayashibara 2004): 814 in a week, mostly of 0.1 s and up to 109 s.
 */
export function wideArea(quick: boolean): Experiment {
  return {
    scenario: 'S2',
    size: 30,
    runs: runsOf(quick),
    levels: ['link', 'node', 'cluster'],
    happen: (testbed, random) => {
      testbed.delay({ minMs: 60, maxMs: 75 })
      const meanGapMs = (7 * 24 * 60 * MINUTE_MS) / 814
      for (let a = 0; a < testbed.size; a++)
        for (let b = 0; b < a; b++) {
          const next = (): void => {
            const forMs = outageMs(random)
            cutPair(testbed, a, b, forMs)
            testbed.clock.schedule(forMs - Math.log(1 - random()) * meanGapMs, next)
          }
          testbed.clock.schedule(-Math.log(1 - random()) * meanGapMs, next)
        }
      testbed.clock.runFor((quick ? 0.5 : 7) * MINUTE_MS)
    },
  }
}

/** Draws from a Pareto distribution with shape 0.57, truncated at 1093 intervals of 100 ms. */
function outageMs(random: Random): number {
  const shape = 0.57
  return 100 * (1 - random() * (1 - 1093 ** -shape)) ** (-1 / shape)
}

function cutPair(testbed: Testbed, a: number, b: number, forMs: number): void {
  testbed.cut(a, b)
  testbed.cut(b, a)
  testbed.clock.schedule(forMs, () => {
    testbed.heal(a, b)
    testbed.heal(b, a)
  })
}

export function randomLoss(quick: boolean): Experiment[] {
  return (quick ? [0.1] : [0.01, 0.05, 0.1, 0.3]).map((loss) => ({
    scenario: 'S3',
    parameters: { loss },
    size: quick ? 30 : 50,
    runs: runsOf(quick),
    parts: loss === 0.3 ? ['sendTimes'] : [],
    levels: ['link', 'node'],
    happen: (testbed) => {
      testbed.lose(ALL, ALL, loss)
      testbed.clock.runFor((quick ? 0.5 : 1.5) * MINUTE_MS)
    },
  }))
}

/** Breaks five monitored links. Each observer should notice, but no member should be removed. */
export function badLink(quick: boolean): Experiment[] {
  const size = quick ? 30 : 100
  return (quick ? ['both ways'] : ['both ways', 'one way']).map((way) => ({
    scenario: 'S9',
    parameters: { way },
    size,
    runs: runsOf(quick),
    levels: ['link', 'node', 'cluster'],
    removes: true,
    happen: (testbed) => {
      for (let observer = 0; observer < size; observer += size / 5) {
        const subject = testbed.subjectsOf(observer)[0]!
        testbed.cut(subject, observer)
        testbed.meter.sever(observer, subject)
        if (way === 'one way') continue
        testbed.cut(observer, subject)
        if (testbed.subjectsOf(subject).includes(observer)) testbed.meter.sever(subject, observer)
      }
      testbed.clock.runFor((quick ? 0.5 : 1) * MINUTE_MS)
    },
  }))
}

/** Toggles the inbound traffic of faulty nodes. A protocol should reach one stable decision. */
export function flapping(quick: boolean): Experiment[] {
  return (quick ? [20_000] : [20_000, 5000, 2000, 200]).map((turnMs) => ({
    scenario: 'S10',
    aim: 'fast',
    parameters: { turnMs },
    size: quick ? 30 : 50,
    runs: runsOf(quick),
    parts: turnMs === 5000 ? ['flapDamping'] : [],
    levels: ['node', 'cluster'],
    removes: true,
    happen: (testbed) => {
      for (const node of faultyOf(testbed)) {
        testbed.meter.markFailed(node)
        const toggle = (dropsInbound: boolean): void => {
          if (dropsInbound) testbed.cut(ALL, node)
          else testbed.heal(ALL, node)
          testbed.clock.schedule(turnMs, () => toggle(!dropsInbound))
        }
        toggle(true)
      }
      testbed.clock.runFor((quick ? 1 : 2) * MINUTE_MS)
    },
  }))
}

export function heavyLoss(quick: boolean): Experiment[] {
  const kinds: Readonly<Record<string, readonly [boolean, boolean]>> = {
    'of what they send': [true, false],
    'of what they should hear': [false, true],
  }
  return Object.entries(kinds)
    .slice(0, quick ? 1 : undefined)
    .map(([lost, [losesOutbound, losesInbound]]) => ({
      scenario: 'S11',
      aim: 'fast',
      parameters: { lost },
      size: quick ? 30 : 100,
      runs: runsOf(quick),
      levels: ['node', 'cluster'],
      removes: true,
      happen: (testbed) => {
        for (const node of faultyOf(testbed)) {
          testbed.meter.markFailed(node)
          if (losesOutbound) testbed.lose(node, ALL, 0.8)
          if (losesInbound) testbed.lose(ALL, node, 0.8)
        }
        testbed.clock.runFor(MINUTE_MS)
      },
    }))
}

/** Selects 1% of the nodes, and at least one. */
function faultyOf({ size }: Testbed): number[] {
  return Array.from({ length: Math.ceil(size / 100) }, (_, i) => 50 * i)
}
