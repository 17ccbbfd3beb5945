/** The page header: the serving node, the connection status and the headline. */
import { durationText } from '../../../../cluster/text/duration.js'
import { nodeText } from '../../../../cluster/text/events.js'
import { element } from '../../../../page/element.js'
import { headline, type Severity } from '../view/headline.js'
import { type PageState, place, type Show, shownTime, showOnce } from './panel.js'

/** Symbols convey the severity without relying on colour. */
const SIGNS: Readonly<Record<Severity, string>> = { alarm: '✕', warning: '!', change: '↻', calm: '✓' }
const SEVERITY_LABELS: Readonly<Record<Severity, string>> = {
  alarm: 'Alarm:',
  warning: 'Warning:',
  change: 'Changing:',
  calm: 'Healthy:',
}

export function severityIcon(severity: Severity): HTMLElement {
  const sign = element('b', {}, SIGNS[severity])
  return element('span', { class: `severity is-${severity}`, 'aria-hidden': 'true' }, sign)
}

export function headlinePanel(): Show {
  const text = element('p')
  const sign = element('span')
  place('headline').append(sign, text)
  return ({ view, feed, fault, heardAtMs }, nowMs) => {
    if (view.self === undefined) {
      // Before the node has joined, the poll's error gives the reason.
      const why = feed.is === 'lost' ? `No data yet: ${feed.why}` : 'Waiting for the node'
      text.textContent = fault === undefined ? why : fault.slice(0, 1).toUpperCase() + fault.slice(1)
      return
    }
    // The same applies while it rejoins.
    if (view.members.length === 0) view.absence ??= fault
    // Freeze countdowns while disconnected, because the node's decisions are unknown.
    const { severity, text: sentence, spoken } = headline(view, shownTime({ feed, heardAtMs }, nowMs))
    place('headline').className = `is-${severity}`
    showOnce(sign, severity, () => [
      severityIcon(severity),
      element('span', { class: 'unseen' }, SEVERITY_LABELS[severity]),
    ])
    if (text.textContent !== sentence) text.textContent = sentence
    if (place('spoken').textContent !== spoken) place('spoken').textContent = spoken
    document.title =
      severity === 'calm' ? `${view.cluster} – skein` : `${SIGNS[severity]} ${spoken} – ${view.cluster}`
  }
}

export function originPanel(): Show {
  return ({ view }) => {
    const self = view.member(view.self)
    place('cluster').textContent = view.cluster
    place('seen').textContent = self === undefined ? '' : `seen from ${nodeText(self)}`
  }
}

/** The retry button calls `connect`. */
export function connectionPanel(connect: () => void): Show {
  const box = place('connection')
  const text = element('span')
  const retry = element('button', { type: 'button', hidden: '' }, 'Retry now')
  retry.addEventListener('click', connect)
  box.append(text, retry)
  return (page, nowMs) => {
    const { state, words } = connectionText(page, nowMs)
    box.className = `is-${state}`
    text.textContent = words
    retry.hidden = page.feed.is !== 'lost'
    document.body.classList.toggle('stale', page.feed.is !== 'live' && page.view.self !== undefined)
  }
}

function connectionText(
  { feed, fault, heardAtMs, view }: PageState,
  nowMs: number,
): { readonly state: 'live' | 'waiting' | 'stale'; readonly words: string } {
  const old = view.self === undefined ? '' : `This view is ${durationText(nowMs - heardAtMs)} old: `
  if (feed.is === 'lost') {
    const next = Math.max(0, Math.ceil((feed.retryAtMs - nowMs) / 1000))
    return { state: 'stale', words: `${old}${feed.why}; retrying in ${next} s` }
  }
  if (feed.is === 'connecting')
    return { state: view.self === undefined ? 'waiting' : 'stale', words: `${old}connecting` }
  if (fault !== undefined) return { state: 'stale', words: `Events are live, details are stale: ${fault}` }
  return { state: 'live', words: 'Live' }
}
