/** Custom detector modules and scenario files. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { readScenarioFile } from '../../../src/lab/accuracy/custom/scenario-file.js'
import { protocolEngine } from '../../../src/lab/accuracy/protocols/engine.js'
import { replayEngine } from '../../../src/lab/accuracy/replay/engine.js'
import type { AccuracyResult, Engine, EngineOptions } from '../../../src/lab/accuracy/result.js'
import { resultsCsv } from '../../../src/lab/accuracy/result-csv.js'
import { folderForFile } from '../../support/folders.js'
import { result } from './fixed-results.js'

const folder = folderForFile()
let files = 0

function fileOf(ending: string, text: string): string {
  const path = join(folder, `${files++}.${ending}`)
  writeFileSync(path, text)
  return path
}

async function run(engine: Engine, options: Partial<EngineOptions>): Promise<AccuracyResult[]> {
  const results: AccuracyResult[] = []
  await engine(
    { quick: false, seed: 1, ...options },
    { result: (one) => results.push(one), progress: () => {} },
  )
  return results
}

describe('a module', () => {
  const DEADLINE = `name: 'mine', thresholds: (ms) => [5 * ms, 2 * ms],
    create({ threshold, more = 0 }) {
      let last
      return { heartbeat(ms) { last = ms }, suspectAtMs: () => last + threshold + more }
    }`
  const played = (text: string) =>
    run(replayEngine, { scenarios: ['S1'], detectors: ['fixed'], modules: [fileOf('mjs', text)] })

  it('matches the equivalent built-in detector and runs all combinations of settings', async () => {
    const results = await played(
      `export default { ${DEADLINE}, settings: { more: [0, 300], mode: ['a', 'b'] } }`,
    )
    const mine = results.filter(({ detector }) => detector === 'mine')
    const figures = ({ mistakes, tdMeanMs, mistakesUpper95 }: AccuracyResult) => [
      mistakes,
      tdMeanMs,
      mistakesUpper95,
    ]
    const fixed = results.find(({ detector, threshold }) => detector === 'fixed' && threshold === 500)!
    expect(mine).toHaveLength(8)
    expect(mine.filter(({ isDefault }) => isDefault).map(figures)).toEqual([figures(fixed)])
    const later = mine.find(({ threshold, settings }) => threshold === 200 && settings?.['more'] === 300)!
    expect(later.mistakes).toBe(fixed.mistakes)
  })

  it.each([
    ['export const a = 1', 'the default export must be'],
    [`export default { ${DEADLINE}, name: 'fixed' }`, "a detector named 'fixed' already exists"],
    [`export default { ${DEADLINE}, name: '<b>' }`, 'lowercase letters'],
    [`export default { ${DEADLINE}, thresholds: () => [] }`, 'thresholds(100) is []'],
    [`export default { ${DEADLINE}, settings: { more: 3 } }`, 'settings.more is 3: expected a list'],
    [`export default { ${DEADLINE}, create: () => ({}) }`, 'heartbeat() and suspectAtMs()'],
    [
      `export default { ${DEADLINE}, settings: { more: ['x'] } }`,
      'suspectAtMs() is NaN after 1 heartbeat(s)',
    ],
    [
      `export default { ${DEADLINE}, create() { throw new Error('oh') } }`,
      'mine with {"intervalMs":100,"threshold":200}: oh',
    ],
  ])('is rejected with its path and the cause if invalid: %#', async (text, cause) => {
    const error = await played(text).catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({ code: 'ERR_SKEIN_INVALID_OPTION', message: expect.stringContaining(cause) })
    expect(error).toMatchObject({ message: expect.stringContaining(folder) })
  })
})

describe('a scenario', () => {
  const scenario = (content: object) =>
    readScenarioFile(fileOf('json', JSON.stringify({ name: 'own', ...content })))
  const cluster = (faults: readonly object[], size = 5) => ({
    clusters: [{ name: 'a', size, durationMs: 15_000, faults }],
  })

  it('produces the configured loss, outages and replicates', async () => {
    const link = { beats: 20_000, carrier: 'datagrams' }
    const outages = { everyMs: 95_000, medianMs: 5000 }
    const own = scenario({
      links: [
        { ...link, name: 'a', loss: 0.01 },
        { ...link, name: 'b', outages },
      ],
    })
    const results = await run(replayEngine, { own, detectors: ['fixed'], repeat: 2 })
    const [lossy, cut] = results.filter(({ threshold }) => threshold === 1500)
    for (const { mistakesPerNodeDay } of [lossy!, cut!]) expect(mistakesPerNodeDay / 864).toBeCloseTo(1, 0.5)
    expect(cut).toMatchObject({ scenario: 'own', parameters: { name: 'b' }, replicates: 8 })
    expect(cut!.tmMeanMs / 4500).toBeCloseTo(1, 1)
  })

  it('runs clusters at the message budget, tuned and with published defaults', async () => {
    const own = scenario(cluster([{ do: 'crash', nodes: [1], atMs: 1000 }], 11))
    const results = (await run(protocolEngine, { own, detectors: ['swim'] })).filter(
      ({ level }) => level === 'cluster',
    )
    const [budget, tuned, published] = results
    expect(results.map(({ isAtBudget, isDefault }) => [isAtBudget, isDefault])).toEqual([
      [true, false],
      [true, false],
      [false, true],
    ])
    expect(tuned).toMatchObject({ settings: { suspicion: 2 }, faults: 3, undetected: 0, replicates: 3 })
    expect(tuned!.tdMeanMs).toBeLessThan(budget!.tdMeanMs!)
    expect(budget!.tdMeanUpperMs).toBeLessThan(published!.tdMeanLowerMs!)
  })

  it.each([
    ['a freeze', { do: 'freeze', nodes: [1] }, { do: 'freeze', nodes: [1] }],
    ['a cut', { do: 'cut', from: [1] }, { do: 'lose', probability: 0.01 }],
  ])('keeps %s active when an overlapping fault ends', async (_, long, short) => {
    const own = scenario(
      cluster([
        { ...short, forMs: 500, everyMs: 1000 },
        { ...long, atMs: 200, faulty: [1] },
      ]),
    )
    const results = await run(protocolEngine, { own, quick: true, detectors: ['skein', 'swim'] })
    expect(results.some(({ isAtBudget }) => isAtBudget)).toBe(false)
    expect(results.map(({ faults, undetected }) => [faults, undetected])).toEqual(new Array(4).fill([1, 0]))
  })

  it.each([
    [{}, 'requires links or clusters'],
    [{ links: [{ name: 'a', los: 0.1 }] }, 'expected links[0].loss'],
    [{ links: [{ name: 'a' }, { name: 'a' }] }, "links[1].name is 'a': expected a unique name"],
    [
      cluster([{ do: 'kill', nodes: [5] }]),
      'clusters[0].faults[0].nodes[0] is 5: expected an integer from 0 to 4',
    ],
    [cluster([{ do: 'cut', everyMs: 5 }]), 'clusters[0].faults[0].forMs is undefined'],
    [cluster([{ do: 'kill', nodes: [0, 1, 2, 3, 4] }]), 'at least one healthy node'],
    [
      cluster([
        { do: 'freeze', nodes: [1], atMs: 9 },
        { do: 'kill', nodes: [1] },
      ]),
      'faults[0] can never happen',
    ],
    [cluster([{ do: 'cut', from: [1], to: [1] }]), 'the same node'],
    [cluster([{ do: 'lose', probability: 0 }]), 'its probability is 0'],
    [
      { links: [{ name: 'a', outages: { everyMs: 60_000, medianMs: 0 } }] },
      'links[0].outages can never happen',
    ],
  ])('is rejected with the location of an error: %#', (content, cause) => {
    expect(() => scenario(content)).toThrow(cause)
  })
})

it('the CSV has a column per variable and escapes formulas', () => {
  const own = {
    scenario: '=1,"2"',
    settings: { window: -5 },
    parameters: { loss: 0.1 },
    seed: 7,
    version: '1.2.3',
  }
  const [heading, first, second] = resultsCsv([
    result({ mistakes: 1, ...own }),
    result({ mistakes: 0 }),
  ]).split('\n')
  expect(heading).toMatch(/^version,seed,trace,scenario,.*,settings\.window,parameters\.loss$/)
  expect(first).toMatch(/^1\.2\.3,7,,"'=1,""2""",A,.*,-5,0\.1$/)
  expect(second!.split(',')).toHaveLength(heading!.split(',').length)
})
