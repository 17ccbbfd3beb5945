/**
 * A process with many nodes of a load test in it, each with a listener, an identity, a state and sockets of its own. They know nothing of
 * each other but what arrives on their sockets.
 */
import diagnostics from 'node:diagnostics_channel'
import { EVENT_CHANNEL } from '../../cluster/event-hub.js'
import type { DiagnosticsMessage } from '../../cluster/events.js'
import { obey } from '../live/obey.js'
import { sharedClockMs } from '../live/shared-clock.js'
import { CostMeter } from './host-costs.js'
import { HostNodes } from './host-nodes.js'
import type { HostAnswer, HostCommand } from './host-protocol.js'
import { Traffic } from './host-traffic.js'
import { Observer, SAMPLE_INTERVAL_MS } from './observer.js'

/** With fewer nodes than this in its process, looking at them as often as at many would cost as much as they do. */
const MANY_NODES = 10
const RARE_SAMPLE_INTERVAL_MS = 1000

const nodes = new HostNodes()
const observer = new Observer()
const meter = new CostMeter(nodes.members)
const traffic = new Traffic()
let isSettling = false
let sampling: NodeJS.Timeout | undefined

diagnostics.subscribe(EVENT_CHANNEL, (message) => {
  const { nodeId, uid, event } = message as DiagnosticsMessage
  if (event.type === 'listening') nodes.listens(nodeId, uid)
  // Only a false alarm is timed by itself, and forming has a million other events.
  const nowMs = event.type === 'unreachable' ? sharedClockMs() : 0
  if (!observer.note(uid, event, nowMs) || isSettling) return
  isSettling = true
  // When the turn is over, so that what changed at once is one view.
  queueMicrotask(() => {
    isSettling = false
    observer.settle(sharedClockMs())
  })
})

obey<HostCommand, HostAnswer>(async (command) => {
  switch (command.cmd) {
    case 'start':
      watch(command.nodes.length >= MANY_NODES)
      return { started: await nodes.start(command.nodes, command.terms) }
    case 'replace':
      return { started: await nodes.replace(command.uid, command.end) }
    case 'collect':
      return { collected: { observed: observer.observed(sharedClockMs()), costs: meter.costs() } }
    case 'pulse':
      return { pulse: { ...observer.share(), ...meter.pulse() } }
    default:
      await act(command)
      return {}
  }
})

function watch(hasMany: boolean): void {
  clearInterval(sampling)
  sampling = setInterval(
    () => {
      observer.sample(sharedClockMs())
      meter.sample()
    },
    hasMany ? SAMPLE_INTERVAL_MS : RARE_SAMPLE_INTERVAL_MS,
  )
  meter.watchLoop(hasMany)
}

async function act(
  command: Exclude<HostCommand, { cmd: 'start' | 'replace' | 'collect' | 'pulse' }>,
): Promise<void> {
  switch (command.cmd) {
    case 'begin':
      observer.begin(sharedClockMs())
      return meter.begin()
    case 'expect':
      return observer.expect(command.expectation)
    case 'excuse':
      return observer.excuse(command.uids)
    case 'agree':
      return Promise.race([observer.agreed(), nodes.failed])
    case 'leave':
      return nodes.leave(command.uids)
    case 'traffic':
      return traffic.start(nodes.members, command.perNodeSecond, command.partners)
  }
}
