/** Draws the legend, whose buttons highlight detectors in all plots. */
import * as Plot from '@observablehq/plot'
import { element } from '../../../../operate/page/element.js'
import { classOf, styleOf } from './series.js'

const SWATCH = { width: 36, height: 16 } as const

export function drawLegend(container: HTMLElement, detectors: readonly string[]): void {
  const chosen = new Set<string>()
  const buttons = detectors.map((detector) => {
    const button = element('button', { type: 'button', 'aria-pressed': 'false' }, swatch(detector), detector)
    button.addEventListener('click', () => {
      if (!chosen.delete(detector)) chosen.add(detector)
      button.setAttribute('aria-pressed', String(chosen.has(detector)))
      highlight(chosen)
    })
    return button
  })
  container.append(...buttons)
}

/** Highlights through CSS rules, which also apply to plots drawn later. */
function highlight(detectors: ReadonlySet<string>): void {
  const classes = [...detectors].map(classOf)
  const others = classes.map((name) => `:not(.${name})`).join('')
  const bands = classes.map((name) => `.band.${name}`).join()
  rules.textContent =
    classes.length === 0 ? '' : `.series${others} { opacity: 0.1 } ${bands} { display: initial }`
}

const rules = document.head.appendChild(element('style'))

function swatch(detector: string): Element {
  const { colour, mark, dashes } = styleOf(detector)
  const options = { x: 0, y: 0 }
  return Plot.plot({
    ...SWATCH,
    margin: 0,
    axis: null,
    x: { domain: [-1, 1] },
    y: { domain: [-1, 1] },
    marks: [
      Plot.ruleY([0], { stroke: colour, strokeWidth: 2, strokeDasharray: dashes }),
      Plot.dot([options], { x: 'x', y: 'y', symbol: mark, fill: colour, r: 5, stroke: 'var(--page)' }),
    ],
  })
}
