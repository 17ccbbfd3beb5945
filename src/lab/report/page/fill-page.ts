/** Fills the parts that all reports share: run description, sections, navigation and notes. */

import { element } from '../../../operate/page/element.js'
import { timeText } from '../../../operate/page/format.js'
import { themeSwitch } from '../../../operate/page/theme.js'
import type { RunFacts } from '../run-facts.js'

/** Appends `contents` at their selectors, and removes sections without a plot, table or list. */
export function fillPage(run: RunFacts, contents: Readonly<Record<string, readonly HTMLElement[]>>): void {
  document.getElementById('theme')!.append(themeSwitch())
  document.getElementById('run')!.textContent = runText(run)
  for (const [selector, elements] of Object.entries(contents))
    document.querySelector(selector)!.append(...elements)
  document.querySelector('#notes ul')!.prepend(...run.notes.map((sentence) => element('li', {}, sentence)))
  for (const empty of document.querySelectorAll('section:not(:has(figure, table, li))')) empty.remove()
  document
    .querySelector('nav')
    ?.append(
      ...[...document.querySelectorAll('section')].map(({ id, firstElementChild }) =>
        element('a', { href: `#${id}` }, firstElementChild!.textContent!),
      ),
    )
}

function runText({ command, startedAt, tookMs, machine }: RunFacts): string {
  return `${command}, ${startedAt.slice(0, 10)}, in ${timeText(tookMs)}. ${machine}.`
}
