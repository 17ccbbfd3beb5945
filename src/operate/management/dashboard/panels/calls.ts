/** The Calls tab: this node's calls by message type, and the members that its routers avoid. */
import type { AvoidedMember, CallReport } from '../../../../cluster/diagnostics/call-report.js'
import { element } from '../../../page/element.js'
import { ask } from '../feed/poller.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import { type CallRate, callRates } from '../view/call-rates.js'
import { showOnce } from './panel.js'

const REASONS: Readonly<Record<AvoidedMember['reason'], string>> = {
  noHandler: 'It has no handler.',
  errors: 'It fails much more often than its peers.',
  timeouts: 'It is late much more often than its peers.',
  busy: 'It refuses calls because it is overloaded.',
}

export function callsPanel(): { readonly element: HTMLElement; show(page: unknown, nowMs: number): void } {
  const list = element('div', { class: 'calls', tabindex: '0' }, 'Loading…')
  let reports: CallReport[] = []
  let dueMs = 0
  let isLoading = false
  const load = async (): Promise<void> => {
    isLoading = true
    try {
      const last = await ask<CallReport>('cluster/calls')
      const fromMs = last.atMs - DASHBOARD_LIMITS.callsWindowMs
      reports = [...reports.filter(({ atMs }) => atMs >= fromMs && atMs < last.atMs), last]
      showOnce(list, String(last.atMs), () => contents(reports[0]!, last))
    } catch (error) {
      reports = []
      const text = `Cannot load calls: ${(error as Error).message}`
      showOnce(list, text, () => [text])
    }
    isLoading = false
  }
  return {
    element: element('div', {}, list),
    show: (_, nowMs) => {
      if (isLoading || nowMs < dueMs) return
      dueMs = nowMs + DASHBOARD_LIMITS.callsEveryMs
      void load()
    },
  }
}

function contents(first: CallReport, last: CallReport): HTMLElement[] {
  const rates = callRates(first, last)
  const period = `in the last ${Math.round((last.atMs - first.atMs) / 1000)} s`
  const summary = `${rates.length === 0 ? 'No calls' : 'Calls'} of this node ${period}.`
  const table = (heading: string, direction: CallRate['direction']) => {
    const rows = rates.filter((rate) => rate.direction === direction).map((rate) => rateRow(rate, last))
    const heads = [heading, 'Per s', 'Errors', 'Mean ms', 'p99 ms'].map((text) =>
      element('th', { scope: 'col' }, text),
    )
    const head = element('thead', {}, element('tr', {}, ...heads))
    return rows.length === 0 ? [] : [element('table', {}, head, element('tbody', {}, ...rows))]
  }
  return [
    element('p', { class: 'muted' }, first === last ? 'Measuring…' : summary),
    ...table('Sent', 'out'),
    ...table('Handled', 'in'),
    ...(last.avoided.length === 0 ? [] : [element('h3', {}, 'Avoided by routers')]),
    ...last.avoided.map(avoidedRow),
  ]
}

function rateRow(rate: CallRate, { latencyBoundsMs }: CallReport): HTMLElement {
  const name = rate.unit === '' ? rate.type : `${rate.unit}: ${rate.type}`
  const warning = rate.codes.length === 0 ? {} : { class: 'is-warning', title: rate.codes.join(', ') }
  return element(
    'tr',
    {},
    element('td', { title: name }, name),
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

function avoidedRow({ nodeId, role, type, reason }: AvoidedMember): HTMLElement {
  return element(
    'div',
    { class: 'entry' },
    element('b', {}, nodeId),
    element('span', { class: 'verdict' }, role === '' ? type : `${type} to ${role}`),
    element('p', { class: 'is-warning' }, REASONS[reason]),
  )
}

function figure(value: number): string {
  return value.toLocaleString('en', { maximumSignificantDigits: value < 100 ? 2 : 3 })
}
