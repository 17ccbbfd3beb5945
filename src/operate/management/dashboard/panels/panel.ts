/** The shared state and helpers of the dashboard's panels. */
import type { WhatIf } from '../../../../membership/downing/decide-all.js'
import type { PeerStatus } from '../../../../transport/transport.js'
import type { FeedState } from '../feed/event-feed.js'
import type { Focus } from '../focus.js'
import type { ClusterView } from '../view/cluster-view.js'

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

/** Renders only if `key` has changed, so that text selection and screen readers are not disturbed. */
export function showOnce(box: HTMLElement, key: string, make: () => readonly (Node | string)[]): void {
  if (box.dataset['shown'] === key) return
  box.dataset['shown'] = key
  const buttons = () => [...box.querySelectorAll('button')]
  const focused = buttons().indexOf(document.activeElement as HTMLButtonElement)
  box.replaceChildren(...make())
  if (focused !== -1) buttons()[focused]?.focus({ preventScroll: true })
}
