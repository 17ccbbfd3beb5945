/** Formats text in aligned columns. */

/** Colours a cell that has already been padded. */
export type PaintCell = (text: string, row: number, column: number) => string

/** A heading and a line for each row, padded and without trailing blanks. */
export function tableLines(
  headings: readonly string[],
  rows: readonly (readonly string[])[],
  paint: PaintCell = (text) => text,
): string[] {
  const widths = columnWidths(headings, rows)
  const pad = (text: string, column: number) => text.padEnd(widths[column]!)
  const line = (cells: readonly string[]) => cells.join('  ').trimEnd()
  return [
    line(headings.map(pad)),
    ...rows.map((cells, row) => line(cells.map((text, column) => paint(pad(text, column), row, column)))),
  ]
}

export function columnWidths(
  headings: readonly string[],
  rows: readonly (readonly string[])[],
): readonly number[] {
  return headings.map((heading, column) =>
    rows.reduce((width, cells) => Math.max(width, cells[column]!.length), heading.length),
  )
}
