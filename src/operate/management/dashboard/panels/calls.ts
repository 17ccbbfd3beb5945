/** The Calls tab: this node's calls by message type, and the members that its routers avoid. */
import type { AvoidedMember, CallReport } from '../../../../cluster/diagnostics/call-report.js'
import { element } from '../../../page/element.js'
import { ask } from '../feed/poller.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import { type CallRate, callRates } from '../view/call-rates.js'
import { entry, note, type PolledPanel, polledPanel } from './panel.js'

const REASONS: Readonly<Record<AvoidedMember['reason'], string>> = {
  noHandler: 'It has no handler.',
  errors: 'It fails much more often than its peers.',
  timeouts: 'It is late much more often than its peers.',
  busy: 'It refuses calls because it is overloaded.',
}

export function callsPanel(): PolledPanel {
  let reports: CallReport[] = []
  return polledPanel('calls', DASHBOARD_LIMITS.callsEveryMs, async () => {
    const earlier = reports.splice(0)
    const last = await ask<CallReport>('cluster/calls')
    const fromMs = last.atMs - DASHBOARD_LIMITS.callsWindowMs
    reports = [...earlier.filter(({ atMs }) => atMs >= fromMs && atMs < last.atMs), last]
    return contents(reports[0]!, last)
  })
}

function contents(first: CallReport, last: CallReport): HTMLElement[] {
  const rates = callRates(first, last)
  const period = `in the last ${Math.round((last.atMs - first.atMs) / 1000)} s`
  const summary = `${rates.length === 0 ? 'No calls' : 'Calls'} of this node ${period}.`
  const table = (heading: string, direction: CallRate['direction']) => {
    const rows = rates
      .filter((rate) => rate.direction === direction)
      .flatMap((rate) => [rateRow(rate, last), ...rate.codes.map(codeRow)])
    const heads = [heading, 'Per s', 'Errors', 'Mean ms', 'p99 ms'].map((text) =>
      element('th', { scope: 'col' }, text),
    )
    const head = element('thead', {}, element('tr', {}, ...heads))
    return rows.length === 0 ? [] : [element('table', {}, head, element('tbody', {}, ...rows))]
  }
  return [
    note(first === last ? 'Measuring…' : summary),
    ...table('Sent', 'out'),
    ...table('Handled', 'in'),
    ...(last.avoided.length === 0 ? [] : [element('h3', {}, 'Avoided by routers')]),
    ...last.avoided.map(avoidedRow),
  ]
}

function rateRow(rate: CallRate, { latencyBoundsMs }: CallReport): HTMLElement {
  const name = rate.unit === '' ? rate.type : `${rate.unit}: ${rate.type}`
  const warning = rate.codes.length === 0 ? {} : { class: 'is-warning' }
  return element(
    'tr',
    {},
    element('td', {}, name),
    element('td', {}, figure(rate.perSecond)),
    element('td', warning, `${figure(100 * rate.errorShare)}%`),
    element('td', {}, figure(rate.meanMs)),
    element(
      'td',
      {},
      rate.p99Ms === undefined ? `> ${figure(latencyBoundsMs.at(-1)!)}` : `≤ ${figure(rate.p99Ms)}`,
    ),
  )
}

function codeRow(code: string): HTMLElement {
  return element('tr', {}, element('td', { colspan: '5', class: 'is-warning' }, element('code', {}, code)))
}

function avoidedRow({ nodeId, role, type, reason }: AvoidedMember): HTMLElement {
  const why = element('p', { class: 'is-warning' }, REASONS[reason])
  return entry(nodeId, role === '' ? type : `${type} to ${role}`, why)
}

function figure(value: number): string {
  return value.toLocaleString('en', { maximumSignificantDigits: value < 100 ? 2 : 3 })
}
