/** Pause and clock experiments: S5 to S8, S13 and S18. */
import type { Random } from '../../../../time/random.js'
import { type Play, runsOf } from '../experiment.js'
import type { Arena } from '../testbed.js'

const SECOND_MS = 1000
const MINUTE_MS = 60 * SECOND_MS

/** Stalls have p50 400 ms and p99 4.1 s. The modelled rate, one per ten minutes, is accelerated tenfold. */
const STALL = { medianMs: 400, sigma: 1, everyMs: MINUTE_MS, haste: 10 }

export function senderStalls(quick: boolean): Play[] {
  const stalling =
    (strike: (arena: Arena, node: number, forMs: number) => void) =>
    (arena: Arena, random: Random): void => {
      for (let node = 0; node < arena.size; node++) {
        const next = (): void => {
          const forMs = STALL.medianMs * Math.exp(STALL.sigma * normal(random))
          strike(arena, node, forMs)
          arena.clock.schedule(forMs - Math.log(1 - random()) * STALL.everyMs, next)
        }
        arena.clock.schedule(-Math.log(1 - random()) * STALL.everyMs, next)
      }
      arena.clock.runFor((quick ? 0.5 : 1.5) * MINUTE_MS)
    }
  const common = {
    size: quick ? 30 : 100,
    runs: runsOf(quick),
    levels: ['link', 'node', 'cluster'],
    haste: STALL.haste,
  } as const
  return [
    {
      scenario: 'S5a',
      ...common,
      parts: quick ? [] : ['nativeBeats'],
      happen: stalling((arena, node, forMs) => arena.blockLoop(node, forMs)),
    },
    { scenario: 'S5b', ...common, happen: stalling((arena, node, forMs) => arena.freeze(node, forMs)) },
  ]
}

/** Pauses 10% of the nodes for up to 10 s, twice a minute. Their suspicions are false positives. */
export function observerStalls(quick: boolean): Play[] {
  return [
    {
      scenario: 'S6',
      size: quick ? 30 : 100,
      runs: runsOf(quick),
      parts: quick ? [] : ['ownPauses', 'sharedLateness'],
      levels: ['link', 'node', 'cluster'],
      happen: (arena, random) => {
        for (let node = 0; node < arena.size; node += 10) {
          arena.meter.impair(node)
          const next = (): void => {
            arena.freeze(node, 10 * SECOND_MS * random())
            arena.clock.schedule(30 * SECOND_MS, next)
          }
          arena.clock.schedule(30 * SECOND_MS * random(), next)
        }
        arena.clock.runFor((quick ? 0.5 : 1.5) * MINUTE_MS)
      },
    },
  ]
}

/**
 * Reproduces the Lifeguard paper's grid: some of 128 nodes alternate, in step, between blocked and running.
 * Reporting any other node is a false positive.
 */
export function starvation(quick: boolean): Play[] {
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
    happen: (arena) => {
      for (let node = 0; node < concurrent; node++) {
        arena.meter.impair(node)
        repeat(arena, frozenMs + runningMs, () => arena.block(node, frozenMs))
      }
      arena.clock.runFor((quick ? 0.5 : 1) * MINUTE_MS)
    },
  }))
}

/** Pauses the 20 nodes of one host together for up to 3 s, then runs them for the same time. */
export function overloadedHost(quick: boolean): Play[] {
  return [
    {
      scenario: 'S8',
      size: quick ? 50 : 100,
      runs: runsOf(quick),
      parts: quick ? [] : ['localHealth'],
      levels: ['link', 'node', 'cluster'],
      happen: (arena, random) => {
        const next = (): void => {
          const forMs = 3 * SECOND_MS * random()
          for (let node = 0; node < 20; node++) arena.freeze(node, forMs)
          arena.clock.schedule(2 * forMs, next)
        }
        next()
        arena.clock.runFor((quick ? 0.5 : 1.5) * MINUTE_MS)
      },
    },
  ]
}

/** Advances monotonic clocks by 1 s to 1 h. No protocol reads the wall clock. */
export function jumpingClocks(quick: boolean): Play[] {
  return [
    {
      scenario: 'S13',
      size: quick ? 30 : 50,
      runs: runsOf(quick),
      levels: ['link', 'node', 'cluster'],
      happen: (arena, random) => {
        for (let jump = 0; jump < (quick ? 10 : 20); jump++) {
          arena.jumpClock(Math.floor(random() * arena.size), SECOND_MS * 3600 ** random())
          arena.clock.runFor(5 * SECOND_MS * random())
        }
        arena.clock.runFor(20 * SECOND_MS)
      },
    },
  ]
}

/** Blocks an event loop permanently while the native thread keeps running. The node counts as failed. */
export function deadLoops(quick: boolean): Play[] {
  return [
    {
      scenario: 'S18',
      aim: 'fast',
      size: 30,
      runs: runsOf(quick),
      levels: ['node', 'cluster'],
      happen: (arena) => {
        for (const node of quick ? [5] : [5, 15]) {
          arena.meter.condemn(node)
          arena.blockLoop(node, Number.MAX_SAFE_INTEGER)
          arena.clock.runFor(40 * SECOND_MS)
        }
      },
    },
  ]
}

function repeat(arena: Arena, everyMs: number, run: () => void): void {
  run()
  arena.clock.schedule(everyMs, () => repeat(arena, everyMs, run))
}

/** Draws a standard normal value (Box-Muller). */
function normal(random: Random): number {
  return Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random())
}
