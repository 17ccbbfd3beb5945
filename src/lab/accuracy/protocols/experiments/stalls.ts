/** Pause and clock experiments: S5 to S8, S13 and S18. `accuracy/scenarios.ts` describes them. */
import type { Random } from '../../../../base/time/random.js'
import { type Experiment, runsOf } from '../experiment.js'
import type { Testbed } from '../testbed.js'

const SECOND_MS = 1000
const MINUTE_MS = 60 * SECOND_MS

/** Stalls have p50 400 ms and p99 4.1 s. The modelled rate, one per ten minutes, is accelerated tenfold. */
const STALL = { medianMs: 400, sigma: 1, everyMs: MINUTE_MS, acceleration: 10 }

export function senderStalls(quick: boolean): Experiment[] {
  const stalling =
    (inject: (testbed: Testbed, node: number, forMs: number) => void) =>
    (testbed: Testbed, random: Random): void => {
      for (let node = 0; node < testbed.size; node++) {
        const next = (): void => {
          const forMs = STALL.medianMs * Math.exp(STALL.sigma * normal(random))
          inject(testbed, node, forMs)
          testbed.clock.schedule(forMs - Math.log(1 - random()) * STALL.everyMs, next)
        }
        testbed.clock.schedule(-Math.log(1 - random()) * STALL.everyMs, next)
      }
      testbed.clock.runFor((quick ? 0.5 : 1.5) * MINUTE_MS)
    }
  const common = {
    size: quick ? 30 : 100,
    runs: runsOf(quick),
    levels: ['link', 'node', 'cluster'],
    acceleration: STALL.acceleration,
  } as const
  return [
    {
      scenario: 'S5a',
      ...common,
      parts: quick ? [] : ['nativeBeats'],
      happen: stalling((testbed, node, forMs) => testbed.blockLoop(node, forMs)),
    },
    { scenario: 'S5b', ...common, happen: stalling((testbed, node, forMs) => testbed.freeze(node, forMs)) },
  ]
}

/**
 * Pauses 10% of the nodes for up to 10 s, twice a minute. Suspecting them is not a false positive, but their
 * suspicions of healthy nodes are.
 */
export function observerStalls(quick: boolean): Experiment {
  return {
    scenario: 'S6',
    size: quick ? 30 : 100,
    runs: runsOf(quick),
    parts: quick ? [] : ['ownPauses', 'sharedLateness'],
    levels: ['link', 'node', 'cluster'],
    happen: (testbed, random) => {
      for (let node = 0; node < testbed.size; node += 10) {
        testbed.meter.impair(node)
        const next = (): void => {
          testbed.freeze(node, 10 * SECOND_MS * random())
          testbed.clock.schedule(30 * SECOND_MS, next)
        }
        testbed.clock.schedule(30 * SECOND_MS * random(), next)
      }
      testbed.clock.runFor((quick ? 0.5 : 1.5) * MINUTE_MS)
    },
  }
}

/**
 * Reproduces the Lifeguard paper's grid: some of 128 nodes alternate, in step, between blocked and running.
 * Reporting any other node is a false positive.
 */
export function starvation(quick: boolean): Experiment[] {
  const cells = quick
    ? [[2048, 1, 32] as const]
    : [512, 2048, 8192, 32_768].flatMap((frozenMs) =>
        [1, 1024].flatMap((runningMs) =>
          [4, 16, 32].map((concurrent) => [frozenMs, runningMs, concurrent] as const),
        ),
      )
  return cells.map(([frozenMs, runningMs, concurrent]) => ({
    scenario: 'S7',
    parameters: { frozenMs, runningMs, concurrent },
    size: 128,
    // The grid cells are pooled, so one run each suffices.
    runs: 1,
    levels: ['node'],
    happen: (testbed) => {
      for (let node = 0; node < concurrent; node++) {
        testbed.meter.impair(node)
        repeat(testbed, frozenMs + runningMs, () => testbed.block(node, frozenMs))
      }
      testbed.clock.runFor((quick ? 0.5 : 1) * MINUTE_MS)
    },
  }))
}

/** Pauses the 20 nodes of one host together for up to 3 s, then runs them for the same time. */
export function overloadedHost(quick: boolean): Experiment {
  return {
    scenario: 'S8',
    size: quick ? 50 : 100,
    runs: runsOf(quick),
    parts: quick ? [] : ['localHealth'],
    levels: ['link', 'node', 'cluster'],
    happen: (testbed, random) => {
      const next = (): void => {
        const forMs = 3 * SECOND_MS * random()
        for (let node = 0; node < 20; node++) testbed.freeze(node, forMs)
        testbed.clock.schedule(2 * forMs, next)
      }
      next()
      testbed.clock.runFor((quick ? 0.5 : 1.5) * MINUTE_MS)
    },
  }
}

/** Advances monotonic clocks by 1 s to 1 h. No protocol reads the wall clock. */
export function jumpingClocks(quick: boolean): Experiment {
  return {
    scenario: 'S13',
    size: quick ? 30 : 50,
    runs: runsOf(quick),
    levels: ['link', 'node', 'cluster'],
    happen: (testbed, random) => {
      for (let jump = 0; jump < (quick ? 10 : 20); jump++) {
        testbed.jumpClock(Math.floor(random() * testbed.size), SECOND_MS * 3600 ** random())
        testbed.clock.runFor(5 * SECOND_MS * random())
      }
      testbed.clock.runFor(20 * SECOND_MS)
    },
  }
}

/** Blocks an event loop permanently while the native thread keeps running. The node counts as failed. */
export function deadLoops(quick: boolean): Experiment {
  return {
    scenario: 'S18',
    aim: 'fast',
    size: 30,
    runs: runsOf(quick),
    levels: ['node', 'cluster'],
    happen: (testbed) => {
      for (const node of quick ? [5] : [5, 15]) {
        testbed.meter.markFailed(node)
        testbed.blockLoop(node, Number.MAX_SAFE_INTEGER)
        testbed.clock.runFor(40 * SECOND_MS)
      }
    },
  }
}

function repeat(testbed: Testbed, everyMs: number, run: () => void): void {
  run()
  testbed.clock.schedule(everyMs, () => repeat(testbed, everyMs, run))
}

/** Draws a standard normal value (Box-Muller). */
function normal(random: Random): number {
  return Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random())
}
