/** Summarises a member's repetitive log lines: those of calls, refused dials, and shard starts and stops. */
import { formatAddress } from '../../base/address.js'
import { Repeats, type Series } from '../../messaging/log/repeats.js'
import { callSeries, DIAL_WINDOW_MS } from '../../messaging/log/series.js'
import type { ShellEvent } from './events.js'

const SHARD_WINDOW_MS = 1000

function seriesOf(event: ShellEvent): Series | undefined {
  switch (event.type) {
    case 'gated':
    case 'handlerFailed':
    case 'connectionRejected':
    case 'laneRejected':
    case 'deadLetter':
      return callSeries(event, 'member')
    case 'refused': {
      const describe = (count: number) =>
        `${count} more connection attempt(s) to ${formatAddress(event.address)} rejected (${event.reason})`
      return { level: 'warn', windowMs: DIAL_WINDOW_MS, describe }
    }
  }
  if (event.type !== 'unitStarted' && event.type !== 'unitStopped') return undefined
  const name = /^(.+)#\d+$/.exec(event.unit)?.[1]
  if (name === undefined) return undefined
  const [verb, reason] = event.type === 'unitStarted' ? ['started', ''] : ['stopped', ` (${event.reason})`]
  const describe = (count: number) => `${verb} ${count} more shard(s) of ${name} on this node${reason}`
  return { level: 'info', windowMs: SHARD_WINDOW_MS, describe }
}

export class RepeatSummary extends Repeats {
  /** Call this for every event. Returns true if a later summary covers the event. `closed` flushes. */
  absorbs(event: ShellEvent): boolean {
    if (event.type === 'closed') this.close()
    return this.covers(seriesOf(event))
  }
}
