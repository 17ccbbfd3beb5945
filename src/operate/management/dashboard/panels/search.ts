/** The search for members. Enter cycles through the matches. A text that matches none is looked up as an entity id. */
import { formatAddress } from '../../../../base/address.js'
import type { Member } from '../../../../membership/model/model.js'
import { element } from '../../../page/element.js'
import { surveyEntities } from './entities.js'
import { type PageState, place, type Show } from './panel.js'

export function matches(member: Member, words: readonly string[]): boolean {
  const { nodeId, uid, address, status, reachability, roles, appVersion, metadata } = member
  const about = [nodeId, uid, formatAddress(address), status, ...roles, appVersion]
  const text = [...about, member.zone, member.host, ...Object.entries(metadata).flat()]
    .join('\n')
    .toLowerCase()
  // "unreachable" contains "reachable".
  return words.every((word) => text.includes(word) || reachability.startsWith(word))
}

export function wordsOf(text: string): string[] {
  return text.toLowerCase().split(/\s+/).filter(Boolean)
}

/** The result follows the members as they change. */
export function searchPanel(
  { view, focus }: Pick<PageState, 'view' | 'focus'>,
  showEntity: (id: string) => void,
): Show {
  const input = element('input', {
    type: 'search',
    placeholder: 'Find a member or entity  /',
    'aria-label': 'Find a member by name, address, role, status or version, or an entity by its id',
    autocomplete: 'off',
    spellcheck: 'false',
  })
  const count = element('span', { class: 'muted', role: 'status' })
  place('search').append(input, count)
  let version = view.version
  /** The text whose entities `count` shows. */
  let lookedUp: string | undefined
  let isLookingUp = false
  const find = (): void => {
    version = view.version
    const words = wordsOf(input.value)
    const found = words.length === 0 ? undefined : view.members.filter((m) => matches(m, words))
    const uids = found?.map(({ uid }) => uid)
    if (uids?.length !== 0 || lookedUp !== input.value) lookedUp = undefined
    if (lookedUp === undefined)
      count.textContent = uids === undefined ? '' : uids.length === 0 ? 'searching…' : `${uids.length} found`
    if (uids?.join() !== (focus.found && [...focus.found].join())) focus.find(uids && new Set(uids))
  }
  const findEntity = async (id: string): Promise<void> => {
    isLookingUp = true
    const { entities, unknown } = await surveyEntities('', id.trim()).catch(() => ({
      entities: [],
      unknown: [''],
    }))
    isLookingUp = false
    if (input.value !== id || focus.found?.size !== 0) return
    lookedUp = id
    count.textContent = `${entities.length} found${unknown.length === 0 ? '' : ', but some entities are unknown'}`
    if (entities.length > 0) showEntity(id.trim())
  }
  input.addEventListener('input', find)
  input.addEventListener('keydown', ({ key }) => {
    if (key === 'Escape') {
      input.value = ''
      find()
    }
    if (key !== 'Enter' || focus.found === undefined) return
    const found = [...focus.found]
    // On a phone, the entities are far below.
    if (found.length === 0) place('tabs').scrollIntoView({ block: 'nearest' })
    focus.select(found[(found.indexOf(focus.selected ?? '') + 1) % found.length])
  })
  document.addEventListener('keydown', (event) => {
    if (event.key !== '/' || event.target instanceof HTMLInputElement) return
    event.preventDefault()
    input.focus()
  })
  return () => {
    if (version !== view.version) find()
    if (focus.found?.size === 0 && lookedUp === undefined && !isLookingUp) void findEntity(input.value)
  }
}
