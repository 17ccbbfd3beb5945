/** The page header: the serving node, the connection status and the headline. */
import { durationText } from '../../../../cluster/text/duration.js'
import { nodeText } from '../../../../cluster/text/events.js'
import { element } from '../../../page/element.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import { seconds } from '../view/durations.js'
import { findings } from '../view/findings.js'
import { type Headline, headline, plain, type Severity } from '../view/headline.js'
import { type PageState, place, type Show, shownTime, showOnce } from './panel.js'

/** Symbols convey the severity without relying on colour. */
const SIGNS: Readonly<Record<Severity | 'stale', string>> = {
  alarm: '✕',
  warning: '!',
  change: '↻',
  calm: '✓',
  stale: '?',
}
const SEVERITY_LABELS: typeof SIGNS = {
  alarm: 'Alarm:',
  warning: 'Warning:',
  change: 'Changing:',
  calm: 'Healthy:',
  stale: 'Unknown:',
}

export function severityIcon(severity: keyof typeof SIGNS): HTMLElement {
  const sign = element('b', {}, SIGNS[severity])
  return element('span', { class: `severity is-${severity}`, 'aria-hidden': 'true' }, sign)
}

/** Returns a function that shows a headline, or a plain text while there is none. A stale one greys the page. */
export function headlineBox(): (headline: Headline | string, name?: string, isStale?: boolean) => void {
  const text = element('p')
  const sign = element('span')
  place('headline').append(sign, text)
  const write = (box: HTMLElement, words: string) => {
    if (box.textContent !== words) box.textContent = words
  }
  return (headline, name = '', isStale = false) => {
    if (typeof headline === 'string') return write(text, headline)
    const severity = isStale ? 'stale' : headline.severity
    const prefix = isStale ? 'No current data. Last known: ' : ''
    const spoken = prefix + headline.spoken
    document.body.classList.toggle('stale', isStale)
    place('headline').className = `is-${severity}`
    showOnce(sign, severity, () => [
      severityIcon(severity),
      element('span', { class: 'unseen' }, SEVERITY_LABELS[severity]),
    ])
    write(text, prefix + headline.text)
    write(place('spoken'), spoken)
    document.title = severity === 'calm' ? `${name} – skein` : `${SIGNS[severity]} ${spoken} – ${name}`
  }
}

export function headlinePanel(): Show {
  const show = headlineBox()
  return (page, nowMs) => {
    const { view, feed, fault } = page
    if (view.self === undefined) {
      // Before the node has joined, the poll's error gives the reason.
      const why = feed.is === 'lost' ? `No data yet: ${feed.why}` : 'Waiting for the node'
      return show(fault === undefined ? why : fault.slice(0, 1).toUpperCase() + fault.slice(1))
    }
    // The same applies while it rejoins.
    if (view.members.length === 0) view.absence ??= fault
    // Freeze countdowns while disconnected, because the node's decisions are unknown.
    const atMs = shownTime(page, nowMs)
    const isStale = feed.is !== 'live' || page.isSilent || (fault !== undefined && view.members.length > 0)
    const ageMs = nowMs - page.askedAtMs
    const age =
      isStale || ageMs < DASHBOARD_LIMITS.silentAfterMs ? '' : ` (failures as of ${seconds(ageMs)} ago)`
    const known = headline(view, atMs)
    const own = { ...known, text: known.text + age }
    if (own.severity !== 'calm') return show(own, view.cluster, isStale)
    // Only the explanation tells whether the service works.
    if (view.explanation === undefined && !isStale) return show('Waiting for the node')
    const problem = findings(view, atMs).find(
      ({ severity }) => severity === 'alarm' || severity === 'warning',
    )
    show(
      problem ? plain(problem.severity, `${own.text}. See the problem: ${problem.about}`) : own,
      view.cluster,
      isStale,
    )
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
  }
}

function connectionText(
  { feed, fault, heardAtMs, askedAtMs, view, isSilent }: PageState,
  nowMs: number,
): { readonly state: 'live' | 'waiting' | 'stale'; readonly words: string } {
  const old = view.self === undefined ? '' : `This view is ${durationText(nowMs - heardAtMs)} old: `
  if (feed.is === 'lost') {
    const next = Math.max(0, Math.ceil((feed.retryAtMs - nowMs) / 1000))
    return { state: 'stale', words: `${old}${feed.why}; retrying in ${next} s` }
  }
  if (feed.is === 'connecting')
    return { state: view.self === undefined ? 'waiting' : 'stale', words: `${old}connecting` }
  if (isSilent) return { state: 'stale', words: `${old}the node does not answer` }
  const details =
    view.explanation === undefined ? 'no details yet' : `details are ${seconds(nowMs - askedAtMs)} old`
  if (fault !== undefined) return { state: 'stale', words: `Events are live, ${details}: ${fault}` }
  return {
    state: nowMs - askedAtMs < DASHBOARD_LIMITS.silentAfterMs ? 'live' : 'stale',
    words: `Live; ${details}`,
  }
}
