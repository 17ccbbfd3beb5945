/** Builds the top of the report: the verdict, the summary cards and the limits. */
import { element } from '../../../../operate/page/element.js'
import { prose } from '../../../report/page/prose.js'
import type { Verdict } from '../../result.js'
import { valueText } from '../../verdicts/format.js'
import type { Answer, Summary } from '../report-data.js'
import { table } from './table.js'

export function verdictText({ hasPassed, hasWarnings, verdict }: Summary): HTMLElement {
  return element(
    'strong',
    { class: hasPassed ? (hasWarnings ? 'warning' : 'good') : 'bad' },
    ...prose(`${verdict}.`),
  )
}

export function answerCards(answers: readonly Answer[]): HTMLElement[] {
  return answers.map(({ question, answer, details, isBad }) =>
    element(
      'article',
      {},
      element('h2', {}, question),
      element('p', { class: isBad ? 'answer bad' : 'answer' }, answer),
      element('ul', {}, ...details.map((detail) => element('li', {}, ...prose(detail)))),
    ),
  )
}

/** Shows one row per limit, failed limits first, with its value in each scenario. */
export function limitsTable(verdicts: readonly Verdict[]): HTMLElement[] {
  const isSweep = new Set(verdicts.map(({ size }) => size)).size > 1
  const rows = [...new Set(verdicts.map(({ limit }) => limit))]
    .map((limit) => ({ limit, all: verdicts.filter((verdict) => verdict.limit === limit) }))
    .map((row) => ({ ...row, holds: row.all.every(({ holds }) => holds) }))
    .sort((a, b) => Number(a.holds) - Number(b.holds))
  const measuredText = (verdict: Verdict): string =>
    `${verdict.scenario}${isSweep ? ` of ${verdict.size}` : ''}: ${valueText(verdict)}${verdict.holds ? '' : ' ✗'}`
  return table(
    'Limits',
    rows,
    [
      { heading: 'Verdict', text: ({ holds }) => (holds ? '✓ passed' : '✗ failed') },
      { heading: 'Limit', text: ({ limit }) => limit },
      { heading: 'Measured', text: ({ all }) => all.map(measuredText).join(' · ') },
    ],
    false,
  )
}
