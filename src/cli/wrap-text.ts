/** Wraps prose for the terminal. */

const COLUMNS = 100

/** Breaks uncoloured text at spaces, without splitting a word. Continuation lines start with `indent`. */
export function wrapText(text: string, indent = '', columns = COLUMNS): string[] {
  const [first = '', ...words] = text.split(' ')
  const lines = [first]
  for (const word of words) {
    if (lines.at(-1)!.length + 1 + word.length > columns) lines.push(indent + word)
    else lines[lines.length - 1] += ` ${word}`
  }
  return lines
}
