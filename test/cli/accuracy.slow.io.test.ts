import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { InOrder } from '../../src/cli/accuracy/in-order.js'
import { resultLines } from '../../src/cli/accuracy/results-table.js'
import { RESULTS, result } from '../lab/accuracy/fixed-results.js'
import { SkeinProcess } from './process.js'

const folder = mkdtempSync(join(tmpdir(), 'skein-accuracy-'))
afterAll(() => rmSync(folder, { recursive: true }))

async function accuracy(...flags: string[]) {
  const skein = new SkeinProcess(['accuracy', ...flags])
  const code = await skein.ended
  return { code, lines: skein.lines, json: () => skein.json, stderr: skein.stderr.join('\n') }
}

describe('skein accuracy', () => {
  it('tells each result on a line, and draws them all', async () => {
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
    expect([first.code, first.stderr]).toEqual([0, `the report is in ${report}`])
    const results = first.json()
    expect(new Set(results.map(({ detector }) => detector))).toEqual(new Set(['fixed', 'phi-akka']))
    expect(new Set(results.map(({ scenario }) => scenario))).toEqual(new Set(['S5a']))
    expect(readFileSync(report, 'utf8')).toContain('"scenario":"S5a"')
    const again = await accuracy(...flags)
    expect(again.lines).toEqual(first.lines)
  })

  it('replays beats that somebody has recorded', async () => {
    const trace = join(folder, 'own.csv')
    const beats = Array.from({ length: 2000 }, (_, i) => `${i},${i * 1e5},${i * 1e5 + 200 + (i % 7)}`)
    writeFileSync(trace, ['seq,send_us,recv_us', ...beats].join('\n'))
    const { code, lines } = await accuracy('replay', '--trace', trace, '--detectors', 'fixed')
    expect(code).toBe(0)
    expect(lines[0]).toBe('trace  own trace (replayed, one observer)')
    expect(lines[2]).toMatch(/^ +fixed /)
    expect(lines.at(-1)).toMatch(/lack the least delay of the link.*--one-clock/)
  })

  it("plays a user's detector in a user's scenario, and the same again on the beats that it exports", async () => {
    const [table, beats] = [join(folder, 'results.csv'), join(folder, 'beats.csv')]
    const [module, scenario] = ['examples/accuracy/peak.mjs', 'examples/accuracy/office.json']
    const detectors = ['--detectors', `${module},fixed`, '--json']
    const played = await accuracy('--scenarios', scenario, ...detectors, '--seed', '7', '--csv', table)
    expect([played.code, played.stderr]).toEqual([0, `the table is in ${table}`])
    const results = played.json()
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
    [['--scenarios', 'S0,S99'], /no 'S99': did you mean S9\?/],
    [['--detectors', 'fixd'], /no 'fixd': did you mean fixed\?/],
    [['--engines', 'D'], /no 'D': /],
    [['--engines', 'C', '--scenarios', 'S1'], /none of these engines plays any of these scenarios/],
    [['--engines', 'A', '--detectors', 'swim'], /only engine B plays these detectors/],
    [['replay', '--trace', 'a', '--detectors', 'swim'], /swim is a whole protocol/],
    [['replay', '--trace', 'a.csv', '--csv', 'a.csv'], /another file of this run/],
    [['--detectors', ''], /expected names/],
    [['--detectors', './none.mjs'], /ENOENT.*none\.mjs/],
    [['export', '--scenario', 'S6', '--out', 'a.csv'], /choose a --case of S6: 1 \(subtracted\), 2 /],
    [['--seed', '-1'], /expected a whole number/],
    [['--seed', '1000000000'], /from 0 to 999999999/],
    [['--report', 'no-such-folder/a.html'], /the report cannot be written: ENOENT/],
    [['--fast'], /unknown option '--fast'/],
    [['replay'], /required option '--trace <file>' not specified/],
    [['replay', '--trace', 'a', '--detectors', 'fixd'], /no 'fixd': did you mean fixed\?/],
  ])('wrong usage ends with one coded line: %s', async (flags, message) => {
    const { code, lines, stderr } = await accuracy(...flags)
    expect([code, lines]).toEqual([2, []])
    expect(stderr).toMatch(message)
    expect(stderr).toMatch(/^ERR_SKEIN_INVALID_OPTION: .*$/)
  })

  it('a trace that is none is refused with its code', async () => {
    const { code, lines, stderr } = await accuracy('replay', '--trace', join(folder, 'nothing'))
    expect([code, lines]).toEqual([2, []])
    expect(stderr).toMatch(/^ERR_SKEIN_TRACE: .*nothing.*ENOENT.*$/)
  })

  it('Ctrl-C ends it with what is known, and says what is missing', async () => {
    const skein = new SkeinProcess(['accuracy', '--engines', 'A', '--json'])
    await skein.line(/"scenario"/, 60_000)
    skein.signal('SIGINT')
    expect(await skein.ended).toBe(130)
    expect(skein.json.length).toBeGreaterThan(0)
    expect(skein.stderr.join('\n')).toMatch(/^Interrupted: \d+ of 10 parts had not run to their end\.$/)
  })
})

it('results are told in the order of their jobs, as soon as that allows', () => {
  const told: number[] = []
  const inOrder = new InOrder<string, number>(['a', 'b', 'c'], (item) => told.push(item))
  inOrder.add('b', 2)
  inOrder.add('c', 3)
  inOrder.end('b')
  inOrder.add('a', 1)
  expect(told).toEqual([1])
  inOrder.end('a')
  inOrder.add('c', 4)
  expect(told).toEqual([1, 2, 3, 4])
})

describe('the table of results', () => {
  const linesOf = (results: typeof RESULTS, columns = Number.POSITIVE_INFINITY) =>
    resultLines(results, (style, text) => (style === 'green' ? `<${text.trimEnd()}>` : text), columns)

  it('tells few cases in full, with no star where the intervals meet', () => {
    const lines = linesOf(RESULTS.filter(({ scenario }) => scenario === 'S0'))
    expect(lines.slice(0, 4)).toEqual([
      'S0  quiet network (replayed, one observer)',
      '  DETECTOR  AT 1/DAY  WITHIN     T_D P50  P99    MISTAKES/DAY  UP TO  T_M     P_A        BYTES/S',
      '  fixed     4 s       2–8 s      4 s      8 s    1             1.3    250 ms  99.9990 %  40',
      '  phi-akka  4.8 s     2.4–9.6 s  4.8 s    9.6 s  1             1.3    250 ms  99.9990 %  40',
    ])
  })

  it('tells many cases as one row each, as wide as the terminal', () => {
    const many = ['S0', 'S2', 'S4', 'S6'].flatMap((scenario) =>
      RESULTS.filter((own) => own.scenario === 'S0').map((own) => {
        return { ...own, scenario, tdMeanMs: own.tdMeanMs! * (own.detector === 'fixed' ? 1 : 5) }
      }),
    )
    expect(linesOf(many).slice(1, 3)).toEqual([
      '    CASE  AT     FIXED    PHI-AKKA',
      'S0        1/day  <2–8 s *>  12–48 s',
    ])
    expect(linesOf(many, 30)).toContain('no room for phi-akka: widen the terminal, or take --detectors')
  })

  it('marks who surely makes the fewest mistakes where nothing crashes', () => {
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
