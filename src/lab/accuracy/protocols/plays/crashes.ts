/** S0, S12, S14 to S17: nodes that are gone, one by one or together, and come back as new processes. */
import type { Random } from '../../../../time/random.js'
import { ALL, type Arena } from '../arena.js'
import { type Play, runsOf } from '../play.js'

const SECOND_MS = 1000
/** A packet in 500,000, as in a quiet data centre. */
const QUIET_LOSS = 2e-6
/** The slowest of the protocols has told everybody by then. */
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

/** From a kernel that closes the connections of a dead process to one that keeps those of a stopped one. Without power: S0. */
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

/** One node in 25, at moments within 0.2 s. */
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

/** Every 5 s a node ends, and starts again at its address after 0.2 to 3 s. */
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

/** Every 20 s one node in ten ends, all at one moment, and is started again after 0.5 s. */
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
      // A node of skein that hears nobody is heard by all: it finds itself in a minority, and takes itself down.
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

/** So many nodes, at any phase of the protocol, and each when the one before has been dealt with. */
function crashInTurn(arena: Arena, random: Random, count: number, strike: (node: number) => void): void {
  for (let turn = 0; turn < count; turn++) {
    arena.clock.runFor(random() * SECOND_MS)
    strike(Math.floor((turn * arena.size) / count))
    arena.clock.runFor(DETECTED_MS)
  }
}
