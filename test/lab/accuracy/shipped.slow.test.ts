/** The models of the systems as shipped, and the advice that follows from their results. */
import { describe, expect, it } from 'vitest'
import { conclusionOf } from '../../../src/lab/accuracy/conclusion/conclusion.js'
import { detectionFigures } from '../../../src/lab/accuracy/figures.js'
import { runExperiment, type Setting } from '../../../src/lab/accuracy/protocols/experiment.js'
import { shipped } from '../../../src/lab/accuracy/protocols/experiments/shipped.js'
import { AT_EQUAL_TIME, QUIET_SKEIN, SHIPPED_SYSTEMS } from '../../../src/lab/accuracy/protocols/protocols.js'
import { SHIPPED, type ShippedCondition } from '../../../src/lab/accuracy/scenarios.js'
import { conclusionLines } from '../../../src/lab/commands/accuracy/accuracy.js'
import { result } from './fixed-results.js'

describe('the models', () => {
  function simulated(name: string, condition: ShippedCondition, setting: Partial<Setting> = {}) {
    const protocol = SHIPPED_SYSTEMS.find((one) => one.name === name)!
    const experiment = shipped(true).find(({ parameters }) => parameters!['condition'] === condition)!
    return runExperiment(
      experiment,
      { protocol, intervalMs: protocol.intervalMs, runs: 1, ...setting },
      1,
      () => {},
    )[0]!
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

  it('detect a power loss within 10% of the time of skein once they are tuned', () => {
    const skeinMs = simulated('skein', 'power loss', { runs: 3 }).tdMeanMs!
    for (const { name } of SHIPPED_SYSTEMS.slice(1)) {
      const { tdMeanMs } = simulated(name, 'power loss', { ...AT_EQUAL_TIME[name], runs: 15 })
      expect(Math.abs(tdMeanMs! / skeinMs - 1), name).toBeLessThan(0.1)
    }
  })

  it('count acknowledgements as packets only over TCP', () => {
    const skein = simulated('skein', 'power loss', AT_EQUAL_TIME['skein'])
    expect(skein.messagesPerNodeSecond).toBeLessThan(5)
    expect(skein.packetsPerNodeSecond).toBeGreaterThan(1.5 * skein.messagesPerNodeSecond!)
    const memberlist = simulated('memberlist', 'power loss')
    expect(memberlist.packetsPerNodeSecond).toBe(memberlist.messagesPerNodeSecond)
  })

  it('count a freeze once, although an Akka node then accuses nine others', () => {
    expect(Math.max(...simulated('akka', 'process pauses', { runs: 5 }).mistakesByRun!)).toBe(3)
  })

  it('show that tuned skein tolerates a frozen process, but not a paused machine', () => {
    expect(simulated('skein', 'process pauses', AT_EQUAL_TIME['skein'])).toMatchObject({
      mistakes: 0,
      undetected: 0,
    })
    expect(simulated('skein', 'machine pauses', AT_EQUAL_TIME['skein']).mistakes).toBeGreaterThan(0)
  })

  it('show that quiet skein is as fast as memberlist, with few packets and no report of a freeze', () => {
    const quiet = simulated('skein', 'power loss', { ...QUIET_SKEIN, runs: 3 })
    expect(quiet.tdMeanMs).toBeLessThan(simulated('memberlist', 'power loss', { runs: 10 }).tdMeanMs!)
    expect(quiet.packetsPerNodeSecond).toBeLessThan(5)
    expect(simulated('skein', 'process pauses', QUIET_SKEIN)).toMatchObject({ mistakes: 0, undetected: 0 })
  })

  it('do not wait for a node that Rapid has removed', () => {
    const { mistakes, undetected } = simulated('rapid', 'process pauses', AT_EQUAL_TIME['rapid'])
    expect(mistakes).toBeGreaterThan(0)
    expect(undetected).toBe(0)
  })

  it('do not notice the application if they have their own threads', () => {
    expect(simulated('akka', 'blocked application')).toMatchObject({ mistakes: 0, undetected: 1 })
    expect(simulated('fixed', 'blocked application')).toMatchObject({ undetected: 0 })
  })

  it('retransmit over TCP, without which Rapid would remove live members', () => {
    expect(simulated('rapid', 'packet loss')).toMatchObject({ mistakes: 0, undetected: 0 })
  })
})

describe('the tables', () => {
  type Systems = Record<string, [ms: number, perRun: number]>
  const row = (condition: ShippedCondition, defaults: Systems, tuned = defaults) =>
    [defaults, tuned].flatMap((systems, i) =>
      Object.entries(systems).map(([detector, [ms, perRun]]) =>
        result({
          scenario: 'S19',
          engine: 'B',
          parameters: { condition },
          detector,
          isDefault: i === 0,
          replicates: 10,
          mistakes: 10 * perRun,
          mistakesByRun: new Array(10).fill(perRun),
          packetsPerNodeSecond: detector === 'memberlist' ? 2 : 12,
          ...detectionFigures(new Array(10).fill([ms])),
        }),
      ),
    )
  const linesOf = (...rows: ReturnType<typeof row>[]) =>
    conclusionLines(conclusionOf({ results: rows.flat() })!, (_, text) => text, false)
  const textOf = (...rows: ReturnType<typeof row>[]) =>
    linesOf(...rows)
      .join(' ')
      .replace(/ +/g, ' ')

  it('recommend another system if that is better, and say what the recommended one costs', () => {
    const text = textOf(
      row('power loss', { skein: [3000, 0], memberlist: [2000, 0] }),
      row('packet loss', { skein: [3000, 2], memberlist: [9000, 0] }),
      row('blocked application', { skein: [30_000, 1], memberlist: [Infinity, 0] }),
    )
    expect(text).toContain('30.0 / 10 missed / 0')
    expect(text).toContain("Recommended: memberlist tuned to skein's detection time")
    expect(text).toContain(
      'memberlist is best for a power loss (detected in 2.0 s, the next in 3.0 s) and packet loss (0 false positives against 20 for skein); skein is best for a permanently hung app (it alone detects that).',
    )
    expect(text).toContain(
      'sends 2.0 packets/s per node, detects a power loss under packet loss in 9.0 s (skein: in 3.0 s) and detects a permanently hung app in 0 of 10 runs (skein: in 30.0 s).',
    )
  })

  it('do not reward a shorter default timeout, or the remainder after tuning', () => {
    const text = textOf(
      row('power loss', { skein: [2700, 0], akka: [5600, 0] }, { skein: [2800, 0], akka: [3000, 0] }),
    )
    expect(text).toContain('SETTINGS skein Akka Quiet; power loss 2.7 / 0 5.6 / 0')
    expect(text).toContain('TIME skein Akka skein-3 Quiet; power loss 2.7 / 0 3.0 / 0 2.8 / 0')
    expect(text).toContain('It is a tie: at equal detection time, none of the 2 systems is clearly best.')
  })

  it('show quiet skein beside the defaults', () => {
    const results = row('power loss', { skein: [2700, 0], memberlist: [7900, 0] })
    const quiet = { ...row('power loss', { skein: [6000, 0] })[1]!, threshold: QUIET_SKEIN.intervalMs }
    const text = textOf(results, [quiet])
    expect(text).toContain('SETTINGS skein memberlist skein-quiet Quiet; power loss 2.7 / 0 7.9 / 0 6.0 / 0')
    expect(text).toContain('TIME skein memberlist skein-3 Quiet')
  })

  it('fit a screen of 40 lines and 100 columns, with the conclusion', () => {
    const systems: Systems = Object.fromEntries(SHIPPED_SYSTEMS.map(({ name }) => [name, [30_000, 18]]))
    const lines = linesOf(...SHIPPED.conditions.map((condition) => row(condition, systems)))
    expect(lines.length).toBeLessThan(40)
    expect(lines.filter(({ length }) => length > 100)).toEqual([])
  })

  it('omit a condition that not all systems have finished', () => {
    const systems: Systems = { skein: [1, 0], akka: [1, 0] }
    const unfinished = row('packet loss', systems).slice(0, -1)
    expect(conclusionOf({ results: unfinished })!.best).toEqual([])
    expect(textOf(row('power loss', systems), unfinished)).toBe(textOf(row('power loss', systems)))
  })
})
