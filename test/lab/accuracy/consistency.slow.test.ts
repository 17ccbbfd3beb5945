/** For generated results, the conclusion, the tallies and the tables never contradict each other. */
import { describe, expect, it } from 'vitest'
import { createRandom, type Random } from '../../../src/base/time/random.js'
import type { Answer } from '../../../src/lab/accuracy/conclusion/answer.js'
import { conclusionOf } from '../../../src/lab/accuracy/conclusion/conclusion.js'
import { detectionFigures } from '../../../src/lab/accuracy/figures.js'
import type { AccuracyResult } from '../../../src/lab/accuracy/result.js'
import { resultJson } from '../../../src/lab/accuracy/result-json.js'
import { SHIPPED } from '../../../src/lab/accuracy/scenarios.js'
import { panelsOf } from '../../../src/lab/accuracy/summary/panel.js'
import { winnerOf } from '../../../src/lab/accuracy/summary/standing.js'
import { conclusionLines } from '../../../src/lab/commands/accuracy/accuracy.js'
import { overviewLines } from '../../../src/lab/commands/accuracy/results-table.js'
import { result } from './fixed-results.js'

const SEEDS = Array.from({ length: 60 }, (_, seed) => seed + 1)
const plain = (_: string, text: string) => text
const pick = <T>(random: Random, values: readonly T[]): T => values[Math.floor(random() * values.length)]!
const casesOf = (random: Random) => ['S0', 'S2', 'S3', 'S4'].slice(0, pick(random, [1, 2, 4]))

/** The paired counts are independent of the curves, so that the two kinds of evidence often disagree. */
function detectors(random: Random): AccuracyResult[] {
  const names = ['skein', 'fixed', pick(random, ['chen', 'mine', 'mine'])]
  return casesOf(random).flatMap((scenario) =>
    names.flatMap((detector) => {
      const [firstMs, paired] = [pick(random, [300, 330, 500, 3000]), pick(random, [1, 1, 3])]
      const counts = pick(random, [
        [1000, 100, 1],
        [1000, 5, 0],
        [900, 800, 700],
        [2, 0, 0],
      ])
      const mistakesAtEqualTime = { 2.5: new Array<number>(32).fill(paired) }
      return counts.map((mistakes, i) =>
        result(
          { scenario, detector, mistakes, isDefault: i === 1, ...(i === 0 && { mistakesAtEqualTime }) },
          firstMs * 2 ** i,
        ),
      )
    }),
  )
}

function run(random: Random, own: Partial<AccuracyResult>): AccuracyResult {
  const [ms, perRun] = [pick(random, [100, 2700, 2800, 9000, Infinity]), pick(random, [0, 0, 2])]
  const runs = { replicates: 10, mistakes: 10 * perRun, mistakesByRun: new Array(10).fill(perRun) }
  const traffic = { packetsPerNodeSecond: pick(random, [2, 12]) }
  return result({ engine: 'B', ...runs, ...traffic, ...detectionFigures(new Array(10).fill([ms])), ...own })
}

function protocols(random: Random): AccuracyResult[] {
  return casesOf(random).flatMap((scenario) =>
    ['skein', 'swim', 'rapid'].map((detector) => run(random, { scenario, detector, isAtBudget: true })),
  )
}

function systems(random: Random): AccuracyResult[] {
  return SHIPPED.conditions.flatMap((condition) =>
    [true, false].flatMap((isDefault) =>
      ['skein', 'akka', 'memberlist'].map((detector) =>
        run(random, { scenario: SHIPPED.id, parameters: { condition }, detector, isDefault }),
      ),
    ),
  )
}

/** Reads the tally as a user would. The reference has no counts. */
function tallyOf({ tables: [table] }: Answer) {
  return table!.rows.map((row) => ({
    name: row[0]!,
    better: Number(row[1]),
    worse: Number(row[2]),
    overall: row.at(-1)!,
  }))
}

function expectAgreementWithTally(answer: Answer): void {
  const tally = tallyOf(answer)
  const reference = tally.find(({ better }) => Number.isNaN(better))!
  const first = tally.filter(({ overall }) => overall.endsWith('first')).map(({ name }) => name)
  expect(answer.best.toSorted()).toEqual(first.toSorted())
  expect(/\btied?\b/.test(answer.sentences[0]!)).toBe(first.length !== 1)
  for (const { name, better, worse } of tally) {
    if (first.length > 0) expect(answer.sentences[0]!.includes(`"${name}"`)).toBe(first.includes(name))
    if (better > worse) expect(first).not.toContain(reference.name)
    if (worse > better) expect(first).not.toContain(name)
    if (reference.overall.startsWith(`behind ${name}`)) expect(better).toBeGreaterThan(worse)
  }
  if (answer.sentences[1]!.includes(`beats "${reference.name}"`))
    expect(tally.filter(({ better }) => better > 0)).toEqual([])
}

function expectOwnStandingInTally(answer: Answer, sentence: string): void {
  const relations = sentence.split(/(?=behind|ahead of|not proven)/).slice(1)
  for (const { name, better, worse } of tallyOf(answer).filter(({ name }) => name !== 'mine')) {
    const expected = better > worse ? 'behind' : worse > better ? 'ahead of' : 'not proven'
    expect(relations.find((relation) => relation.includes(`"${name}"`))).toMatch(new RegExp(`^${expected}`))
    if (sentence.includes(`behind "${name}"`))
      expect(sentence).toMatch(new RegExp(` in ${better} of .* better in ${worse}`))
  }
}

/** Returns the cells of the overview by scenario and detector. */
function overviewOf(results: readonly AccuracyResult[]) {
  const [headings, ...rows] = overviewLines(panelsOf(results), plain, Infinity)
    .slice(1, -1)
    .map((line) => line.trim().split(/ {2,}/))
  const names = headings!.slice(2).map((name) => name.toLowerCase())
  return rows.map(([scenario, _rate, ...cells]) => ({
    scenario,
    cells: new Map(names.map((name, i) => [name, cells[i]!])),
  }))
}

/** The times that a cell allows: one, or a range if it is a bound. */
function rangeOf(cell: string): [number, number] {
  const [, sign, number, unit] = /^(<=|>)? ?([\d.,]+) (ms|s)/.exec(cell) ?? []
  const ms = Number(number?.replace(',', '')) * (unit === 's' ? 1000 : 1)
  if (number === undefined) return [0, Infinity]
  return [sign === '<=' ? 0 : ms, sign === '>' ? Infinity : ms]
}

describe('generated results', () => {
  it('rank detectors alike in the sentences, the tally and the table of times', () => {
    const outcomes = new Set<string>()
    for (const seed of SEEDS) {
      const results = detectors(createRandom(seed))
      const conclusion = conclusionOf({ results })!
      outcomes.add(`${conclusion.best.length} first`)
      expectAgreementWithTally(conclusion)
      const own = conclusion.sentences.find((text) => text.startsWith('Your detector "mine"'))
      expect(own !== undefined).toBe(results.some(({ detector }) => detector === 'mine'))
      if (own !== undefined) expectOwnStandingInTally(conclusion, own)
      const overview = overviewOf(results)
      for (const { scenario, cells } of overview) {
        const alone = conclusionOf({ results: results.filter((one) => one.scenario === scenario) })!
        const tally = tallyOf(alone)
        const reference = rangeOf(cells.get(tally.find(({ better }) => Number.isNaN(better))!.name)!)
        for (const { name, better, worse } of tally) {
          const [least, most] = rangeOf(cells.get(name)!)
          if (better > 0) expect(least, `seed ${seed}`).toBeLessThanOrEqual(reference[1])
          if (worse > 0) expect(most, `seed ${seed}`).toBeGreaterThanOrEqual(reference[0])
          if (cells.get(name)!.endsWith('*')) expect(alone.best).toEqual([name])
        }
        for (const [, bound, time, name] of alone.sentences
          .join(' ')
          .matchAll(/(at most |over )?([\d.,]+ m?s) for "(\S+?)"/g)) {
          outcomes.add(bound ?? 'mean')
          expect(cells.get(name!)!.replace(' *', '')).toBe(
            `${{ 'at most ': '<= ', 'over ': '> ' }[bound!] ?? ''}${time}`,
          )
        }
      }
    }
    expect([...outcomes]).toEqual(expect.arrayContaining(['1 first', '2 first', 'mean', 'at most ', 'over ']))
  })

  it('rank protocols alike in the sentences, the tally and the stars', () => {
    for (const seed of SEEDS) {
      const results = protocols(createRandom(seed))
      const conclusion = conclusionOf({ results })!
      expectAgreementWithTally(conclusion)
      const panels = panelsOf(results)
      const starred = winnerOf(panels[0]!)
      if (panels.length === 1 && starred !== undefined) expect(conclusion.best).toEqual([starred.detector])
    }
  })

  it('call a system best only where its cell in the table is', () => {
    for (const seed of SEEDS) {
      const { sentences, best, tables } = conclusionOf({ results: systems(createRandom(seed)) })!
      const { headings, rows } = tables[0]!
      const wins = ['skein', 'Akka', 'memberlist'].map((name) => {
        const claim = sentences.join(' ').match(new RegExp(`${name} is best for (.*?\\))[;.]`))?.[1] ?? ''
        if (claim.includes('killed process')) {
          const cells = rows[0]!.slice(1, 4).map((cell) => cell.split(' / ').map(Number))
          const [seconds, mistakes] = cells[headings.indexOf(name) - 1]!
          const better = cells.filter(
            ([s, m]) => s! >= 0 && (m! < mistakes! || (m === mistakes && s! < seconds!)),
          )
          expect([seconds! >= 0, better], `seed ${seed}`).toEqual([true, []])
        }
        return { name: name.toLowerCase(), count: claim.split('(').length - 1 }
      })
      const most = Math.max(...wins.map(({ count }) => count))
      expect(best).toEqual(wins.filter(({ count }) => count === most).map(({ name }) => name))
      expect(/\btied?\b/.test(sentences[0]!)).toBe(best.length > 1)
    }
  })

  it('get one recommendation in at most five sentences, the same in the terminal and in JSON', () => {
    for (const seed of SEEDS.slice(0, 20)) {
      const random = createRandom(seed)
      const results = [detectors, protocols, systems].flatMap((kind) => kind(random))
      const conclusion = conclusionOf({ results, isQuick: seed % 2 === 0 })!
      const text = conclusionLines(conclusion, plain, true).join(' ').replace(/ +/g, ' ')
      const said = conclusion.sentences.join(' ')
      expect(said.split(/[.] /).length).toBeLessThanOrEqual(5)
      expect(text.startsWith(`${conclusion.question} ${said}`)).toBe(true)
      expect(text.slice(text.indexOf(said) + 1)).not.toMatch(/Recommended|NaN|undefined|Infinity/)
      expect(
        conclusion.further.filter(({ question }) => text.includes(`Another question: ${question}`)),
      ).toHaveLength(2)
      const { best, sentences } = conclusion
      expect(JSON.parse(resultJson(results[0]!, conclusion)).conclusion).toMatchObject({ best, sentences })
    }
  })
})
