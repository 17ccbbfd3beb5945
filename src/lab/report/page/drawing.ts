/** Builds a report figure with a caption and a selector for its cases. */
import { element } from '../../../operate/page/element.js'

export interface Drawing {
  readonly title: string
  readonly text?: string
  /** The selectable cases. The first is shown initially. */
  readonly cases: readonly Case[]
}

export interface Case {
  readonly name: string
  draw(width: number): Element
}

export function show({ title, text, cases }: Drawing): HTMLElement {
  const plot = element('div')
  const caption = element('figcaption', {}, element('h3', {}, title))
  if (text) caption.append(element('p', { class: 'muted' }, text))
  const redraw = drawInto(plot, (width) => cases[Number(choice.value)]!.draw(width))
  const choice = element(
    'select',
    { 'aria-label': `${title}: case` },
    ...cases.map(({ name }, i) => element('option', { value: String(i) }, name)),
  )
  choice.addEventListener('change', redraw)
  if (cases.length > 1) caption.append(choice)
  return element('figure', {}, caption, plot)
}

// Redraws plots when their container is resized.

/** For smaller changes, the browser scales the existing plot. */
const WIDTH_STEP = 8

/** Calls `draw` with the container's width in pixels. Returns a function that forces a redraw. */
function drawInto(container: HTMLElement, draw: (width: number) => Element): () => void {
  let drawnWidth = 0
  const redraw = (): void => {
    drawnWidth = Math.floor(container.clientWidth)
    container.replaceChildren(draw(drawnWidth))
  }
  new ResizeObserver(() => {
    const { clientWidth } = container
    if (clientWidth > 0 && Math.abs(clientWidth - drawnWidth) >= WIDTH_STEP) redraw()
  }).observe(container)
  return redraw
}
