/** Crash and restart experiments: S0, S12 and S14 to S17. `accuracy/scenarios.ts` describes them. */
import type { Random } from '../../../../base/time/random.js'
import { type Experiment, runsOf } from '../experiment.js'
import { ALL, type Testbed } from '../testbed.js'

const SECOND_MS = 1000
/** One packet in 500,000, as in a quiet data centre. */
const QUIET_LOSS = 2e-6
/** Enough time for the slowest protocol to inform every node. */
const DETECTION_WAIT_MS = 25 * SECOND_MS

export function quiet(quick: boolean): Experiment {
  return {
    scenario: 'S0',
    aim: 'fast',
    size: quick ? 30 : 100,
    runs: runsOf(quick),
    fastRuns: 1,
    levels: ['link', 'node', 'cluster'],
    happen: (testbed, random) => {
      testbed.lose(ALL, ALL, QUIET_LOSS)
      crashInTurn(testbed, random, quick ? 3 : 10, (node) => testbed.crash(node, 'silent'))
    },
  }
}

/** Compares kinds of failure, with and without closed connections. S0 covers power loss. */
export function crashes(quick: boolean): Experiment[] {
  const kinds: Readonly<Record<string, (testbed: Testbed, node: number) => void>> = {
    killed: (testbed, node) => testbed.crash(node, 'killed'),
    stopped: (testbed, node) => {
      testbed.meter.markFailed(node)
      testbed.freeze(node, Number.MAX_SAFE_INTEGER)
    },
    'cut off': (testbed, node) => {
      testbed.meter.markFailed(node)
      testbed.cut(node, ALL)
      testbed.cut(ALL, node)
    },
    'is not heard': (testbed, node) => {
      testbed.meter.markFailed(node)
      testbed.cut(node, ALL)
    },
  }
  return Object.entries(kinds)
    .slice(0, quick ? 1 : undefined)
    .map(([crash, inject]) => ({
      scenario: 'S12',
      aim: 'fast',
      parameters: { crash },
      size: quick ? 20 : 100,
      runs: runsOf(quick),
      parts: crash === 'killed' && !quick ? ['refusals'] : [],
      levels: ['node', 'cluster'],
      happen: (testbed, random) => crashInTurn(testbed, random, 3, (node) => inject(testbed, node)),
    }))
}

/** Crashes one node in 25 within 0.2 s. */
export function rack(quick: boolean): Experiment {
  return {
    scenario: 'S14',
    aim: 'fast',
    size: quick ? 50 : 100,
    runs: runsOf(quick),
    levels: ['node', 'cluster'],
    removes: true,
    happen: (testbed, random) => {
      for (let node = 0; node < testbed.size; node += 25)
        testbed.clock.schedule(random() * 200, () => testbed.crash(node, 'silent'))
      testbed.clock.runFor((quick ? 30 : 40) * SECOND_MS)
    },
  }
}

/** Kills one node at a time, restarts it after 0.2 to 3 s, and waits 5 s. */
export function restarts(quick: boolean): Experiment {
  return {
    scenario: 'S15',
    size: 30,
    runs: runsOf(quick),
    levels: ['node', 'cluster'],
    happen: (testbed, random) => {
      for (let node = 0; node < (quick ? 3 : 10); node++) {
        testbed.crash(node, 'killed')
        testbed.clock.runFor(200 + random() * 2800)
        testbed.restart(node)
        testbed.clock.runFor(5 * SECOND_MS)
      }
    },
  }
}

/** Kills 10% of the nodes every 20 s and restarts them after 0.5 s. */
export function deployment(quick: boolean): Experiment {
  return {
    scenario: 'S16',
    size: 30,
    runs: runsOf(quick),
    levels: ['node', 'cluster'],
    happen: (testbed) => {
      for (let wave = 0; wave < (quick ? 1 : 4); wave++) {
        const nodes = [3 * wave, 3 * wave + 1, 3 * wave + 2]
        for (const node of nodes) testbed.crash(node, 'killed')
        testbed.clock.runFor(SECOND_MS / 2)
        for (const node of nodes) testbed.restart(node)
        testbed.clock.runFor(20 * SECOND_MS)
      }
    },
  }
}

export function neverReading(quick: boolean): Experiment {
  return {
    scenario: 'S17',
    aim: 'fast',
    size: quick ? 20 : 50,
    runs: runsOf(quick),
    // Others still hear a skein node that receives nothing. It sees itself in a minority and downs itself.
    removes: true,
    levels: ['node', 'cluster'],
    happen: (testbed, random) =>
      crashInTurn(testbed, random, 2, (node) => {
        testbed.meter.markFailed(node)
        testbed.stopReading(node)
      }),
  }
}

/** Fails `count` nodes at random protocol phases, leaving time to detect each one. */
function crashInTurn(testbed: Testbed, random: Random, count: number, inject: (node: number) => void): void {
  for (let turn = 0; turn < count; turn++) {
    testbed.clock.runFor(random() * SECOND_MS)
    inject(Math.floor((turn * testbed.size) / count))
    testbed.clock.runFor(DETECTION_WAIT_MS)
  }
}
