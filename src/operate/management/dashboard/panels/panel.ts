/** The shared state and helpers of the dashboard's panels. */
import type { WhatIf } from '../../../../membership/downing/decide-all.js'
import type { PeerStatus } from '../../../../transport/transport.js'
import { element } from '../../../page/element.js'
import type { FeedState } from '../feed/event-feed.js'
import type { Focus } from '../focus.js'
import type { ClusterView } from '../view/cluster-view.js'
import { seconds } from '../view/durations.js'

export interface PageState {
  readonly view: ClusterView
  readonly focus: Focus
  /** Links of the node that serves the page. */
  peers: readonly PeerStatus[]
  decisions: readonly WhatIf[]
  feed: FeedState
  /** Why the last poll failed. */
  fault: string | undefined
  /** When data last arrived from the node. */
  heardAtMs: number
  /** When the page asked for the explanation that it shows. */
  askedAtMs: number
  /** The connection is open, but the node has stopped answering. */
  isSilent: boolean
}

export type Show = (page: PageState, nowMs: number) => void

/** The time at which durations are shown. It stands still while the node is silent. */
export function shownTime({ feed, heardAtMs, isSilent }: PageState, nowMs: number): number {
  return feed.is === 'live' && !isSilent ? nowMs : heardAtMs
}

export function place(id: string): HTMLElement {
  return document.getElementById(id)!
}

/** Renders only if `key` has changed, and keeps the elements that are alike, so that a click or a selection survives. */
export function showOnce(box: HTMLElement, key: string, make: () => readonly (Node | string)[]): void {
  if (box.dataset['shown'] === key) return
  box.dataset['shown'] = key
  update(box, element('div', {}, ...make()))
}

/** A kept element keeps its listeners, so an attribute must identify what they act on. */
export function update(shown: Node, wanted: Node): void {
  const children = [...wanted.childNodes]
  while (shown.childNodes.length > children.length) shown.lastChild!.remove()
  for (const [at, child] of children.entries()) {
    const old = shown.childNodes[at]
    if (old === undefined) shown.appendChild(child)
    else if (old.cloneNode().isEqualNode(child.cloneNode())) update(old, child)
    else old.replaceWith(child)
  }
}

export function note(text: string): HTMLElement {
  return element('p', { class: 'muted' }, text)
}

/** A row of a list: its subject, a short verdict, and further lines. */
export function entry(name: string, verdict: string, ...below: readonly HTMLElement[]): HTMLElement {
  const parts = [element('b', {}, name), element('span', { class: 'verdict' }, verdict), ...below]
  return element('div', { class: 'entry' }, ...parts)
}

export interface PolledPanel {
  readonly element: HTMLElement
  show(page: unknown, nowMs: number): void
}

/** A panel that calls `load` only while it is shown, and states the age of the result. A change of `inputs` reloads it. */
export function polledPanel(
  kind: string,
  everyMs: number,
  load: () => Promise<readonly HTMLElement[]>,
  ...inputs: readonly HTMLElement[]
): PolledPanel {
  const list = element('div', { class: `polled ${kind}`, tabindex: '0' })
  const age = element('span', { class: 'muted age' })
  const bar = element('div', { class: 'bar' }, ...inputs, age)
  let [dueMs, isLoading] = [0, false]
  let askedAtMs: number | undefined
  bar.addEventListener('input', () => {
    dueMs = 0
  })
  const reload = async (nowMs: number): Promise<void> => {
    ;[dueMs, isLoading] = [nowMs + everyMs, true]
    const rows = await load().catch(({ message }) => [
      element('p', { class: 'is-warning' }, `Unknown: ${message}`),
    ])
    showOnce(list, String(nowMs), () => rows)
    ;[askedAtMs, isLoading] = [nowMs, false]
  }
  return {
    element: element('div', {}, bar, list),
    show: (_, nowMs) => {
      if (!isLoading && nowMs >= dueMs) void reload(nowMs)
      age.textContent = askedAtMs === undefined ? 'Loading…' : `${seconds(nowMs - askedAtMs)} old`
    },
  }
}

export function searchInput(label: string): HTMLInputElement {
  return element('input', { type: 'search', placeholder: label, 'aria-label': label })
}
