/** The page of a transport without a cluster: its health, calls, instances and callers. */
import { durationText } from '../../../cluster/text/duration.js'
import { element } from '../../page/element.js'
import type { TransportStatus } from '../transport-status.js'
import { ask } from './feed/poller.js'
import { DASHBOARD_LIMITS } from './limits.js'
import { callsPanel } from './panels/calls.js'
import { findingsList } from './panels/findings-panel.js'
import { entry, note, place, showOnce } from './panels/panel.js'
import { headlineBox } from './panels/top.js'
import { seconds } from './view/durations.js'
import { transportFindings, transportHeadline } from './view/transport-view.js'

/** Returns the function that refreshes the page. */
export function transportPage(): () => void {
  const calls = callsPanel()
  const instances = element('div', { id: 'instances' })
  const callers = element('div', { id: 'callers' })
  const card = (heading: string, content: HTMLElement) =>
    element('section', { class: 'card', 'aria-label': heading }, element('h2', {}, heading), content)
  const cards = [card('Calls', calls.element), card('Instances', instances), card('Callers', callers)]
  Object.assign(place('findings'), { className: 'card', hidden: true })
  document.querySelector('main')!.replaceChildren(place('findings'), ...cards)
  for (const unused of [place('search'), document.querySelector('.skip')]) unused?.remove()
  const [showHeadline, showFindings] = [headlineBox(), findingsList(() => {})]
  let status: TransportStatus | undefined
  let fault: string | undefined
  let heardAtMs = Date.now()
  let dueMs = 0
  const load = async (): Promise<void> => {
    dueMs = Number.POSITIVE_INFINITY
    try {
      status = await ask<TransportStatus>('transport')
      fault = undefined
      heardAtMs = Date.now()
    } catch (error) {
      fault = (error as Error).message
    }
    dueMs = Date.now() + DASHBOARD_LIMITS.askEveryMs
  }
  return () => {
    if (document.hidden) return
    const nowMs = Date.now()
    if (nowMs >= dueMs) void load()
    const isStale = fault !== undefined || nowMs - heardAtMs >= DASHBOARD_LIMITS.silentAfterMs
    const why = fault ?? 'the node does not answer'
    if (status === undefined) return showHeadline(isStale ? `No data yet: ${why}` : 'Waiting for the node')
    place('cluster').textContent = status.name
    place('seen').textContent = `${status.node}, without a cluster`
    place('connection').className = isStale ? 'is-stale' : 'is-live'
    place('connection').textContent = isStale
      ? `This view is ${durationText(nowMs - heardAtMs)} old: ${why}`
      : `Live; ${seconds(nowMs - heardAtMs)} old`
    showHeadline(transportHeadline(status), status.name, isStale)
    showFindings(transportFindings(status))
    showOnce(instances, JSON.stringify(status.routers), () => instanceRows(status!))
    showOnce(callers, JSON.stringify([status.callers, status.callerCount]), () => callerRows(status!))
    calls.show(undefined, nowMs)
  }
}

function instanceRows({ routers }: TransportStatus): HTMLElement[] {
  if (routers.length === 0) return [note('This transport has no router.')]
  return routers.flatMap(({ name, instances }) => [
    element('h3', {}, name),
    ...(instances.length === 0 ? [note('The router has found no instance.')] : []),
    ...instances.map(({ address, state, calls, errors }) =>
      entry(
        address,
        state,
        ...(calls === 0
          ? []
          : [note(`${calls.toLocaleString('en')} requests, ${errors.toLocaleString('en')} failed`)]),
      ),
    ),
  ])
}

function callerRows({ callers, callerCount }: TransportStatus): HTMLElement[] {
  if (callerCount === 0) return [note('No caller is connected.')]
  const rest = callerCount - callers.length
  return [
    ...callers.map(({ nodeId, host = '', address = host }) =>
      entry(nodeId, address === nodeId ? host : address),
    ),
    ...(rest === 0 ? [] : [note(`and ${rest} more`)]),
  ]
}
