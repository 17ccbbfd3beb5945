/** The member search. Enter cycles through the matches. */
import { formatAddress } from '../../../../base/address.js'
import type { Member } from '../../../../membership/model/model.js'
import { element } from '../../../page/element.js'
import { type PageState, place, type Show } from './panel.js'

export function matches(member: Member, words: readonly string[]): boolean {
  const { nodeId, uid, address, status, reachability, roles, appVersion, metadata } = member
  const about = [nodeId, uid, formatAddress(address), status, reachability, ...roles, appVersion]
  const text = [...about, member.zone, member.host, ...Object.entries(metadata).flat()]
    .join('\n')
    .toLowerCase()
  return words.every((word) => text.includes(word))
}

export function wordsOf(text: string): string[] {
  return text.toLowerCase().split(/\s+/).filter(Boolean)
}

/** The result follows the members as they change. */
export function searchPanel({ view, focus }: Pick<PageState, 'view' | 'focus'>): Show {
  const input = element('input', {
    type: 'search',
    placeholder: 'Find a member  /',
    'aria-label': 'Find a member by name, address, role, status or version',
    autocomplete: 'off',
    spellcheck: 'false',
  })
  const count = element('span', { class: 'muted', role: 'status' })
  place('search').append(input, count)
  let version = view.version
  const find = (): void => {
    version = view.version
    const words = wordsOf(input.value)
    const found = words.length === 0 ? undefined : view.members.filter((m) => matches(m, words))
    const uids = found?.map(({ uid }) => uid)
    if (uids?.join() === (focus.found && [...focus.found].join())) return
    count.textContent = uids === undefined ? '' : `${uids.length} found`
    focus.find(uids && new Set(uids))
  }
  input.addEventListener('input', find)
  input.addEventListener('keydown', ({ key }) => {
    if (key === 'Escape') {
      input.value = ''
      find()
    }
    if (key !== 'Enter' || focus.found === undefined) return
    const found = [...focus.found]
    focus.select(found[(found.indexOf(focus.selected ?? '') + 1) % found.length])
  })
  document.addEventListener('keydown', (event) => {
    if (event.key !== '/' || event.target instanceof HTMLInputElement) return
    event.preventDefault()
    input.focus()
  })
  return () => {
    if (version !== view.version) find()
  }
}
