import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { SHIPPED } from '../../src/lab/accuracy/scenarios.js'
import { InOrder } from '../../src/lab/commands/accuracy/measure.js'
import { resultLines } from '../../src/lab/commands/accuracy/results-table.js'
import { RESULTS, result } from '../lab/accuracy/fixed-results.js'
import { folderForFile } from '../support/folders.js'
import { SkeinProcess } from './process.js'

const folder = folderForFile()

async function accuracy(...flags: string[]) {
  const skein = new SkeinProcess(['accuracy', ...flags])
  const code = await skein.ended
  return { code, lines: skein.lines, json: () => skein.json, stderr: skein.stderr.join('\n') }
}

describe('skein accuracy', () => {
  it('prints reproducible JSON lines and writes the report', async () => {
    const report = join(folder, 'report.html')
    const flags = [
      '--quick',
      '--scenarios',
      's5a',
      '--detectors',
      'fixed,Phi-Akka',
      '--json',
      '--report',
      report,
    ]
    const first = await accuracy(...flags)
    expect([first.code, first.stderr]).toEqual([0, `Wrote the report to ${report}`])
    const results = first.json()
    expect(new Set(results.map(({ detector }) => detector))).toEqual(new Set(['fixed', 'phi-akka']))
    expect(new Set(results.map(({ scenario }) => scenario))).toEqual(new Set(['S5a']))
    expect(readFileSync(report, 'utf8')).toContain('"scenario":"S5a"')
    const { sentences } = results.at(-1)!['conclusion'] as { sentences: string[] }
    expect(readFileSync(report, 'utf8')).toContain(JSON.stringify(sentences))
    const again = await accuracy(...flags)
    expect(again.lines).toEqual(first.lines)
  })

  it('runs each condition of the shipped systems once with defaults and once tuned', async () => {
    const { code, json } = await accuracy(
      '--quick',
      '--scenarios',
      'S19',
      '--detectors',
      'memberlist',
      '--json',
    )
    expect(code).toBe(0)
    expect(json()).toMatchObject(
      SHIPPED.conditions.flatMap((condition) =>
        [true, false].map((isDefault) => ({ parameters: { condition }, isDefault })),
      ),
    )
  })

  it('replays a trace and begins with a recommendation', async () => {
    const trace = join(folder, 'own.csv')
    const beats = Array.from({ length: 2000 }, (_, i) => `${i},${i * 1e5},${i * 1e5 + 200 + (i % 7)}`)
    writeFileSync(trace, ['seq,send_us,recv_us', ...beats].join('\n'))
    const { code, lines } = await accuracy('replay', '--trace', trace, '--detectors', 'fixed')
    expect(code).toBe(0)
    expect(lines[lines.indexOf('trace  recorded by you (replayed, one observer)') + 2]).toMatch(/^ +fixed /)
    expect(lines.join('\n')).toMatch(/exclude the link's minimum delay.*--one-clock/)
    expect(lines.slice(1, 5)).toEqual([
      expect.stringContaining("keep skein's defaults"),
      expect.stringContaining('a threshold of 2.9 s'),
      expect.stringMatching(/detection time.*mean 3\.0\d s/),
      expect.stringMatching(/False positives: 0 in this trace.*95% upper bound 1,440/),
    ])
  })

  it('leaves earlier files alone if it fails', async () => {
    const [report, csv] = [join(folder, 'good.html'), join(folder, 'good.csv')]
    for (const file of [report, csv]) writeFileSync(file, 'earlier')
    const { code, stderr } = await accuracy(
      'replay',
      '--trace',
      join(folder, 'typo.txt'),
      '--report',
      report,
      '--csv',
      csv,
    )
    expect([code, stderr.includes('Wrote')]).toEqual([2, false])
    expect([report, csv].map((file) => readFileSync(file, 'utf8'))).toEqual(['earlier', 'earlier'])
  })

  it('prints the threshold of each row, and a row for the advice', async () => {
    const trace = join(folder, 'probes.csv')
    const probes = Array.from({ length: 2000 }, (_, i) => `${i / 10},${i % 200 > 190 ? '' : 5}`)
    writeFileSync(trace, ['time,rtt', ...probes].join('\n'))
    const { lines } = await accuracy('replay', '--trace', trace, '--detectors', 'skein')
    const [headings, ...rows] = lines.slice(lines.findIndex((line) => line.includes('DETECTOR')))
    const cells = (heading: string) =>
      rows.slice(0, 2).map((line) => line.slice(headings!.indexOf(heading)).split('  ')[0])
    expect(cells('DETECTOR')).toEqual(['skein', 'skein, advised'])
    expect(cells('THRESHOLD')).toEqual(['300 ms', '2.9 s'])
    expect(cells('FP/DAY')).toEqual([expect.stringMatching(/^\d,\d00$/), expect.stringMatching(/^< /)])
    expect(lines).toContainEqual(expect.stringContaining('rtt as milliseconds'))
  })

  it('prints a conclusion, and the tables only with --details', async () => {
    const flags = ['--quick', '--engines', 'A', '--scenarios', 'S1', '--detectors', 'fixed,bertier']
    const [short, long] = await Promise.all([accuracy(...flags), accuracy(...flags, '--details')])
    expect(short.lines[1]).toMatch(/^Recommended: "fixed"/)
    expect([short, long].map(({ lines }) => lines.some((line) => line.includes('FP/DAY')))).toEqual([
      false,
      true,
    ])
    expect([...short.lines, ...long.lines].filter(({ length }) => length > 100)).toEqual([])
  })

  it('runs a custom detector and scenario, with equal results on the exported trace', async () => {
    const [table, beats] = [join(folder, 'results.csv'), join(folder, 'beats.csv')]
    const [module, scenario] = ['examples/accuracy/peak.mjs', 'examples/accuracy/office.json']
    const detectors = ['--detectors', `${module},fixed`, '--json']
    const simulated = await accuracy('--scenarios', scenario, ...detectors, '--seed', '7', '--csv', table)
    expect([simulated.code, simulated.stderr]).toEqual([0, `Wrote the results to ${table}`])
    const results = simulated.json()
    expect(results.at(-1)).toMatchObject({
      detector: 'peak',
      scenario: 'office',
      seed: 7,
      settings: { halfLifeBeats: 1000 },
    })
    expect(readFileSync(table, 'utf8').trim().split('\n')).toHaveLength(1 + results.length)
    expect((await accuracy('export', '--scenario', scenario, '--seed', '7', '--out', beats)).code).toBe(0)
    const replayed = (await accuracy('replay', '--trace', beats, '--one-clock', ...detectors)).json()
    expect(replayed[0]).toMatchObject({ trace: beats, timing: 'one clock', version: results[0]!['version'] })
    expect(replayed.at(-8)!['mistakes']).toBe(results.at(-8)!['mistakes'])
    expect(Number(replayed[0]!['tdMeanMs'])).toBeCloseTo(Number(results[0]!['tdMeanMs']), 1)
  })

  it.each([
    [['--scenarios', 'S0,S99'], /Unknown name 'S99'\. Did you mean S9\?/],
    [['--detectors', 'fixd'], /Unknown name 'fixd'\. Did you mean fixed\?/],
    [['--engines', 'D'], /Unknown name 'D'/],
    [['--engines', 'C', '--scenarios', 'S1'], /engines run none of the selected scenarios/],
    [['--engines', 'A', '--detectors', 'swim'], /only engine B runs these detectors/],
    [['replay', '--trace', 'a', '--detectors', 'swim'], /swim is a membership protocol/],
    [['replay', '--trace', 'a.csv', '--csv', 'a.csv'], /another file of this run/],
    [['--detectors', ''], /expected names/],
    [['--detectors', './none.mjs'], /ENOENT.*none\.mjs/],
    [['export', '--scenario', 'S6', '--out', 'a.csv'], /choose a --case of S6: 1 \(subtracted\), 2 /],
    [['--seed', '-1'], /expected a whole number/],
    [['--seed', '1000000000'], /from 0 to 999999999/],
    [['--report', 'no-such-folder/a.html'], /the report cannot be written: ENOENT/],
    [['--fast'], /unknown option '--fast'/],
    [['replay'], /required option '--trace <file>' not specified/],
    [['replay', '--trace', 'a', '--detectors', 'fixd'], /Unknown name 'fixd'\. Did you mean fixed\?/],
  ])('rejects invalid usage with one coded line: %s', async (flags, message) => {
    const { code, lines, stderr } = await accuracy(...flags)
    expect([code, lines]).toEqual([2, []])
    expect(stderr).toMatch(message)
    expect(stderr).toMatch(/^ERR_SKEIN_INVALID_OPTION: .*$/)
  })

  it('rejects a missing trace with an error code', async () => {
    const { code, lines, stderr } = await accuracy('replay', '--trace', join(folder, 'nothing'))
    expect([code, lines]).toEqual([2, []])
    expect(stderr).toMatch(/^ERR_SKEIN_TRACE: .*nothing.*ENOENT.*$/)
  })

  it('reports partial results after Ctrl-C', async () => {
    const skein = new SkeinProcess(['accuracy', '--engines', 'A', '--json'])
    await skein.line(/"scenario"/, 60_000)
    skein.signal('SIGINT')
    expect(await skein.ended).toBe(130)
    expect(skein.json.length).toBeGreaterThan(0)
    expect(skein.stderr.join('\n')).toMatch(/^Interrupted: \d+ of 10 jobs did not finish\.$/)
  })
})

it('emits results in job order, as early as possible', () => {
  const emitted: number[] = []
  const inOrder = new InOrder<string, number>(['a', 'b', 'c'], (item) => emitted.push(item))
  inOrder.add('b', 2)
  inOrder.add('c', 3)
  inOrder.end('b')
  inOrder.add('a', 1)
  expect(emitted).toEqual([1])
  inOrder.end('a')
  inOrder.add('c', 4)
  expect(emitted).toEqual([1, 2, 3, 4])
})

describe('the table of results', () => {
  const linesOf = (results: typeof RESULTS, columns = Number.POSITIVE_INFINITY) =>
    resultLines(results, (style, text) => (style === 'green' ? `<${text.trimEnd()}>` : text), columns)

  it('shows a few cases in full, with no star if intervals overlap', () => {
    const lines = linesOf(RESULTS.filter(({ scenario }) => scenario === 'S0'))
    expect(lines.slice(0, 4)).toEqual([
      'S0  quiet network (replayed, one observer)',
      '  DETECTOR  AT 1/DAY  WITHIN     THRESHOLD  P50    P99    FP/DAY  UP TO  ACCURACY',
      '  fixed     4 s       2–8 s      4 s        4 s    8 s    1       1.3    99.9990 %',
      '  phi-akka  4.8 s     2.4–9.6 s  4.8 s      4.8 s  9.6 s  1       1.3    99.9990 %',
    ])
  })

  it('explains only the columns and signs that it shows', () => {
    const quiet = RESULTS.filter(({ scenario }) => scenario === 'S0')
    const terms = (results: typeof RESULTS) =>
      linesOf(results).flatMap((line) => /^(\S[^:]{0,14}): /.exec(line)?.[1] ?? [])
    expect(terms(quiet)).toEqual(['AT n/DAY', 'WITHIN', 'THRESHOLD', 'P50, P99', 'FP/DAY', 'ACCURACY'])
    expect(
      terms(['S0', 'S2', 'S4', 'S6'].flatMap((scenario) => quiet.map((own) => ({ ...own, scenario })))),
    ).toEqual(['AT'])
  })

  it('shows many cases as one row each, within the terminal width', () => {
    const many = ['S0', 'S2', 'S4', 'S6'].flatMap((scenario) =>
      RESULTS.filter((own) => own.scenario === 'S0').map((own) => {
        return { ...own, scenario, tdMeanMs: own.tdMeanMs! * (own.detector === 'fixed' ? 1 : 5) }
      }),
    )
    expect(linesOf(many).slice(1, 3)).toEqual([
      '    CASE  AT     FIXED  PHI-AKKA',
      'S0        1/day  <4 s *>  24 s',
    ])
    expect(linesOf(many, 28)).toContain('Not shown: phi-akka. Widen the terminal or use --detectors.')
  })

  it('stars the protocol with significantly fewest false positives if nothing crashes', () => {
    const never = {
      engine: 'B',
      isAtBudget: true,
      tdMeanMs: Number.NaN,
      tdP50Ms: Number.NaN,
      tdP99Ms: Number.NaN,
    } as const
    const lines = linesOf([
      result({ ...never, detector: 'a', mistakes: 50 }),
      result({ ...never, detector: 'b', mistakes: 0 }),
    ])
    expect(lines.find((line) => line.includes('*'))).toMatch(/<b>.*<–>.*<< 0.3>/)
  })
})
