/** Redraws plots when their container is resized. */
/** For smaller changes, the browser scales the existing plot. */
const WIDTH_STEP = 8

/** Calls `draw` with the container's width in pixels. Returns a function that forces a redraw. */
export function drawInto(container: HTMLElement, draw: (width: number) => Element): () => void {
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
