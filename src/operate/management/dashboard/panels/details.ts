/** The details panel of the selected member. */
import { formatAddress, startOf, type Uid } from '../../../../base/address.js'
import { durationText } from '../../../../cluster/text/duration.js'
import { nodeText } from '../../../../cluster/text/events.js'
import type { Member } from '../../../../membership/model/model.js'
import { element } from '../../../page/element.js'
import { digits } from '../../../page/format.js'
import { NoAnswer, post } from '../feed/poller.js'
import { signIcon } from '../ring/sign-icon.js'
import { clockText, memberText } from '../view/durations.js'
import { ranksOf } from '../view/notes.js'
import { type PageState, place, type Show, shownTime, showOnce } from './panel.js'
import { phiText } from './tables.js'
import { tokenDialog } from './token-dialog.js'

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
    const button = element('button', { type: 'button', class: 'node', 'data-uid': uid }, view.name(uid))
    button.addEventListener('click', () => focus.select(uid))
    return button
  })
}

// The leave and down actions. Each opens a confirmation dialog that asks for the management token.

interface Action {
  readonly path: string
  readonly name: string
  readonly consequence: string
  appliesTo(member: Member): boolean
}

const LEAVE: Action = {
  path: 'cluster/leave',
  name: 'Remove gracefully',
  consequence: 'It hands over its work and leaves the cluster. It is not quarantined.',
  // An unreachable member cannot hand anything over.
  appliesTo: ({ status, reachability }) =>
    reachability !== 'unreachable' && (status === 'joining' || status === 'weaklyUp' || status === 'up'),
}
const DOWN: Action = {
  path: 'cluster/down',
  name: 'Down',
  consequence:
    'It is removed permanently, and its work may restart elsewhere. The node can rejoin only as a new incarnation.',
  appliesTo: ({ status }) => status !== 'down',
}

/** `show` offers the actions that apply to a member. */
function actionButtons(): { readonly element: HTMLElement; show(member: Member): void } {
  let shown: Member | undefined
  const actions = [LEAVE, DOWN]
  const buttons = actions.map((action) => {
    const button = element('button', { type: 'button' }, `${action.name} …`)
    button.addEventListener('click', () => shown !== undefined && confirm(action, shown))
    return button
  })
  return {
    element: element('p', { class: 'orders' }, ...buttons),
    show: (member) => {
      shown = member
      for (const [at, button] of buttons.entries()) button.hidden = !actions[at]!.appliesTo(member)
    },
  }
}

function confirm({ path, name, consequence }: Action, member: Member): void {
  const { uid, nodeId, status, reachability } = member
  const onlyUnreachable = path === DOWN.path && reachability === 'unreachable'
  const recoveryNote = onlyUnreachable ? ' It is not downed if it has become reachable again.' : ''
  const text = `${nodeText(member)} is ${status} and ${reachability}. ${consequence}${recoveryNote}`
  const command = `${name} ${nodeId}`
  tokenDialog(`${command}?`, text, command, async (token, say) => {
    // The command outlives its dialog, so the page reports it too.
    const report = (outcome: string) =>
      place('outcome').replaceChildren(`${clockText()} ${command}: ${outcome}`)
    const unknown =
      'the outcome is unknown. The command may still take effect, and Cancel does not withdraw it'
    for (const show of [say, report]) show(`sent. Until the node answers, ${unknown}.`)
    try {
      await post(path, token, { node: uid, ...(onlyUnreachable && { onlyUnreachable }) })
      return void report('the node has accepted the command.')
    } catch (error) {
      const why = `${(error as Error).message}${error instanceof NoAnswer ? `, so ${unknown}.` : ''}`
      report(why)
      throw new Error(why)
    }
  })
}
