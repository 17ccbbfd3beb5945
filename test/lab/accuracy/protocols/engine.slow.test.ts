import { describe, expect, test } from 'vitest'
import { protocolEngine } from '../../../../src/lab/accuracy/protocols/engine.js'
import { type Experiment, runExperiment } from '../../../../src/lab/accuracy/protocols/experiment.js'
import { PROTOCOLS, skeinWithout } from '../../../../src/lab/accuracy/protocols/protocols.js'
import type { Testbed } from '../../../../src/lab/accuracy/protocols/testbed.js'
import type { AccuracyResult } from '../../../../src/lab/accuracy/result.js'

const QUIET: Experiment = {
  scenario: 'S0',
  size: 20,
  runs: 1,
  levels: ['link', 'node', 'cluster'],
  happen: (testbed) => testbed.clock.runFor(10_000),
}
const simulated = (experiment: Experiment, name: string, intervalMs?: number): AccuracyResult[] => {
  const protocol = PROTOCOLS.find((one) => one.name === name)!
  return runExperiment(experiment, { protocol, intervalMs: intervalMs ?? protocol.intervalMs }, 1, () => {})
}

describe.each(PROTOCOLS)('$name', (protocol) => {
  test('has no false positives when idle, and sends 12 messages per second at the budget', () => {
    const [link] = simulated(QUIET, protocol.name, protocol.budgetIntervalMs)
    expect(link!.messagesPerNodeSecond).toBeGreaterThan(11.5)
    expect(link!.messagesPerNodeSecond).toBeLessThan(12.7)
    expect(link!.mistakes).toBe(0)
    // Three causes, each seen by ten observers.
    expect(link!.mistakesUpper95).toBeCloseTo(30 / link!.nodeDays!)
  })

  test('detects a silent crash everywhere within 15 s, deterministically', () => {
    const experiment: Experiment = {
      ...QUIET,
      happen: (testbed) => {
        testbed.crash(3, 'silent')
        testbed.clock.runFor(15_000)
      },
    }
    const results = simulated(experiment, protocol.name)
    const [first, last] = [results[1]!, results[2]!]
    expect(last.tdP50Ms).toBeLessThan(15_000)
    expect(first.tdP50Ms).toBeLessThanOrEqual(last.tdP50Ms)
    expect(simulated(experiment, protocol.name)).toEqual(results)
  })
})

test('a blocked event loop is a false positive only without native heartbeats', () => {
  const experiment: Experiment = {
    ...QUIET,
    happen: (testbed: Testbed) => {
      testbed.blockLoop(3, 5000)
      testbed.clock.runFor(10_000)
    },
  }
  const [, , cluster] = simulated(experiment, 'skein')
  expect(cluster!.mistakes).toBe(0)
  const protocol = skeinWithout('nativeBeats')
  const [, , without] = runExperiment(
    experiment,
    { protocol, intervalMs: 1000, without: 'nativeBeats' },
    1,
    () => {},
  )
  expect(without!.mistakes).toBe(1)
  expect(without!.parameters).toEqual({ without: 'nativeBeats' })
})

test('the engine runs the selection and reports progress', async () => {
  const results: AccuracyResult[] = []
  const shares: number[] = []
  await protocolEngine(
    { quick: true, seed: 1, scenarios: ['S9'], detectors: ['swim', 'rapid'] },
    { result: (result) => results.push(result), progress: (share) => shares.push(share) },
  )
  expect(new Set(results.map(({ scenario }) => scenario))).toEqual(new Set(['S9']))
  expect(new Set(results.map(({ detector }) => detector))).toEqual(new Set(['swim', 'rapid']))
  expect(results.every(({ isAtBudget }) => isAtBudget)).toBe(true)
  expect(shares).toEqual([...shares].sort((a, b) => a - b))
  expect(shares.at(-1)).toBe(1)
})
