/** Node internals: closing during a join, broken invariants and events before the start. */
import { afterEach, describe, expect, it } from 'vitest'
import { RealClock } from '../../src/base/time/virtual-clock.js'
import type { DrivenMachine } from '../../src/cluster/lifecycle/driver.js'
import type { NodeParts } from '../../src/cluster/lifecycle/supervisor.js'
import { MemberNode } from '../../src/cluster/member-node.js'
import type { MemberOptions } from '../../src/cluster/options/member-options.js'
import { resolveOptions } from '../../src/cluster/options/resolve.js'
import { Machine } from '../../src/membership/machine.js'
import type { Input } from '../../src/membership/model/machine-io.js'
import { MACHINE_DEFAULTS } from '../../src/membership/model/settings.js'
import { MemoryNetwork } from '../../src/transport/memory/memory-network.js'
import type { TransportEvent } from '../../src/transport/transport.js'
import { decodeMessage, encodeMessage } from '../../src/wire/messages.js'
import { waitFor } from '../support/wait.js'
import { nextUncaught, recordingLogger } from './support.js'

const opened: MemberNode[] = []

afterEach(async () => {
  await Promise.all(opened.splice(0).map((node) => node.close()))
})

/** A node whose state machine can be made to throw. */
function makeNode(extra: Partial<MemberOptions> = {}, early: readonly TransportEvent[] = []) {
  const clock = new RealClock()
  const network = new MemoryNetwork({ clock })
  const { lines, logger } = recordingLogger()
  const given: MemberOptions = { name: 'orders', listen: '127.0.0.1:7000', nodeId: 'n1', logger, ...extra }
  const { options } = resolveOptions(given, () => true)
  const identity = { nodeId: 'n1', uid: '00000000000000a1' }
  const { heartbeat, dial, listen } = options
  const transport = network.createTransport({
    identity: { cluster: 'orders', ...identity },
    listen,
    heartbeat,
    dial,
  })
  let sink: (batch: readonly TransportEvent[]) => void
  const start = transport.start.bind(transport)
  transport.start = (given) => {
    sink = given
    given(early)
    return start(given)
  }
  /** Injects a transport event. */
  const emit = (event: TransportEvent) => sink([event])
  const bug = new Error('invariant')
  const flaw = { broken: false }
  const parts: NodeParts = {
    clock,
    transport,
    codec: { encode: encodeMessage, decode: decodeMessage },
    defer: (run) => process.nextTick(run),
    random: () => 0.5,
    makeMachine: (self, seeds): DrivenMachine => {
      const { roles, downing } = options
      const settings = {
        cluster: 'orders',
        self,
        roles,
        seeds,
        downing,
        ...MACHINE_DEFAULTS,
        holdExit: true,
        random: () => 0.5,
      }
      const machine = new Machine(settings)
      return {
        handle: (batch: readonly Input[], nowMs: number) => {
          if (flaw.broken) throw bug
          return machine.handle(batch, nowMs)
        },
        formation: machine.formation,
        nextDeadline: () => machine.nextDeadline(),
        memberCount: () => 0,
        self: () => machine.self(),
        state: () => machine.state(),
        broadcastRoomInMs: (nowMs) => machine.broadcastRoomInMs(nowMs),
        explain: (nowMs) => machine.explain(nowMs),
        troubles: (nowMs) => machine.troubles(nowMs),
        downingObservation: () => machine.downingObservation(),
      }
    },
  }
  const node = new MemberNode(options, identity, parts)
  opened.push(node)
  return { node, network, lines, bug, flaw, emit }
}

describe('a node that is closed while it joins', () => {
  it('rejects the join as CLOSED, whether it listens already or not', async () => {
    for (const waitMs of [0, 30]) {
      const { node } = makeNode({ seeds: ['127.0.0.1:1'] })
      const joining = node.join().catch((reason) => reason)
      if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs))
      await node.close()
      expect(await joining).toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
      expect(await node.closed).toEqual({ reason: 'closed', detail: '' })
    }
  })

  it('frees its address', async () => {
    const { node, network } = makeNode({ seeds: ['127.0.0.1:1'] })
    const joining = node.join().catch((reason) => reason)
    await node.close()
    await joining
    expect(() => network.addHost({ host: '127.0.0.1', port: 7000 })).not.toThrow()
  })
})

/** An inbound data connection from a peer. */
function openedLane() {
  const socket = {
    hasUnwritten: false,
    attached: false,
    destroyed: false,
    attach: () => {
      socket.attached = true
    },
    write: (_: Uint8Array, from: number, to: number) => to - from,
    setReading: () => {},
    shutdown: () => {},
    destroy: () => {
      socket.destroyed = true
    },
  }
  const address = { host: '127.0.0.1', port: 7001 }
  const peer = { uid: '00000000000000b2', nodeId: 'n2', address, bind: address }
  const event = { type: 'laneOpened', peer, lane: 'ordinary', dial: 1, dialler: peer.uid, socket } as const
  return { socket, event }
}

describe('an inbound lane to a closing node', () => {
  it('is closed if the node has not started', async () => {
    const [early, late] = [openedLane(), openedLane()]
    const { node, emit } = makeNode({}, [early.event])
    const joining = node.join().catch((reason) => reason)
    expect(early.socket.destroyed).toBe(false)
    const closing = node.close()
    expect(early.socket.destroyed).toBe(true)
    emit(late.event)
    expect(late.socket.destroyed).toBe(true)
    await closing
    expect(await joining).toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
  })

  it('is accepted while the node lingers, and closed with the node', async () => {
    const { node, emit } = makeNode()
    await node.join()
    const left = node.leave()
    await waitFor(() => {
      try {
        node.sendToAll('note', new Uint8Array(1))
        return false
      } catch {
        return true
      }
    })
    const { socket, event } = openedLane()
    emit(event)
    expect(socket).toMatchObject({ attached: true, destroyed: false })
    await left
    expect(socket.destroyed).toBe(true)
  })
})

describe('a node whose invariants break', () => {
  it('closes, reports the error and rethrows it', async () => {
    const { node, lines, bug, flaw } = makeNode()
    await node.join()
    expect(node.self.status).toBe('up')
    flaw.broken = true
    const uncaught = nextUncaught()
    node.down(node.self)
    expect(await uncaught).toBe(bug)
    const { reason, detail } = await node.closed
    expect(reason).toBe('closed')
    expect(detail).toContain('internal fault: Error: invariant')
    expect(lines.some((line) => line.level === 'error' && line.message.includes('invariant'))).toBe(true)
  })

  it('rejects the join with the original error', async () => {
    const { node, bug, flaw } = makeNode()
    flaw.broken = true
    const uncaught = nextUncaught()
    expect(await node.join().catch((reason) => reason)).toBe(bug)
    expect(await uncaught).toBe(bug)
  })
})

describe('a node in its process', () => {
  it('installs no signal or exit handlers', async () => {
    const hooks = [
      'SIGINT',
      'SIGTERM',
      'SIGHUP',
      'exit',
      'beforeExit',
      'uncaughtException',
      'unhandledRejection',
    ]
    const count = () => hooks.map((name) => process.listenerCount(name))
    const before = count()
    const { node } = makeNode()
    await node.join()
    expect(count()).toEqual(before)
    await node.close()
    expect(count()).toEqual(before)
  })

  it('a throwing listener does not affect the node', async () => {
    const { node } = makeNode()
    await node.join()
    const bug = new Error('listener')
    node.on('memberRemoved', () => {
      throw bug
    })
    const uncaught = nextUncaught()
    await node.leave()
    expect(await uncaught).toBe(bug)
    expect(await node.closed).toMatchObject({ reason: 'left' })
    await waitFor(() => node.counters()['eventListenerErrors'] === 1)
  })
})
