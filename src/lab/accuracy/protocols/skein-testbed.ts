/**
 * Runs skein's production state machine, driver and control plane in the simulator, behind the `Testbed`
 * interface. Freezing a node also freezes its native thread.
 */

import type { Uid } from '../../../base/address.js'
import type { VirtualClock } from '../../../base/time/virtual-clock.js'
import { uidIndexOf } from '../../../membership/collections/uid-index.js'
import { keepMajority } from '../../../membership/downing/strategies/keep-majority.js'
import { manual } from '../../../membership/downing/strategies/manual.js'
import type { ClusterEvent } from '../../../membership/model/model.js'
import { MACHINE_DEFAULTS } from '../../../membership/model/settings.js'
import { RingTopology } from '../../../membership/overlay/rings.js'
import type { LatencyRange } from '../../../transport/memory/link-faults.js'
import type { Fabric, MemoryStream, Retransmitter } from '../../../transport/memory/memory-stream.js'
import type { HeartbeatOptions } from '../../../transport/transport.js'
import type { Step } from '../../sim/rules/rule.js'
import { type SimEnd, type SimNode, Simulation } from '../../sim/simulation.js'
import { Meter } from './meter.js'
import { TcpEnd, type TcpNetwork } from './tcp.js'
import { ALL, type Testbed, type TestbedOptions, type Traffic, ZONE_DELAY } from './testbed.js'

/** How long the unreachable set must be stable before the majority removes it. */
const STABLE_AFTER_MS = 5000

export class SkeinTestbed implements Testbed {
  readonly size: number
  readonly clock: VirtualClock
  readonly meter: Meter
  private readonly sim: Simulation
  /** The latest incarnation of each node. */
  private readonly nodes: SimNode[]
  private readonly numbers = new Map<Uid, number>()
  private readonly removes: boolean
  private readonly tcp: TcpNetwork | undefined

  constructor(
    { size, seed, removes, runtime }: TestbedOptions,
    heartbeat: HeartbeatOptions,
    private readonly observersMax: number = MACHINE_DEFAULTS.observersMax,
  ) {
    this.size = size
    this.removes = removes
    this.sim = new Simulation({
      seed,
      latency: ZONE_DELAY,
      downing: removes ? keepMajority({ stableAfterMs: STABLE_AFTER_MS }) : manual(),
      heartbeat,
      settings: {
        observersMax,
        assertInvariants: false,
        dampsFlapping: heartbeat.without?.includes('flapDamping') !== true,
      },
    })
    const { sim } = this
    this.clock = sim.clock
    this.meter = new Meter(size, () => sim.nowMs)
    // Skip the simulator's invariant checks for speed. Its own tests run them.
    sim.rules.length = 0
    sim.rules.push({ name: 'meter', step: (step) => this.note(step) })
    if (runtime?.usesTcp === true) {
      this.tcp = { clock: sim.clock, packets: 0 }
      sim.network.retransmitter = retransmitterOn(this.tcp, sim.network)
    }
    this.nodes = sim.startFormed(size)
    for (const [number, { uid }] of this.nodes.entries()) this.numbers.set(uid, number)
  }

  traffic(): Traffic {
    let [messages, bytes] = [0, 0]
    for (const { transport } of this.sim.nodes) {
      const { framesOut, bytesOut } = transport.counters()
      messages += framesOut ?? 0
      bytes += bytesOut ?? 0
    }
    return { messages, packets: this.tcp?.packets, bytes }
  }

  subjectsOf(observer: number): readonly number[] {
    const members = this.nodeOf(observer).state.members.map(({ uid }) => uid)
    const topology = new RingTopology(uidIndexOf(members.sort()), this.observersMax)
    const place = topology.slotOf(this.nodeOf(observer).uid)
    if (place === undefined) return []
    return Array.from(topology.subjectsOf(place), (at) => this.numbers.get(topology.uids[at]!)!)
  }

  freeze(node: number, forMs: number): void {
    this.sim.pause(this.nodeOf(node))
    this.clock.schedule(forMs, () => this.sim.resume(this.nodeOf(node)))
  }

  pauseMachine(node: number, forMs: number): void {
    this.cut(ALL, node)
    this.clock.schedule(forMs, () => this.heal(ALL, node))
    this.freeze(node, forMs)
  }

  blockLoop(node: number, forMs: number): void {
    this.sim.blockLoop(this.nodeOf(node))
    this.clock.schedule(forMs, () => this.sim.unblockLoop(this.nodeOf(node)))
  }

  block(node: number, forMs: number): void {
    this.sim.clog(this.nodeOf(node), 'any', forMs)
  }

  crash(node: number, how: 'killed' | 'silent'): void {
    if (how === 'silent') this.sim.cut(this.nodeOf(node), 'any')
    this.sim.crash(this.nodeOf(node))
    this.meter.markFailed(node)
  }

  restart(node: number): void {
    const { nodeId, address } = this.nodeOf(node)
    this.meter.replace(node)
    const successor = this.sim.start({ nodeId, port: address.port })
    this.nodes[node] = successor
    this.numbers.set(successor.uid, node)
  }

  jumpClock(node: number, ms: number): void {
    this.sim.jumpClock(this.nodeOf(node), ms)
  }

  stopReading(node: number): void {
    this.sim.clog('any', this.nodeOf(node), Number.MAX_SAFE_INTEGER, { oneWay: true })
  }

  delay(range: LatencyRange): void {
    this.sim.latency('any', 'any', range)
  }

  cut(from: number, to: number): void {
    this.sim.cut(this.endOf(from), this.endOf(to), { oneWay: true })
  }

  lose(from: number, to: number, probability: number): void {
    this.sim.loss(this.endOf(from), this.endOf(to), probability, { oneWay: true })
  }

  heal(from: number, to: number): void {
    this.sim.heal(this.endOf(from), this.endOf(to))
  }

  private note({ node, inputs, events }: Step): void {
    const observer = this.numbers.get(node.uid)
    if (observer === undefined) return
    for (const input of inputs) {
      if (input.type !== 'suspicion') continue
      const subject = this.numbers.get(input.uid)
      if (subject !== undefined) this.meter.suspects(observer, subject, input.suspected)
    }
    for (const event of events) this.noteEvent(observer, event)
  }

  private noteEvent(observer: number, event: ClusterEvent): void {
    const record = ({ uid }: { readonly uid: Uid }, on: boolean): void => {
      const subject = this.numbers.get(uid)
      if (subject !== undefined && this.nodes[subject]!.uid === uid) this.meter.misses(observer, subject, on)
    }
    if (event.type === 'memberRemoved') record(event.member, true)
    else if (!this.removes && (event.type === 'unreachable' || event.type === 'reachable'))
      for (const member of event.members) record(member, event.type === 'unreachable')
  }

  private nodeOf(number: number): SimNode {
    return this.nodes[number]!
  }

  private endOf(number: number): SimEnd {
    return number === ALL ? 'any' : this.nodeOf(number)
  }
}

function retransmitterOn(tcp: TcpNetwork, fabric: Fabric): Retransmitter {
  const ends = new Map<MemoryStream, TcpEnd>()
  const lossOf = (from: MemoryStream, to: MemoryStream) => () =>
    fabric.isHeld(from.host, to.host) || fabric.isLost(from.host, to.host)
  return ({ from, to }, enqueue) => {
    if (!ends.has(from)) {
      const [near, far] = TcpEnd.pair(tcp, lossOf(from, to), lossOf(to, from))
      ends.set(from, near).set(to, far)
    }
    ends.get(from)!.send(enqueue)
  }
}
