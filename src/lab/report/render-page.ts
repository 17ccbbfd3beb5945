/**
 * HTML reports as one file that needs no network: skeleton, styles, script and data all inside. What is common to all of them is in
 * `page/` here; each report has a folder `page` of its own, with `body.html`, `page.css` and `main.ts`. The build makes one script of all.
 */
import { readFileSync } from 'node:fs'

export interface Page {
  readonly title: string
  /** The folder of the laboratory whose report it is. */
  readonly name: 'accuracy' | 'load'
  /** Given to the script as JSON: NaN and infinities become null. */
  readonly data: unknown
}

const SHELL = new URL('./page/', import.meta.url)

export function renderPage({ title, name, data }: Page): string {
  const folder = new URL(`../${name}/report/page/`, import.meta.url)
  /** What goes before which end tag of the skeleton, in its order. */
  const contents: readonly (readonly [string, string])[] = [
    ['</title>', escaped(title)],
    ['</style>', read(SHELL, 'shell.css') + read(folder, 'page.css')],
    ['</main>', read(folder, 'body.html')],
    ['</pre>', escaped(read(SHELL, 'main.licenses.txt'))],
    // Inside a script element only an end tag or a comment could end it, and both begin so.
    ['</script>', JSON.stringify(data).replaceAll('<', '\\u003c')],
    ['</script>', `const PAGE = '${name}';${read(SHELL, 'main.js').replaceAll('</script', '<\\/script')}`],
  ]
  let rest = read(SHELL, 'shell.html')
  let page = ''
  for (const [end, content] of contents) {
    const at = rest.indexOf(end)
    page += rest.slice(0, at) + content + end
    rest = rest.slice(at + end.length)
  }
  return page + rest
}

function read(folder: URL, file: string): string {
  return readFileSync(new URL(file, folder), 'utf8')
}

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
}
