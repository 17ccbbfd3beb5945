/**
 * Renders a self-contained HTML report. The shared shell is in `page/`. Each report has its own `page` folder
 * with `body.html`, `page.css` and `main.ts`. The build bundles all scripts into one.
 */
import { readFileSync } from 'node:fs'

export interface Page {
  readonly title: string
  /** The tool's folder under `src/lab`. */
  readonly name: 'accuracy' | 'load'
  /** Given to the script as JSON: NaN and infinities become null. */
  readonly data: unknown
}

const SHELL = new URL('./page/', import.meta.url)

export function renderPage({ title, name, data }: Page): string {
  const folder = new URL(`../${name}/report/page/`, import.meta.url)
  /** The content to insert before each end tag of the shell, in document order. */
  const contents: readonly (readonly [string, string])[] = [
    ['</title>', escaped(title)],
    ['</style>', read(SHELL, 'shell.css') + read(folder, 'page.css')],
    ['</main>', read(folder, 'body.html')],
    ['</pre>', escaped(read(SHELL, 'main.licenses.txt'))],
    // Escaping `<` prevents the data from closing the script element or opening a comment.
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
