/** The Downing tab: what the configured strategy and each alternative would decide, with the evidence. */
import type { WhatIf } from '../../../../membership/downing/decide-all.js'
import { element } from '../../../page/element.js'
import type { LastDecision } from '../view/cluster-view.js'
import { clockText, downingText } from '../view/durations.js'
import { names } from '../view/headline.js'
import { type Show, shownTime, showOnce } from './panel.js'
import type { Shown } from './tables.js'

export function downingPanel(): Shown {
  const box = element('div', { class: 'downing' })
  const show: Show = (page, nowMs) => {
    const { decisions, view } = page
    const why = downingText(view, shownTime(page, nowMs))
    const last = view.lastDecision
    if (view.explanation === undefined || decisions.length === 0) return
    const [own, ...others] = decisions as [WhatIf, ...WhatIf[]]
    showOnce(box, JSON.stringify([decisions, why, last]), () => [
      element('p', {}, why),
      ...(last === undefined ? [] : [decided(last)]),
      element('h3', {}, 'The configured strategy, if it decided now'),
      whatIf(own),
      element('h3', {}, 'Other strategies, for comparison'),
      ...others.map(whatIf),
    ])
  }
  return { element: box, show }
}

function decided({ strategy, decision, down, atMs }: LastDecision): HTMLElement {
  const downed = down.length === 0 ? 'no member' : names(down)
  return element('p', {}, `At ${clockText(atMs)} ${strategy} decided ${decision}: ${downed}.`)
}

function whatIf({ strategy, settings, decision, down, evidence }: WhatIf): HTMLElement {
  const { why, ...counted } = evidence
  const settingTexts = Object.entries(settings).map(([key, value]) => `${key} ${value}`)
  const evidenceTexts = Object.entries(counted).map(([key, value]) => `${key} ${value}`)
  const downed = down.length === 0 ? [] : [element('p', {}, names(down))]
  return element(
    'div',
    { class: 'decision' },
    element('b', {}, strategy),
    element('span', { class: 'muted' }, settingTexts.join(', ')),
    element('b', { class: 'verdict' }, down.length === 0 ? 'downs none' : `downs ${down.length}`),
    ...downed,
    element('p', { class: 'muted' }, [decision, ...(typeof why === 'string' ? [why] : [])].join(': ')),
    element('p', { class: 'muted' }, evidenceTexts.join(', ')),
  )
}
