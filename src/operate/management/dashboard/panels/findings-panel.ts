/** The list of problems, and the panel with the status of the healthy subsystems. */

import type { Uid } from '../../../../base/address.js'
import type { ClusterExplanation } from '../../../../cluster/diagnostics/explanation.js'
import { unreportedLines } from '../../../../cluster/text/unit-faults.js'
import { element } from '../../../page/element.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import type { Finding } from '../view/failures.js'
import { findings } from '../view/findings.js'
import type { PageState, Show } from './panel.js'
import { place, shownTime, showOnce } from './panel.js'
import { severityIcon } from './top.js'

export function findingsPanel({ focus }: Pick<PageState, 'focus'>): Show {
  const show = findingsList((uid) => focus.select(uid))
  return (page, nowMs) => show(findings(page.view, shownTime(page, nowMs)))
}

/** A click on a problem of a member calls `select`. */
export function findingsList(select: (uid: Uid) => void): (all: readonly Finding[]) => void {
  const list = place('findings').querySelector('ul')!
  let showsAll = false
  const line = ({ severity, about, why, effects = [], uid }: Finding): HTMLElement => {
    const name =
      uid === undefined
        ? element('strong', {}, about)
        : element('button', { type: 'button', 'data-uid': uid }, about)
    name.addEventListener('click', () => uid !== undefined && select(uid))
    const below = effects.map((effect) => element('p', {}, effect))
    const text = element('div', {}, name, ' ', element('span', {}, why), ...below)
    return element('li', {}, severityIcon(severity), text)
  }
  return (all) => {
    place('findings').hidden = all.length === 0
    const shown = showsAll ? all : all.slice(0, DASHBOARD_LIMITS.findingsShown)
    showOnce(list, JSON.stringify([shown, all.length]), () => {
      const rest = all.length - shown.length
      if (rest === 0) return shown.map(line)
      const more = element('button', { type: 'button', class: 'more' }, `and ${rest} more`)
      more.addEventListener('click', () => {
        showsAll = true
      })
      return [...shown.map(line), element('li', {}, more)]
    })
  }
}

export function statusPanel(): Show {
  const box = place('settled')
  return ({ view }) => {
    const { explanation } = view
    if (explanation === undefined) return
    const { leadership, convergence, downing, detection, authority } = explanation
    const isWaiting = explanation.waits?.listed.some(({ reason }) => reason !== 'holder') === true
    const isCalm = authority?.wait === undefined && !authority?.pending?.length && !isWaiting
    const [unreported = ''] = unreportedLines(explanation.members)
    // Unhealthy subsystems already appear among the problems.
    const facts = [
      ['Leader', leadership.why, leadership.leader !== undefined],
      ['Convergence', convergence.why, convergence.converged],
      ['Downing', downing.why, downing.undecided.length === 0],
      ['Authority', authority?.why ?? '', authority !== undefined && isCalm],
      ['Unknown', unreported, unreported !== ''],
      ['Quarantined', quarantineText(explanation), explanation.quarantined.length > 0],
      ['Detection', detection.why, true],
    ] as const
    const listed = facts.filter(([, , holds]) => holds)
    showOnce(box, JSON.stringify(listed), () => [
      element(
        'dl',
        {},
        ...listed.flatMap(([name, why]) => [element('dt', {}, name), element('dd', {}, why)]),
      ),
    ])
  }
}

/** Describes quarantined incarnations, starting with nodes that have not rejoined. */
function quarantineText({ quarantined }: ClusterExplanation): string {
  const { quarantinesShown } = DASHBOARD_LIMITS
  const ordered = quarantined.toSorted(
    (a, b) => Number(a.returnedAs !== undefined) - Number(b.returnedAs !== undefined),
  )
  const listed = ordered.slice(0, quarantinesShown).map(({ nodeId, why }) => `${nodeId}: ${why}`)
  const rest = ordered.length - listed.length
  return [...listed, ...(rest > 0 ? [`and ${rest} more`] : [])].join('. ')
}
