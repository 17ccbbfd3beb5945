/** Resolves the style sheet's colours for the canvas, which cannot use CSS variables. */
import { element } from '../../../page/element.js'

const NAMES = [
  'joining',
  'weaklyUp',
  'up',
  'leaving',
  'exiting',
  'down',
  'removed',
  'stalled',
  'unreachable',
  'text',
  'muted',
  'rule',
  'page',
  'accent',
] as const
export type ColourName = (typeof NAMES)[number]
export type Colours = Readonly<Record<ColourName, string>>

/** Calls `changed` now, and whenever the theme changes. */
export function watchColours(changed: (colours: Colours) => void): void {
  const probe = element('i', { hidden: '' })
  document.body.append(probe)
  const read = (): void => {
    const colours = NAMES.map((name) => {
      probe.className = `of-${name}`
      return [name, getComputedStyle(probe).color] as const
    })
    changed(Object.fromEntries(colours) as Colours)
  }
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', read)
  new MutationObserver(read).observe(document.documentElement, { attributeFilter: ['data-theme'] })
  read()
}
