// Writes figures into the manual.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Each `text` replaces the `block` of the file at `path`, or the whole file if it names no block. */
export function writeFigures(root, figures) {
  const files = new Map()
  for (const { path, block, text } of figures) {
    const file = join(root, path)
    if (block === undefined) files.set(file, text)
    else files.set(file, withBlock(files.get(file) ?? readFileSync(file, 'utf8'), block, text))
  }
  // Write last, so that a missing marker cannot leave two pages in disagreement.
  for (const [file, text] of files) writeFileSync(file, text)
}

function withBlock(page, name, text) {
  const [begin, end] = [`<!-- figures: ${name} -->`, '<!-- end of figures -->']
  const from = page.indexOf(begin) + begin.length
  const to = page.indexOf('<!--', from)
  if (!page.includes(begin) || !page.startsWith(end, to))
    throw new Error(`the page needs a block between ${begin} and ${end}. Add it, then use --reuse`)
  return page.slice(0, from) + text + page.slice(to)
}
