/**
 * The entry point of a process that runs nodes for `live-cluster.ts`. It executes its parent's commands and
 * exits with the parent.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { joinAsMember } from '../../../cluster/join-as-member.js'
import type { Membership } from '../../../cluster/membership.js'
import { manual } from '../../../membership/downing/strategies/manual.js'
import { chooseTransport } from '../../../transport/choice.js'
import { createNetTransport } from '../../../transport/net/net-transport.js'
import type { Transport, TransportEvent, TransportOptions } from '../../../transport/transport.js'
import { serveCommands } from '../../live/serve-commands.js'
import { sharedClockMs } from '../../live/shared-clock.js'
import type { DetectorEvent, DetectorEventKind, HostAnswer, HostCommand } from './host-protocol.js'

/** Polling interval of the `agree` command. */
const POLL_INTERVAL_MS = 10
const VERDICTS = ['unreachable', 'reachable', 'stalled', 'recovered'] as const satisfies DetectorEventKind[]

const nodes: Membership[] = []
const events: DetectorEvent[] = []

// The second callback runs after the reply is sent, so the parent learns when a block starts.
serveCommands<HostCommand, HostAnswer>(answer, (command) => {
  if (command.cmd === 'block') block(command.ms)
})

function block(ms: number): void {
  const untilMs = sharedClockMs() + ms
  while (sharedClockMs() < untilMs) {
    // This busy loop is the injected fault.
  }
}

async function answer(command: HostCommand): Promise<HostAnswer> {
  switch (command.cmd) {
    case 'join':
      await join(command)
      return {}
    case 'agree':
      while (!nodes.every((node) => sees(node, command.members, command.unreachable)))
        await sleep(POLL_INTERVAL_MS)
      return {}
    case 'down':
      nodes[0]?.down(command.nodeId)
      return {}
    case 'block':
      return {}
    case 'events': {
      const bytesOut = nodes.reduce((sum, node) => sum + (node.counters()['bytesOut'] ?? 0), 0)
      return { events: events.splice(0), bytesOut }
    }
  }
}

async function join({ cluster, nodes: places, seeds, settings }: Extract<HostCommand, { cmd: 'join' }>) {
  const { transport: wanted = 'auto', ...options } = settings
  const joins = places.map(async ({ nodeId, listen }) => {
    const transport = (given: TransportOptions) =>
      withSuspicionLog((chooseTransport(wanted).create ?? createNetTransport)(given), nodeId)
    const node = await joinAsMember({
      ...options,
      name: cluster,
      nodeId,
      listen,
      seeds,
      transport,
      // The nodes listen on loopback, or in network namespaces that nothing else reaches.
      secret: false,
      downing: manual(),
    })
    for (const kind of VERDICTS)
      node.on(kind, ({ members }) => {
        for (const member of members) recordEvent(kind, nodeId, member.nodeId)
      })
    return node
  })
  nodes.push(...(await Promise.all(joins)))
}

/** Wraps a transport to record its detectors' suspicions as they reach the node. */
function withSuspicionLog(transport: Transport, observer: string): Transport {
  const nodeIdsByUid = new Map<string, string>()
  const listen = (event: TransportEvent): void => {
    if (event.type === 'linkUp') nodeIdsByUid.set(event.peer.uid, event.peer.nodeId)
    else if (event.type === 'suspicion')
      recordEvent(
        event.suspected ? 'suspected' : 'trusted',
        observer,
        nodeIdsByUid.get(event.uid) ?? event.uid,
      )
  }
  const start = transport.start.bind(transport)
  transport.start = (sink) =>
    start((batch) => {
      for (const event of batch) listen(event)
      sink(batch)
    })
  return transport
}

function recordEvent(kind: DetectorEventKind, observer: string, subject: string): void {
  events.push({ atMs: sharedClockMs(), kind, observer, subject })
}

function sees({ state }: Membership, members: number, unreachable: number): boolean {
  const countsMatch = state.members.length === members && state.unreachable.length === unreachable
  return countsMatch && state.members.every((member) => member.status === 'up')
}
