/** The entry point of the accuracy report. Fills the sections of `body.html`. */
import * as Plot from '@observablehq/plot'
import { element } from '../../../../operate/page/element.js'
import { show } from '../../../report/page/drawing.js'
import { embeddedData } from '../../../report/page/embedded-data.js'
import { fillPage } from '../../../report/page/fill-page.js'
import { prose } from '../../../report/page/prose.js'
import { type Column, plainTable, sortableTable } from '../../../report/page/sortable-table.js'
import type { Answer } from '../../conclusion/answer.js'
import type { AccuracyResult } from '../../result.js'
import { detectionMs, rateShown } from '../../summary/curve.js'
import {
  caseText,
  countText,
  falsePositivesText,
  settingsText,
  shareText,
  timeText,
} from '../../summary/format.js'
import type { ReportData } from '../report-data.js'
import { comparedSections } from './compared-sections.js'
import { openingPlot } from './opening-plot.js'
import { protocolSections } from './protocol-sections.js'
import { classOf, inOrder, styleOf } from './series.js'

export function main(): void {
  const { results, run, conclusion } = embeddedData<ReportData>()
  drawLegend(document.getElementById('legend')!, inOrder(results.map(({ detector }) => detector)))
  const sections = Object.entries({ ...comparedSections(results), ...protocolSections(results) })
  fillPage(run, {
    ...(conclusion && {
      '#conclusion': answerText(conclusion),
      '#picture': openingPlot(conclusion.plot),
      '#evidence': [...conclusion.input.map((text) => element('p', {}, text)), ...answerTables(conclusion)],
      '#further': conclusion.further.map(furtherAnswer),
    }),
    ...Object.fromEntries(sections.map(([selector, drawings]) => [selector, drawings.map(show)])),
    '#results': [resultsTable(results)],
  })
  for (const section of document.querySelectorAll('section')) {
    const [heading, ...rest] = section.children
    section.replaceChildren(folded(heading!.textContent!, rest))
  }
}

// Presents the conclusion and the further answers.

const OPEN_ROWS_MAX = 8

function answerText(answer: Answer): HTMLElement[] {
  return [element('p', { class: 'muted question' }, answer.question), ...sentencesOf(answer)]
}

/** Only the first table is open, and only if it is short. */
function answerTables({ tables }: Answer): HTMLElement[] {
  return tables.flatMap(({ title, headings, rows, note = '' }, i) => {
    const parts = [
      plainTable(title, headings, rows),
      ...(note === '' ? [] : [element('p', { class: 'muted table-note' }, note)]),
    ]
    return i === 0 && rows.length <= OPEN_ROWS_MAX
      ? [element('p', { class: 'table-title' }, title), ...parts]
      : [folded(title, parts)]
  })
}

function folded(title: string, contents: readonly Element[]): HTMLElement {
  return element('details', {}, element('summary', {}, element('h2', {}, title)), ...contents)
}

/** Starts folded, so that the page opens with one answer. */
function furtherAnswer(answer: Answer): HTMLElement {
  return folded(`Another question: ${answer.question}`, [...sentencesOf(answer), ...answerTables(answer)])
}

function sentencesOf({ sentences: [first = '', ...others], options }: Answer): HTMLElement[] {
  return [
    element('p', { class: 'answer' }, ...prose(first)),
    ...(options === undefined ? [] : [element('p', {}, element('code', { class: 'options' }, options))]),
    ...others.map((text) => element('p', {}, ...prose(text))),
  ]
}

const SWATCH = { width: 36, height: 16 } as const

/** Draws the legend, whose buttons highlight detectors in all plots. */
function drawLegend(container: HTMLElement, detectors: readonly string[]): void {
  const chosen = new Set<string>()
  const buttons = detectors.map((detector) => {
    const button = element('button', { type: 'button', 'aria-pressed': 'false' }, swatch(detector), detector)
    button.addEventListener('click', () => {
      if (!chosen.delete(detector)) chosen.add(detector)
      button.setAttribute('aria-pressed', String(chosen.has(detector)))
      highlight(chosen)
    })
    return button
  })
  container.append(...buttons)
}

/** Highlights through CSS rules, which also apply to plots drawn later. */
function highlight(detectors: ReadonlySet<string>): void {
  const classes = [...detectors].map(classOf)
  const others = classes.map((name) => `:not(.${name})`).join('')
  const bands = classes.map((name) => `.band.${name}`).join()
  rules.textContent =
    classes.length === 0 ? '' : `.series${others} { opacity: 0.1 } ${bands} { display: initial }`
}

const rules = document.head.appendChild(element('style'))

function swatch(detector: string): Element {
  const { colour, mark, dashes } = styleOf(detector)
  const options = { x: 0, y: 0 }
  return Plot.plot({
    ...SWATCH,
    margin: 0,
    axis: null,
    x: { domain: [-1, 1] },
    y: { domain: [-1, 1] },
    marks: [
      Plot.ruleY([0], { stroke: colour, strokeWidth: 2, strokeDasharray: dashes }),
      Plot.dot([options], { x: 'x', y: 'y', symbol: mark, fill: colour, r: 5, stroke: 'var(--page)' }),
    ],
  })
}

const COLUMNS: readonly Column<AccuracyResult>[] = [
  { heading: 'Scenario', text: ({ scenario }) => scenario },
  { heading: 'Engine', text: ({ engine }) => engine },
  { heading: 'Detector', text: ({ detector }) => detector },
  { heading: 'Case', text: ({ parameters = {} }) => caseText(parameters) },
  { heading: 'Level', text: ({ level }) => level },
  numeric('Threshold', ({ threshold }) => threshold, countText),
  { heading: 'Settings', text: settingsText },
  numeric('Detection mean', detectionMs, timeText),
  numeric('p50', ({ tdP50Ms }) => tdP50Ms, timeText),
  numeric('p99', ({ tdP99Ms }) => tdP99Ms, timeText),
  {
    heading: 'False positives/day',
    hint: 'per node; < marks the 95% upper bound if none was observed',
    text: falsePositivesText,
    value: rateShown,
  },
  numeric('Upper bound', ({ mistakesUpper95 }) => mistakesUpper95, countText),
  numeric('FP duration', ({ tmMeanMs }) => tmMeanMs, timeText),
  numeric('Query accuracy', ({ pA }) => pA, shareText),
  numeric('Messages/s', ({ messagesPerNodeSecond = Number.NaN }) => messagesPerNodeSecond, countText),
  numeric('Bytes/s', ({ bytesPerNodeSecond }) => bytesPerNodeSecond, countText),
]

/** Builds the sortable, filterable table of all results. */
function resultsTable(results: readonly AccuracyResult[]): HTMLElement {
  const table = sortableTable('Results', COLUMNS)
  const search = element('input', { type: 'search', placeholder: 'S5a skein', id: 'search' })
  const all = element('input', { type: 'checkbox', id: 'all-settings' })
  const count = element('output', { class: 'muted' })
  const show = (): void => {
    const words = search.value.toLowerCase().split(/\s+/).filter(Boolean)
    const shown = results.filter((result) => {
      if (!all.checked && result.isDefault === false) return false
      const line = COLUMNS.map(({ text }) => text(result).toLowerCase())
      return words.every((word) => line.some((cell) => cell.startsWith(word)))
    })
    table.show(shown)
    count.value = `${shown.length} of ${results.length}`
  }
  search.addEventListener('input', show)
  all.addEventListener('change', show)
  show()
  const controls = element(
    'div',
    { class: 'controls' },
    element('label', { for: 'search' }, 'Filter '),
    search,
    element('label', {}, all, ' include non-default settings'),
    count,
  )
  return element('div', {}, controls, table.element)
}

function numeric(
  heading: string,
  value: (result: AccuracyResult) => number,
  text: (value: number) => string,
): Column<AccuracyResult> {
  return { heading, value, text: (result) => text(value(result)) }
}
