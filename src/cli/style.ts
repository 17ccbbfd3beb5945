/** ANSI colours and terminal detection. */
const CODES = { bold: 1, dim: 2, inverse: 7, red: 31, green: 32, yellow: 33, cyan: 36 } as const

export type Paint = (style: keyof typeof CODES, text: string) => string

export function painter(coloured: boolean): Paint {
  return coloured ? (style, text) => `\x1b[${CODES[style]}m${text}\x1b[0m` : (_style, text) => text
}

/** True for a terminal that supports cursor movement. */
export function isLive(stream: { readonly isTTY?: boolean }): boolean {
  return stream.isTTY === true && process.env['TERM'] !== 'dumb'
}

/** A non-empty `NO_COLOR` disables colours. */
export function wantsColours(stream: { readonly isTTY?: boolean }): boolean {
  return isLive(stream) && (process.env['NO_COLOR'] ?? '') === ''
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are the sequences written above.
const SEQUENCE = /\x1b\[\d+m/g

export function withoutColours(line: string): string {
  return line.replace(SEQUENCE, '')
}

export function visibleLength(line: string): number {
  return withoutColours(line).length
}
