/** Turns events into entries of the event list, and summarises repeats as the node's log does. */

import type { Uid } from '../../../../base/address.js'
import type { ShellEvent } from '../../../../cluster/events/events.js'
import { RepeatSummary } from '../../../../cluster/events/repeats.js'
import { type EventText, eventText } from '../../../../cluster/text/events.js'
import { nodesOf } from './cluster-view.js'

export interface Entry extends EventText {
  readonly atMs: number
  readonly type: string
  readonly nodes: ReadonlySet<Uid>
}

const PAGE_CLOCK = {
  nowMs: () => Date.now(),
  schedule(delayMs: number, task: () => void) {
    const timer = setTimeout(task, delayMs)
    return { cancel: () => clearTimeout(timer) }
  },
}

/** Returns the function to call for each event. */
export function logEntries(add: (entry: Entry) => void): (event: ShellEvent, atMs: number) => void {
  let repeats: RepeatSummary | undefined
  return (event, atMs) => {
    const { type } = event
    repeats ??= new RepeatSummary(PAGE_CLOCK, (summary) =>
      add({ ...summary, atMs: Date.now(), type: 'summary', nodes: new Set() }),
    )
    if (repeats.absorbs(event)) return
    // The page outlives the node, and reconnects after a restart.
    if (type === 'closed') repeats = undefined
    // A newer node may send events that this page does not know.
    const { level, text } = eventText(event) ?? { level: 'info', text: type }
    add({ atMs, type, level, text, nodes: nodesOf(event) })
  }
}
