/** Formats the membership work per node for `skein load` and `skein simulate`. */

import { wrapText } from '../../cli/wrap-text.js'
import type { LiveWorkPerNode, WorkPerNode } from '../report/work-per-node.js'
import { breakdownText, meanText } from '../report/work-text.js'

export function workLines(work: WorkPerNode | LiveWorkPerNode, indent = ''): string[] {
  const { steps, evaluations, linksOpened, copiesPerUpdate } = work
  const time = 'handleMs' in work ? ` in ${meanText(work.handleMs)} ms` : ''
  const totals = `${meanText(steps)} steps${time}, ${meanText(evaluations)} rule evaluations, ${meanText(linksOpened)} links opened`
  const details = [
    work.messages > 0 &&
      `${meanText(work.messages)} messages received: ${breakdownText(work.messagesByType)}`,
    work.gossipEntries > 0 &&
      `${meanText(work.gossipEntries)} gossip entries: ${breakdownText(work.entriesByKind)}`,
    copiesPerUpdate !== null &&
      `${meanText(work.newEntries)} new entries: ${copiesPerUpdate} copies per update`,
  ].filter((text) => text !== false)
  return [`work per node: ${totals}`, ...details.map((text) => `  ${text}`)].flatMap((text) =>
    wrapText(indent + text, `${indent}    `).map((line) => line.replaceAll('\u00a0', ' ')),
  )
}
