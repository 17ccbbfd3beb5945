/** A complete node in virtual time, with a membership state machine that the test scripts. */
import { setImmediate as turn } from 'node:timers/promises'
import { onTestFinished, vi } from 'vitest'
import type { Address } from '../../src/base/address.js'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import type { ShellEvent, ShellEventType } from '../../src/cluster/events/events.js'
import { EVENT_TYPES } from '../../src/cluster/events/types.js'
import type { DrivenMachine, MachineFacts } from '../../src/cluster/lifecycle/driver.js'
import type { NextPlace, NodeParts } from '../../src/cluster/lifecycle/supervisor.js'
import { MemberNode } from '../../src/cluster/member-node.js'
import type { MemberOptions } from '../../src/cluster/options/member-options.js'
import { resolveOptions } from '../../src/cluster/options/resolve.js'
import type { Effect, Input, NextIncarnation } from '../../src/membership/model/machine-io.js'
import type {
  ClusterEvent,
  ClusterState,
  Member,
  TerminationReason,
} from '../../src/membership/model/model.js'
import { MemoryNetwork } from '../../src/transport/memory/memory-network.js'
import type { Transport, TransportEvent } from '../../src/transport/transport.js'
import { decodeMessage, encodeMessage } from '../../src/wire/messages.js'
import { aMember, aState } from '../support/members.js'

export const OTHER = aMember(200)
export const OWN = aMember(1).address

/** One incarnation. Records the inputs of its state machine and scripts the effects. */
export class Life {
  readonly inputs: Input[] = []
  readonly transport: Transport
  state: ClusterState
  made: { seeds: readonly Address[]; facts: MachineFacts | undefined } | undefined
  #sink: ((batch: readonly TransportEvent[]) => void) | undefined
  #effects: Effect[] = []

  constructor(self: Member, transport: Transport) {
    this.state = aState([], { self })
    this.transport = transport
    const start = transport.start.bind(transport)
    transport.start = (sink) => {
      this.#sink = sink
      return start(sink)
    }
  }

  get hasStarted(): boolean {
    return this.#sink !== undefined
  }

  readonly machine: DrivenMachine = {
    formation: undefined as never,
    handle: (batch) => {
      this.inputs.push(...batch.filter(({ type }) => type !== 'probed'))
      return this.#effects.splice(0)
    },
    nextDeadline: () => undefined,
    state: () => this.state,
    self: () => this.state.self,
    memberCount: () => this.state.members.length,
    broadcastRoomInMs: () => 0,
    explain: unscripted,
    troubles: unscripted,
    downingObservation: unscripted,
  }

  /** Injects transport events. */
  hear(...events: TransportEvent[]): void {
    this.#sink?.(events)
  }

  /** Runs one turn of the state machine, which returns these effects. */
  act(...effects: Effect[]): void {
    this.#effects = effects
    this.hear({ type: 'probed', uid: OTHER.uid, outcome: 'alive' })
  }

  publish(event: ClusterEvent): void {
    this.act({ type: 'publish', event })
  }

  become(status: Member['status'], others = [OTHER], change: Partial<ClusterState> = {}): void {
    this.state = aState([{ ...this.state.self, status }, ...others], change)
    this.act()
  }

  end(reason: TerminationReason, detail = '', next: NextIncarnation = {}): void {
    this.act({ type: 'terminate', reason, detail, next })
  }
}

function unscripted(): never {
  throw new Error('not in the script')
}

export class ScriptedNode extends MemberNode {
  workStopped = 0

  constructor(...made: ConstructorParameters<typeof MemberNode>) {
    super(...made)
    this.attachServices({
      formerNodeIds: () => [],
      identityRules: () => ({}),
      catchUp: (proceed) => proceed(),
      fault: () => undefined,
      leaveDelayMs: () => 0,
      stop: () => {
        this.workStopped += 1
      },
    })
  }
}

/** Returns a node that has started to join but is not listening yet. It closes when the test finishes. */
export function starting(given: Partial<MemberOptions> = {}, parts: Partial<NodeParts> = {}) {
  const clock = new VirtualClock(1000)
  // The network has a separate clock, so all timers on `clock` belong to the node.
  const network = new MemoryNetwork({ clock: new VirtualClock() })
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const { options } = resolveOptions({ name: 'orders', listen: OWN, logger, ...given }, () => true)
  const lives: Life[] = []
  const places: NextPlace[] = []
  const life = () => lives.at(-1)!
  const next = () => {
    const self = aMember(lives.length + 1, { nodeId: 'n1', address: OWN, status: 'joining' })
    const identity = { cluster: 'orders', nodeId: 'n1', uid: self.uid }
    const { heartbeat, dial, listen } = options
    lives.push(new Life(self, network.createTransport({ identity, listen, heartbeat, dial })))
    return { uid: self.uid, transport: life().transport }
  }
  const { uid, transport } = next()
  const node = new ScriptedNode(
    options,
    { nodeId: 'n1', uid },
    {
      clock,
      transport,
      codec: { encode: encodeMessage, decode: decodeMessage },
      defer: queueMicrotask,
      random: () => 0,
      again: (place) => {
        places.push(place)
        return next()
      },
      makeMachine: (_, seeds, facts) => {
        life().made = { seeds, facts }
        return life().machine
      },
      ...parts,
    },
  )
  const events: ShellEvent[] = []
  for (const type of EVENT_TYPES) node.on(type, (event) => events.push(event as ShellEvent))
  const eventsOf = (type: ShellEventType) => events.filter((event) => event.type === type)
  /** Advances virtual time and runs the resulting callbacks. */
  const run = async (ms = 0) => {
    for (const step of [0, ms, 0, 0]) {
      clock.runFor(step)
      await turn()
    }
  }
  const joined = node.join().catch((error: unknown) => error)
  onTestFinished(async () => {
    void node.close()
    await run(10_000)
  })
  return { node, clock, logger, life, places, eventsOf, run, joined }
}

export async function joining(...setting: Parameters<typeof starting>) {
  const rig = starting(...setting)
  await rig.run()
  return rig
}

export async function member(...setting: Parameters<typeof starting>) {
  const rig = await joining(...setting)
  rig.life().become('up')
  await rig.run()
  return rig
}
