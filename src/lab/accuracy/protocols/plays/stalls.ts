/** S5 to S8, S13, S18: nodes that stand still, or whose clocks do not tell the time. */
import type { Random } from '../../../../time/random.js'
import type { Arena } from '../arena.js'
import { type Play, runsOf } from '../play.js'

const SECOND_MS = 1000
const MINUTE_MS = 60 * SECOND_MS

/** Median 400 ms, one in 100 longer than 4.1 s; each node has one in ten minutes, here ten times as often. */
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

/** One node in ten stands still for up to 10 s, twice a minute: whom it accuses, it accuses wrongly. */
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
 * The grid of Lifeguard's authors: some of 128 nodes neither send nor read for a while, run for a while, and so on, all from the same moment. A
 * mistake is to miss one of the others.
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
    // The cells are taken together.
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

/** All 20 nodes of one host stand still at the same moments, for up to 3 s, and run for as long. */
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

/** Monotonic clocks that go ahead by 1 s to an hour at once, as after a sleep that the peers did not see. Wall clocks are read by nobody. */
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

/** Its native thread answers, and its application never will: dead, though not at once. */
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

/** By Box and Muller. */
function normal(random: Random): number {
  return Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random())
}
