/** A tab control with pointer and arrow key navigation. */
import { element } from '../../../page/element.js'

export interface Tab {
  readonly name: string
  readonly content: HTMLElement
}

/** Returns a getter for the index of the active tab. Calls `changed` when the user switches tabs. */
export function tabs(box: HTMLElement, all: readonly Tab[], changed: () => void): () => number {
  let shown = 0
  const buttons = all.map(({ name, content }, i) => {
    const id = `tab-${name.toLowerCase()}`
    const button = element(
      'button',
      { type: 'button', role: 'tab', id, 'aria-controls': `${id}-panel` },
      name,
    )
    Object.assign(content, { id: `${id}-panel`, role: 'tabpanel' })
    content.setAttribute('aria-labelledby', id)
    button.addEventListener('click', () => choose(i))
    return button
  })
  const show = (at: number): void => {
    shown = at
    for (const [i, button] of buttons.entries()) {
      button.setAttribute('aria-selected', String(i === at))
      button.tabIndex = i === at ? 0 : -1
      all[i]!.content.hidden = i !== at
    }
  }
  const choose = (at: number): void => {
    show(at)
    changed()
  }
  const list = element('div', { role: 'tablist' }, ...buttons)
  list.addEventListener('keydown', ({ key }) => {
    const by = key === 'ArrowRight' ? 1 : key === 'ArrowLeft' ? -1 : 0
    if (by === 0) return
    choose((shown + by + all.length) % all.length)
    buttons[shown]!.focus()
  })
  box.append(list, ...all.map(({ content }) => content))
  show(0)
  return () => shown
}
