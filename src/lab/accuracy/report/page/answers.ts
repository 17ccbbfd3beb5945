/** Presents the conclusion and the further answers. */
import { element } from '../../../../operate/page/element.js'
import { prose } from '../../../report/page/prose.js'
import { plainTable } from '../../../report/page/sortable-table.js'
import type { Answer } from '../../conclusion/answer.js'

const OPEN_ROWS_MAX = 8

export function answerText(answer: Answer): HTMLElement[] {
  return [element('p', { class: 'muted question' }, answer.question), ...sentencesOf(answer)]
}

/** Only the first table is open, and only if it is short. */
export function answerTables({ tables }: Answer): HTMLElement[] {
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

export function folded(title: string, contents: readonly Element[]): HTMLElement {
  return element('details', {}, element('summary', {}, element('h2', {}, title)), ...contents)
}

/** Starts folded, so that the page opens with one answer. */
export function furtherAnswer(answer: Answer): HTMLElement {
  return folded(`Another question: ${answer.question}`, [...sentencesOf(answer), ...answerTables(answer)])
}

function sentencesOf({ sentences: [first = '', ...others], options }: Answer): HTMLElement[] {
  return [
    element('p', { class: 'answer' }, ...prose(first)),
    ...(options === undefined ? [] : [element('p', {}, element('code', { class: 'options' }, options))]),
    ...others.map((text) => element('p', {}, ...prose(text))),
  ]
}
