/** The ring's legend, with a count per state. A click selects the next member in that state. */

import type { Member } from '../../../../membership/model/model.js'
import { element } from '../../../page/element.js'
import { signIcon } from '../ring/sign-icon.js'
import { REACHABILITY_HELP, STATUS_HELP } from '../ring/signs.js'
import { type PageState, place, type Show } from './panel.js'

export function legendPanel({ view, focus }: Pick<PageState, 'view' | 'focus'>): Show {
  const entries = [
    ...Object.entries(STATUS_HELP).map(([status, words]) => ({
      words,
      name: status,
      icon: signIcon({ status: status as Member['status'], reachability: 'reachable' }),
      has: (m: Member) => m.status === status,
    })),
    ...(['stalled', 'unreachable'] as const).map((reachability) => ({
      words: REACHABILITY_HELP[reachability],
      name: reachability as string,
      icon: signIcon({ status: 'up', reachability }),
      has: (m: Member) => m.reachability === reachability,
    })),
  ].map((entry) => {
    const count = element('b')
    const button = element(
      'button',
      { type: 'button', title: entry.words },
      entry.icon,
      `${entry.name} `,
      count,
    )
    button.addEventListener('click', () => {
      const those = view.members.filter(entry.has)
      const at = those.findIndex((m) => m.uid === focus.selected)
      focus.select(those[(at + 1) % those.length]?.uid)
    })
    return { ...entry, button, count }
  })
  const [statuses, reaches] = [entries.slice(0, -2), entries.slice(-2)]
  const group = (label: string, those: typeof entries): HTMLElement =>
    element(
      'div',
      { role: 'group', 'aria-label': label },
      element('span', { class: 'muted' }, label),
      ...those.map(({ button }) => button),
    )
  place('legend').append(group('Status', statuses), group('Reachability', reaches))
  return () => {
    for (const { has, button, count } of entries) {
      const number = view.members.filter(has).length
      count.textContent = number.toLocaleString('en')
      button.disabled = number === 0
    }
  }
}
