/** The details panel of the selected member. */

import { formatAddress, startOf, type Uid } from '../../../../base/address.js'
import { durationText } from '../../../../cluster/text/duration.js'
import type { Member } from '../../../../membership/model/model.js'
import { element } from '../../../page/element.js'
import { digits } from '../../../page/format.js'
import { signIcon } from '../ring/sign-icon.js'
import { memberText } from '../view/durations.js'
import { ranksOf } from '../view/notes.js'
import { actionButtons } from './actions.js'
import { type PageState, place, type Show, shownTime, showOnce } from './panel.js'
import { phiText } from './tables.js'

type Fact = readonly [name: string, value: Node | string | readonly Node[]]

export function detailsPanel({ focus }: Pick<PageState, 'focus'>): Show {
  const box = place('details')
  const about = element('div')
  const actions = actionButtons()
  let shown: Uid | undefined
  const close = element('button', { type: 'button', class: 'close', 'aria-label': 'Close' }, '×')
  close.addEventListener('click', () => focus.select(undefined))
  box.append(close, about, actions.element)
  return (page, nowMs) => {
    const { view, focus } = page
    const member = view.member(focus.selected)
    box.hidden = member === undefined
    const isNew = member?.uid !== shown
    shown = member?.uid
    if (member === undefined) return
    actions.show(member)
    const peer = page.peers.find(({ uid }) => uid === member.uid)
    const why = memberText(view, member.uid, shownTime(page, nowMs))
    showOnce(about, JSON.stringify([member, why, view.facts(member.uid), peer, view.leader]), () =>
      contents(page, member, why, nowMs),
    )
    // On a phone, the details are far from the ring and the tables.
    if (isNew) for (const part of [box, close]) part.scrollIntoView({ block: 'nearest' })
  }
}

function contents(page: PageState, member: Member, why: string | undefined, nowMs: number): Node[] {
  const { view } = page
  const ranks = ranksOf(view, member).join(', ')
  const facts = factsOf(page, member, nowMs).filter(([, value]) => value !== '')
  return [
    element('h2', { id: 'details-heading' }, signIcon(member), ' ', member.nodeId),
    ...(ranks === '' ? [] : [element('p', { class: 'muted' }, ranks)]),
    element('p', {}, why ?? `${member.status}; ${member.reachability}`),
    element(
      'dl',
      {},
      ...facts.flatMap(([name, value]) => [
        element('dt', {}, name),
        element('dd', {}, ...(Array.isArray(value) ? value : [value as Node | string])),
      ]),
    ),
  ]
}

function factsOf(page: PageState, member: Member, nowMs: number): Fact[] {
  const { view } = page
  const { uid, address, roles, appVersion, upNumber, metadata } = member
  const known = view.facts(uid)
  const watches = (view.explanation?.members ?? []).filter(({ observers }) => observers.includes(uid))
  return [
    ['Address', formatAddress(address)],
    ['Started', `${durationText(Math.max(0, nowMs - startOf(uid)))} ago`],
    ['Incarnation', element('code', {}, uid)],
    ['Data centre', member.dataCenter ?? ''],
    ['Zone', member.zone ?? ''],
    ['Host', member.host ?? ''],
    ['Roles', roles.join(', ')],
    ['Version', appVersion],
    ['Up number', upNumber === 0 ? '' : String(upNumber)],
    ...Object.entries(metadata).map(([key, value]): Fact => [key, value]),
    ['Roll call', known === undefined || known.rollCall === 'answered' ? '' : known.rollCall],
    ['Connection', linkText(page, uid)],
    ['Monitored by', nodes(page, known?.observers ?? [])],
    [
      'Monitors',
      nodes(
        page,
        watches.map((m) => m.uid),
      ),
    ],
    [
      'Suspected by',
      nodes(
        page,
        (known?.accusers ?? []).map(({ observer }) => observer),
      ),
    ],
  ]
}

function linkText({ peers }: PageState, uid: Uid): string {
  const peer = peers.find((p) => p.uid === uid)
  if (peer === undefined) return ''
  const { linked, watched, phi, rttMs } = peer
  const trip = typeof rttMs === 'number' ? [`round trip ${digits(rttMs, 2)} ms`] : []
  return [linked ? 'open' : 'closed', ...trip, ...(watched ? [`phi ${phiText(phi)}`] : [])].join(', ')
}

/** Returns buttons that select these members, or an empty string if there are none. */
function nodes({ view, focus }: PageState, uids: readonly Uid[]): readonly Node[] | string {
  if (uids.length === 0) return ''
  return uids.map((uid) => {
    const button = element('button', { type: 'button', class: 'node' }, view.name(uid))
    button.addEventListener('click', () => focus.select(uid))
    return button
  })
}
