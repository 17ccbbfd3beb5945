/** Crash and restart experiments: S0, S12 and S14 to S17. */
import type { Random } from '../../../../time/random.js'
import { type Play, runsOf } from '../experiment.js'
import { ALL, type Arena } from '../testbed.js'

const SECOND_MS = 1000
/** One packet in 500,000, as in a quiet data centre. */
const QUIET_LOSS = 2e-6
/** Enough time for the slowest protocol to inform every node. */
const DETECTED_MS = 25 * SECOND_MS

export function quiet(quick: boolean): Play[] {
  return [
    {
      scenario: 'S0',
      aim: 'fast',
      size: quick ? 30 : 100,
      runs: runsOf(quick),
      fastRuns: 1,
      levels: ['link', 'node', 'cluster'],
      happen: (arena, random) => {
        arena.lose(ALL, ALL, QUIET_LOSS)
        crashInTurn(arena, random, quick ? 3 : 10, (node) => arena.crash(node, 'silent'))
      },
    },
  ]
}

/** Compares kinds of failure, with and without closed connections. S0 covers power loss. */
export function crashes(quick: boolean): Play[] {
  const kinds: Readonly<Record<string, (arena: Arena, node: number) => void>> = {
    killed: (arena, node) => arena.crash(node, 'killed'),
    stopped: (arena, node) => {
      arena.meter.condemn(node)
      arena.freeze(node, Number.MAX_SAFE_INTEGER)
    },
    'cut off': (arena, node) => {
      arena.meter.condemn(node)
      arena.cut(node, ALL)
      arena.cut(ALL, node)
    },
    'is not heard': (arena, node) => {
      arena.meter.condemn(node)
      arena.cut(node, ALL)
    },
  }
  return Object.entries(kinds)
    .slice(0, quick ? 1 : undefined)
    .map(([crash, strike]) => ({
      scenario: 'S12',
      aim: 'fast',
      parameters: { crash },
      size: quick ? 20 : 100,
      runs: runsOf(quick),
      parts: crash === 'killed' && !quick ? ['refusals'] : [],
      levels: ['node', 'cluster'],
      happen: (arena, random) => crashInTurn(arena, random, 3, (node) => strike(arena, node)),
    }))
}

/** Crashes one node in 25 within 0.2 s. */
export function rack(quick: boolean): Play[] {
  return [
    {
      scenario: 'S14',
      aim: 'fast',
      size: quick ? 50 : 100,
      runs: runsOf(quick),
      levels: ['node', 'cluster'],
      removes: true,
      happen: (arena, random) => {
        for (let node = 0; node < arena.size; node += 25)
          arena.clock.schedule(random() * 200, () => arena.crash(node, 'silent'))
        arena.clock.runFor((quick ? 30 : 40) * SECOND_MS)
      },
    },
  ]
}

/** Kills one node at a time, restarts it after 0.2 to 3 s, and waits 5 s. */
export function restarts(quick: boolean): Play[] {
  return [
    {
      scenario: 'S15',
      size: 30,
      runs: runsOf(quick),
      levels: ['node', 'cluster'],
      happen: (arena, random) => {
        for (let node = 0; node < (quick ? 3 : 10); node++) {
          arena.crash(node, 'killed')
          arena.clock.runFor(200 + random() * 2800)
          arena.restart(node)
          arena.clock.runFor(5 * SECOND_MS)
        }
      },
    },
  ]
}

/** Kills 10% of the nodes every 20 s and restarts them after 0.5 s. */
export function deployment(quick: boolean): Play[] {
  return [
    {
      scenario: 'S16',
      size: 30,
      runs: runsOf(quick),
      levels: ['node', 'cluster'],
      happen: (arena) => {
        for (let wave = 0; wave < (quick ? 1 : 4); wave++) {
          const nodes = [3 * wave, 3 * wave + 1, 3 * wave + 2]
          for (const node of nodes) arena.crash(node, 'killed')
          arena.clock.runFor(SECOND_MS / 2)
          for (const node of nodes) arena.restart(node)
          arena.clock.runFor(20 * SECOND_MS)
        }
      },
    },
  ]
}

export function neverReading(quick: boolean): Play[] {
  return [
    {
      scenario: 'S17',
      aim: 'fast',
      size: quick ? 20 : 50,
      runs: runsOf(quick),
      // Others still hear a skein node that receives nothing. It sees itself in a minority and downs itself.
      removes: true,
      levels: ['node', 'cluster'],
      happen: (arena, random) =>
        crashInTurn(arena, random, 2, (node) => {
          arena.meter.condemn(node)
          arena.stuff(node)
        }),
    },
  ]
}

/** Fails `count` nodes at random protocol phases, leaving time to detect each one. */
function crashInTurn(arena: Arena, random: Random, count: number, strike: (node: number) => void): void {
  for (let turn = 0; turn < count; turn++) {
    arena.clock.runFor(random() * SECOND_MS)
    strike(Math.floor((turn * arena.size) / count))
    arena.clock.runFor(DETECTED_MS)
  }
}
