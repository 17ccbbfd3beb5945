/** The models of the systems as shipped, and the advice that follows from their results. */
import { describe, expect, it } from 'vitest'
import { shippedLines } from '../../../src/cli/accuracy/shipped-table.js'
import { detectionFigures } from '../../../src/lab/accuracy/figures.js'
import { runExperiment } from '../../../src/lab/accuracy/protocols/experiment.js'
import { shipped } from '../../../src/lab/accuracy/protocols/experiments/shipped.js'
import { SHIPPED_SYSTEMS } from '../../../src/lab/accuracy/protocols/protocols.js'
import type { ShippedCondition } from '../../../src/lab/accuracy/scenarios.js'
import { result } from './fixed-results.js'

describe('the models', () => {
  function simulated(name: string, condition: ShippedCondition) {
    const protocol = SHIPPED_SYSTEMS.find((one) => one.name === name)!
    const experiment = shipped(true).find(({ parameters }) => parameters!['condition'] === condition)!
    return runExperiment(experiment, { protocol, intervalMs: protocol.intervalMs, runs: 1 }, 1, () => {})[0]!
  }

  it.each([
    ['fixed', 4000, 5001],
    // Phi reaches 8 after 4.5 s of silence. The next check and gossip follow.
    ['akka', 4500, 7500],
    // A probe takes 1 s, and a confirmed suspicion 4 log10(20) s.
    ['memberlist', 6200, 10_000],
    ['rapid', 10_000, 11_200],
  ])('%s detects a power loss when its constants say', (name, minMs, maxMs) => {
    const { tdMeanMs, mistakes } = simulated(name, 'power loss')
    expect(tdMeanMs).toBeGreaterThan(minMs)
    expect(tdMeanMs).toBeLessThan(maxMs)
    expect(mistakes).toBe(0)
  })

  it('do not notice the application if they have their own threads', () => {
    expect(simulated('akka', 'blocked application')).toMatchObject({ mistakes: 0, undetected: 1 })
    expect(simulated('fixed', 'blocked application')).toMatchObject({ undetected: 0 })
  })

  it('retransmit over TCP, without which Rapid would remove live members', () => {
    expect(simulated('rapid', 'packet loss')).toMatchObject({ mistakes: 0, undetected: 0 })
  })
})

describe('the table', () => {
  const row = (condition: ShippedCondition, systems: Record<string, [ms: number, perRun: number]>) =>
    Object.entries(systems).map(([detector, [ms, perRun]]) =>
      result({
        scenario: 'S19',
        parameters: { condition },
        detector,
        mistakes: 10 * perRun,
        mistakesByRun: new Array(10).fill(perRun),
        messagesPerNodeSecond: detector === 'skein' ? 12 : 2,
        ...detectionFigures(new Array(10).fill([ms])),
      }),
    )
  const textOf = (...rows: ReturnType<typeof row>[]) =>
    shippedLines(rows.flat(), (_, text) => text)
      .join(' ')
      .replace(/ +/g, ' ')

  it('says where skein loses, and recommends another system if that is better', () => {
    const text = textOf(
      row('power loss', { skein: [3000, 0], akka: [2000, 0] }),
      row('packet loss', { skein: [3000, 2], akka: [9000, 0] }),
      row('blocked application', { skein: [30_000, 1], akka: [Infinity, 0] }),
    )
    expect(text).toContain('30.0 s / 10 missed / 0')
    expect(text).toContain('When a machine loses power, it is slower than Akka.')
    expect(text).toContain('When packets are lost, it has more false positives than Akka.')
    expect(text).toContain('It sends more messages than Akka.')
    expect(text).toMatch(/Choose Akka, which in 2 of 3 .*; choose skein if app code blocks or hangs\.$/)
  })

  it('omits a condition that not all systems have finished', () => {
    const unfinished = row('packet loss', { skein: [3000, 0] })
    expect(textOf(unfinished)).toBe('')
    expect(textOf(row('power loss', { skein: [1, 0], akka: [1, 0] }), unfinished)).toContain(
      'Choose skein or Akka, which in 1 of 1',
    )
  })
})
