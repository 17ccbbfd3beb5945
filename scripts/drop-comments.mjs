// Takes the prose out of the modules that tsc wrote: it is a tenth of the tarball, and editors read it in the declarations. tsc's
// `removeComments` would take it from those too, and with it what bundlers read. All code stays in its line and column, so source maps hold.
import { readFileSync, writeFileSync } from 'node:fs'

/** The first line of a command, the place of a source map, and hints to bundlers. */
const READ_BY_PROGRAMS = /^(#!|\/\/#|\/\*\s*([@#]|webpack))/

/** Rewrites only the files that have something to drop. */
export async function dropComments(paths) {
  // Not needed unless something is stale, and slow to load.
  const { parseSync } = await import('rolldown/utils')
  for (const path of paths) {
    const text = readFileSync(path, 'utf8')
    const bare = without(text, parseSync(path, text).comments)
    if (bare !== text) writeFileSync(path, bare)
  }
}

function without(text, comments) {
  let bare = ''
  let from = 0
  for (const { start, end } of comments) {
    const comment = text.slice(start, end)
    // Code after a comment would move to another column.
    if (text[end] !== '\n' || READ_BY_PROGRAMS.test(comment)) continue
    bare += text.slice(from, start).replace(/(?<! ) +$/, '') + comment.replaceAll(/[^\n]+/g, '')
    from = end
  }
  return bare + text.slice(from)
}
