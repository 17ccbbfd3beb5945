/** The Members and Links tabs. */

import { formatAddress } from '../../../../base/address.js'
import { durationText } from '../../../../cluster/text/duration.js'
import type { Member } from '../../../../membership/model/model.js'
import type { PeerStatus } from '../../../../transport/transport.js'
import { element } from '../../../page/element.js'
import { digits, MISSING } from '../../../page/format.js'
import { signIcon } from '../ring/sign-icon.js'
import { ranksOf } from '../view/notes.js'
import type { PageState, Show } from './panel.js'
import { VirtualTable } from './virtual-table.js'

export interface Shown {
  readonly element: HTMLElement
  readonly show: Show
}

const nameButton = (name: string): HTMLElement =>
  element('button', { type: 'button', class: 'node', title: name }, name)

/** Higher values are shown as "over 100". JSON encodes infinity as null. */
const PHI_SHOWN_MAX = 100
const PHI_SHOWN_MIN = 0.001

export function phiText(phi: number | null): string {
  if (phi === null || phi > PHI_SHOWN_MAX) return `over ${PHI_SHOWN_MAX}`
  return phi < PHI_SHOWN_MIN ? '0' : digits(phi, 2)
}

export function membersTable({ view, focus }: Pick<PageState, 'view' | 'focus'>): Shown {
  const ranks = (m: Member) => ranksOf(view, m).join(', ')
  const table = new VirtualTable<Member>(
    'Members',
    [
      {
        heading: 'Node',
        cell: (m) => element('span', { class: 'with-sign' }, signIcon(m), nameButton(m.nodeId)),
        key: (m) => m.nodeId,
      },
      { heading: 'Status', cell: (m) => m.status, key: (m) => m.status },
      { heading: 'Reachability', cell: (m) => m.reachability, key: (m) => m.reachability },
      { heading: 'Note', cell: ranks, key: ranks },
      { heading: 'Address', cell: (m) => formatAddress(m.address), key: (m) => formatAddress(m.address) },
      { heading: 'Roles', cell: (m) => m.roles.join(', '), key: (m) => m.roles.join() },
    ],
    {
      id: ({ uid }) => uid,
      isSelected: ({ uid }) => uid === focus.selected,
      select: ({ uid }) => focus.select(uid),
    },
  )
  return {
    element: table.element,
    show: () => {
      const { found, selected } = focus
      const rows = found === undefined ? view.members : view.members.filter(({ uid }) => found.has(uid))
      table.show(rows, `${view.version} ${selected} ${found === undefined ? '' : [...found].join()}`)
    },
  }
}

export function linksTable({ view, focus }: Pick<PageState, 'view' | 'focus'>): Shown {
  const figure = (value: number | null, unit: string): string =>
    typeof value === 'number' ? `${digits(value, 2)}${unit}` : MISSING
  const name = ({ uid, address }: PeerStatus): string =>
    view.member(uid) === undefined ? formatAddress(address) : view.name(uid)
  const table = new VirtualTable<PeerStatus>(
    'Links of this node',
    [
      { heading: 'Peer', cell: (p) => nameButton(name(p)), key: name },
      { heading: 'Link', cell: (p) => (p.linked ? 'open' : 'closed'), key: (p) => Number(p.linked) },
      {
        heading: 'Phi',
        isNumber: true,
        cell: (p) => (p.watched ? phiText(p.phi) : MISSING),
        key: (p) => p.phi,
      },
      {
        heading: 'Round trip',
        isNumber: true,
        cell: (p) => figure(p.rttMs, ' ms'),
        key: (p) => p.rttMs ?? -1,
      },
      {
        heading: 'Silent for',
        isNumber: true,
        cell: (p) => (p.watched ? durationText(p.silentMs) : MISSING),
        key: (p) => p.silentMs,
      },
      {
        heading: 'Loop lag',
        isNumber: true,
        cell: (p) => (p.watched ? durationText(p.loopAgeMs) : MISSING),
        key: (p) => p.loopAgeMs,
      },
      { heading: 'Queued', isNumber: true, cell: (p) => `${p.outboxBytes} B`, key: (p) => p.outboxBytes },
    ],
    {
      id: ({ uid }) => uid,
      isSelected: ({ uid }) => uid === focus.selected,
      select: ({ uid }) => focus.select(uid),
    },
  )
  const note = element(
    'p',
    { class: 'muted' },
    'Connections of this node. Phi rises while a monitored peer is silent; by default, the peer is suspected at 8.',
  )
  return {
    element: element('div', { class: 'links' }, note, table.element),
    show: ({ peers, heardAtMs }) => table.show(peers, `${heardAtMs} ${focus.selected}`),
  }
}
