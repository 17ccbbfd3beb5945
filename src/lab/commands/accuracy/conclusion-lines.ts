/** Formats the conclusion of `skein accuracy` for the terminal. */

import type { Paint } from '../../../cli/style.js'
import { tableLines } from '../../../cli/table.js'
import { wrapText } from '../../../cli/wrap-text.js'
import type { Answer, Conclusion, Table } from '../../accuracy/conclusion/answer.js'

/** Without `details`, a further answer has only its sentences. */
export function conclusionLines(conclusion: Conclusion, paint: Paint, details: boolean): string[] {
  const { input, tables, further } = conclusion
  return paragraphs(
    [conclusion.question, ...sentenceLines(conclusion, paint)],
    input.flatMap((text) => wrapText(text)),
    ...tables.map(linesOfTable),
    ...further.flatMap((answer) => [
      [`Another question: ${answer.question}`, ...sentenceLines(answer)],
      ...(details ? answer.tables.map(linesOfTable) : []),
    ]),
  )
}

/** Paints the first sentence bold. */
export function sentenceLines({ sentences, options }: Answer, paint: Paint = (_, text) => text): string[] {
  const [first = '', ...others] = sentences
  return [
    ...wrapText(first, '  ').map((line) => paint('bold', line)),
    ...(options === undefined ? [] : [`  ${options}`]),
    ...others.flatMap((text) => wrapText(text, '  ')),
  ]
}

/** Separates the non-empty groups of lines by blank lines. */
export function paragraphs(...groups: readonly (readonly string[])[]): string[] {
  return groups.flatMap((lines) => (lines.length === 0 ? [] : ['', ...lines])).slice(1)
}

function linesOfTable({ title, headings: [corner = '', ...headings], rows, note = '' }: Table): string[] {
  return [
    ...wrapText(title),
    ...tableLines([corner.toUpperCase(), ...headings], rows),
    ...(note === '' ? [] : wrapText(note)),
  ]
}
