/**
 * Injects the faults of a plan, and tracks which directed links are faulty. `plan/plan.ts` defines the fault
 * kinds. The injector also records why a fault did less than the plan says, for `skipped`.
 */

import type { ClusterEvent } from '../../membership/model/model.js'
import { processFaultWarning } from './fault-warnings.js'
import { type Ending, SimulatedFleet } from './fleet.js'
import { type LinkFault, LinkFaults } from './link-faults.js'
import type { Fault, Plan } from './plan/plan.js'
import type { SimNode, Simulation } from './simulation.js'
import { isAwake } from './truth.js'

const LOSS = 0.3
const SLOW_MS = 400
const FLAP = { downMs: 3000, upMs: 4000 }

const LINK_FAULTS: Readonly<Partial<Record<Fault['kind'], LinkFault>>> = {
  cut: 'closed',
  deaf: 'closed',
  loss: 'doubtful',
  lossIn: 'doubtful',
  slow: 'slow',
  flap: 'doubtful',
  clog: 'doubtful',
}

/** These faults affect only traffic from `others` to `nodes`. */
export const ONE_WAY: ReadonlySet<Fault['kind']> = new Set(['deaf', 'lossIn'])

/** Whether `nodes` and `others` of the fault are two sides of the network. */
export const hasSides = ({ kind }: Fault): boolean => kind in LINK_FAULTS || kind === 'reset'

export type DiskFault = 'diskFull' | 'diskHang'

const isDiskFault = (kind: Fault['kind']): kind is DiskFault => kind === 'diskFull' || kind === 'diskHang'

/** The setting that each access fault needs. */
const ACCESS_FAULTS: Partial<Record<Fault['kind'], 'arbiter' | 'sharedStore'>> = {
  arbiterRefuses: 'arbiter',
  arbiterSilent: 'arbiter',
  storeRefuses: 'sharedStore',
  storeSilent: 'sharedStore',
}

const KILLS: ReadonlySet<Fault['kind']> = new Set(['crash', 'move', 'diskLoss', 'replace', 'crashBeforeSync'])

const DEPLOYS: ReadonlySet<Fault['kind']> = new Set(['deploy', 'deployElsewhere'])

export class Injector {
  readonly fleet: SimulatedFleet
  private readonly links = new LinkFaults()
  private readonly awaitingEvent = new Set<Fault>()
  /** Faults in progress, with the affected nodes. */
  private readonly active = new Map<Fault, readonly SimNode[]>()
  /** When each fault began and ended. The end is Infinity while it lasts. */
  readonly begun = new Map<Fault, { readonly fromMs: number; toMs: number }>()
  readonly skipReasons = new Map<Fault, string>()
  private readonly deploys: Deploy[] = []
  private isOver = false

  constructor(
    private readonly sim: Simulation,
    private readonly plan: Plan,
    /** Called after a node or a link has changed. */
    private readonly changed: () => void,
  ) {
    this.fleet = new SimulatedFleet(sim, plan, () => {
      this.reapplyLinkFaults()
      this.changed()
    })
  }

  start(): void {
    for (let number = 1; number <= this.plan.nodes; number++) this.fleet.start(number)
    for (const fault of this.plan.faults) {
      if (fault.on === undefined) this.sim.clock.schedule(fault.atMs, () => this.trigger(fault))
      else this.sim.clock.schedule(fault.atMs, () => this.awaitingEvent.add(fault))
    }
  }

  /** Triggers the faults that wait for this event, after the publishing node has sent its messages. */
  heard(event: ClusterEvent): void {
    for (const fault of this.awaitingEvent) {
      if (fault.on !== event.type) continue
      this.awaitingEvent.delete(fault)
      this.sim.clock.schedule(0, () => this.trigger(fault))
    }
  }

  /** Called when the current step terminates the node's membership. */
  ending(node: SimNode, ending: Ending): void {
    this.sim.clock.schedule(0, this.changed)
    this.fleet.ending(node, ending)
  }

  /** Faults that did not happen as written, each with the reason. Complete after `healAll`. */
  get skipped(): readonly string[] {
    return this.plan.faults.flatMap((fault, i) => {
      const reason = this.skipReasons.get(fault)
      return reason === undefined ? [] : `faults[${i}] (${fault.kind}) ${reason}`
    })
  }

  /**
   * Ends the faults in progress: heals the network, and resumes or restarts the affected processes. A node
   * killed with `forMs` 0 stays dead, and clocks are not reset.
   */
  healAll(): void {
    this.isOver = true
    for (const fault of this.plan.faults) {
      const isInTime = this.begun.has(fault) && fault.atMs < this.plan.faultsMs
      const reason = isInTime ? this.missingNodes(fault) : this.whyNotBegun(fault)
      if (reason !== undefined) this.skipReasons.set(fault, reason)
    }
    this.awaitingEvent.clear()
    for (const deploy of this.deploys) deploy.cancel()
    for (const fault of [...this.active.keys()]) this.end(fault)
  }

  /** The fault on the directed link between two nodes, if any. */
  faultOf(from: SimNode, to: SimNode): LinkFault | undefined {
    return this.links.of(from, to)
  }

  /** The fault of the disk of the node's host, if any. */
  diskFaultOf({ nodeId }: SimNode): DiskFault | undefined {
    for (const [{ kind }, affected] of this.active)
      if (isDiskFault(kind) && affected.some((node) => node.nodeId === nodeId)) return kind
    return undefined
  }

  /** The faults between the node's host and the arbiter or the shared store. */
  accessFaultsOf({ nodeId }: SimNode): readonly Fault['kind'][] {
    return [...this.active].flatMap(([{ kind }, affected]) =>
      kind in ACCESS_FAULTS && affected.some((node) => node.nodeId === nodeId) ? kind : [],
    )
  }

  private whyNotBegun(fault: Fault): string | undefined {
    const { faultsMs } = this.plan
    if (fault.atMs >= faultsMs) return `comes too late: atMs ${fault.atMs} is not before faultsMs ${faultsMs}`
    if (this.awaitingEvent.has(fault))
      return `never happened: no node published ${fault.on} after ${fault.atMs} ms`
    return this.missingNodes(fault) ?? 'never happened: the node wrote nothing to its disk'
  }

  private missingNodes({ nodes, others }: Fault): string | undefined {
    const missing = [...nodes, ...others].filter((number) => this.fleet.newest([number]).length === 0)
    return missing.length === 0 ? undefined : `names nodes that never start: ${missing.join(', ')}`
  }

  private warningAtStart(fault: Fault): string | undefined {
    if (fault.nodes.length === 0) return 'had no effect: its list of nodes is empty'
    if (isDiskFault(fault.kind) && (this.plan.settings.shards === 0 || this.plan.settings.dataDir === 'none'))
      return 'had no effect: it needs the settings shards and dataDir'
    const setting = ACCESS_FAULTS[fault.kind]
    if (setting !== undefined && (this.plan.settings.shards === 0 || !this.plan.settings[setting]))
      return `had no effect: it needs the settings shards and ${setting}`
    const emptySide = 'had no effect: one of its sides had no node'
    // A link fault also applies to nodes that start later. So it begins with this warning, which
    // `reapplyLinkFaults` withdraws once both sides have a node.
    if (fault.kind in LINK_FAULTS) return emptySide
    if (fault.kind === 'reset')
      return this.sides(fault).some((side) => side.length === 0) ? emptySide : undefined
    return processFaultWarning(fault, (number) => this.fleet.newest([number])[0])
  }

  /** The fault's time or event has come. `crashBeforeSync` also waits for a disk write. */
  private trigger(fault: Fault): void {
    if (fault.kind !== 'crashBeforeSync') return this.begin(fault)
    for (const node of this.fleet.newest(fault.nodes))
      node.beforeSync = () => void this.sim.clock.schedule(0, () => this.begin(fault))
  }

  private begin(fault: Fault): void {
    if (this.isOver || this.begun.has(fault)) return
    const span = { fromMs: this.sim.nowMs, toMs: this.sim.nowMs }
    this.begun.set(fault, span)
    const nodes = this.fleet.newest(fault.nodes)
    const reason = this.warningAtStart(fault)
    if (reason !== undefined) this.skipReasons.set(fault, reason)
    const affected = nodes.filter((node) => this.apply(fault, node))
    const isLinkFault = fault.kind in LINK_FAULTS
    if (fault.kind === 'join') for (const number of fault.nodes) this.fleet.start(number)
    if (fault.kind === 'reset') this.reset(fault)
    if (DEPLOYS.has(fault.kind)) this.deploy(fault)
    if (isLinkFault || affected.length > 0) this.active.set(fault, affected)
    if (this.active.has(fault)) span.toMs = Number.POSITIVE_INFINITY
    if (isLinkFault) this.reapplyLinkFaults()
    this.changed()
    if (fault.forMs > 0) this.sim.clock.schedule(fault.forMs, () => this.end(fault))
  }

  /** Applies a fault to one node. Returns true if it must be undone when the fault ends. */
  private apply(fault: Fault, node: SimNode): boolean {
    const { sim } = this
    const { kind, forMs } = fault
    const isRunning = isAwake(node)
    if (KILLS.has(kind)) {
      node.hasLostDisk ||= kind === 'diskLoss' || kind === 'replace'
      this.kill(node)
      return forMs > 0
    }
    switch (kind) {
      case 'diskFull':
      case 'diskHang':
        return true
      case 'pause':
        if (isRunning) sim.pause(node)
        return isRunning
      case 'block':
        if (isRunning) sim.blockLoop(node)
        return isRunning
      case 'clockJump':
        if (isRunning) sim.jumpClock(node, forMs)
        return false
      case 'dateAhead':
      case 'dateBack':
        this.fleet.setDate(node, kind === 'dateAhead' ? forMs : -forMs)
        return false
      case 'copy':
        this.fleet.startCopy(node.nodeId)
        return false
      case 'leave':
      case 'restart':
        if (isRunning) sim.command(node, { type: 'leave', uid: node.uid })
        return kind === 'restart' && forMs > 0
      case 'down':
        this.commandDown(fault, node)
        return false
      default:
        return kind in ACCESS_FAULTS
    }
  }

  private deploy(fault: Fault): void {
    const kill = (node: SimNode) => {
      this.kill(node)
      this.changed()
    }
    this.deploys.push(new Deploy(this.sim, this.fleet, fault, kill))
  }

  private kill(node: SimNode): void {
    node.atExit?.()
    if (node.ended === undefined) this.sim.crash(node)
    // The membership has ended, but the process still has its sockets.
    else this.sim.network.crash(node.address)
    this.fleet.killed(node)
  }

  /** Issues `down` on the first of `others`, or else on any member that knows the node. */
  private commandDown(fault: Fault, { uid }: SimNode): void {
    const { others, atMs } = fault
    const knows = (one: SimNode) => one.uid !== uid && one.state.members.some((m) => m.uid === uid)
    const asked = others.length > 0 ? this.fleet.newest(others).slice(0, 1) : this.sim.running.filter(knows)
    const able = asked.filter(({ ended, frozen }) => ended === undefined && !frozen)
    const issuer = able[Math.floor(atMs) % able.length]
    if (issuer !== undefined) this.sim.command(issuer, { type: 'down', uid })
    else this.skipReasons.set(fault, 'found no running member to issue it')
  }

  private end(fault: Fault): void {
    const affected = this.active.get(fault)
    if (affected === undefined) return
    this.active.delete(fault)
    this.begun.get(fault)!.toMs = this.sim.nowMs
    for (const node of affected) this.undo(fault, node)
    if (fault.kind in LINK_FAULTS) this.reapplyLinkFaults()
    this.changed()
  }

  private undo({ kind, nodes }: Fault, node: SimNode): void {
    if (KILLS.has(kind)) {
      this.fleet.startAgain(node, kind === 'move' || kind === 'replace', node.hasLostDisk)
    } else if (kind === 'restart') {
      if (!this.fleet.newest(nodes).includes(node)) return
      this.kill(node)
      this.fleet.startAgain(node, false, node.hasLostDisk)
    } else if (node.ended === undefined && node.frozen) {
      if (kind === 'pause') this.sim.resume(node)
      else if (kind === 'block') this.sim.unblockLoop(node)
    }
  }

  /** Reapplies all link faults. They are set per address, and nodes start and move during a fault. */
  private reapplyLinkFaults(): void {
    const { sim } = this
    sim.network.healAll()
    this.links.clear()
    for (const fault of this.active.keys()) {
      const what = LINK_FAULTS[fault.kind]
      if (what === undefined) continue
      const [nodes, others] = this.sides(fault)
      if (nodes.length > 0 && others.length > 0) this.skipReasons.delete(fault)
      for (const a of nodes) {
        for (const b of others) {
          this.applyToLink(fault, a, b, sim.nowMs - this.begun.get(fault)!.fromMs)
          this.links.add(b, a, what)
          if (!ONE_WAY.has(fault.kind)) this.links.add(a, b, what)
        }
      }
    }
  }

  private applyToLink({ kind, forMs }: Fault, a: SimNode, b: SimNode, elapsedMs: number): void {
    const { sim } = this
    if (kind === 'cut') sim.cut(a, b)
    else if (kind === 'deaf') sim.cut(b, a, { oneWay: true })
    else if (kind === 'loss') sim.loss(a, b, LOSS)
    else if (kind === 'lossIn') sim.loss(b, a, LOSS, { oneWay: true })
    else if (kind === 'slow') sim.reorder(a, b, 1, SLOW_MS)
    else if (kind === 'flap') sim.flap(a, b, { ...FLAP, elapsedMs })
    else if (kind === 'clog') sim.clog(a, b, forMs || this.plan.faultsMs)
  }

  private reset(fault: Fault): void {
    const [nodes, others] = this.sides(fault)
    for (const a of nodes) for (const b of others) this.sim.reset(a, b)
  }

  /** Includes dead incarnations, because their messages may still be in flight. */
  private sides({ nodes, others }: Fault): readonly [readonly SimNode[], readonly SimNode[]] {
    const here = new Set(this.fleet.livesOf(nodes))
    const there = others.length > 0 ? this.fleet.livesOf(others) : this.sim.nodes
    return [[...here], there.filter((node) => !here.has(node))]
  }
}

const POLL_MS = 200
/** A process that is still leaving after this time is killed. */
const GRACE_MS = 30_000
/** The deploy goes on after this time, even if the new process is not up. */
const READY_MS = 10_000

/** A rolling deploy: restarts the nodes of a fault one after another, as an orchestrator would. */
class Deploy {
  private readonly remaining: number[]

  constructor(
    private readonly sim: Simulation,
    private readonly fleet: SimulatedFleet,
    private readonly fault: Fault,
    private readonly kill: (node: SimNode) => void,
  ) {
    this.remaining = [...fault.nodes]
    this.restartNext()
  }

  /** Restarts no further node. One that is leaving still gets its successor. */
  cancel(): void {
    this.remaining.length = 0
  }

  private restartNext(): void {
    const number = this.remaining.shift()
    if (number === undefined) return
    const [node] = this.fleet.newest([number])
    if (node === undefined) return this.restartNext()
    if (node.ended === undefined) this.sim.command(node, { type: 'leave', uid: node.uid })
    this.pollUntil(
      () => node.ended !== undefined,
      GRACE_MS,
      () => this.replace(node, number),
    )
  }

  private replace(node: SimNode, number: number): void {
    const { sim, fleet, fault } = this
    if (node.ended === undefined) this.kill(node)
    fleet.returning.add(node)
    sim.clock.schedule(fault.forMs, () => {
      // A process whose membership has ended still has its sockets, so it is killed before its successor
      // starts.
      if (fleet.newest([number]).includes(node)) this.kill(node)
      fleet.returning.delete(node)
      fleet.startAgain(node, fault.kind === 'deployElsewhere' && !sim.isSeed(node), node.hasLostDisk)
      const isUp = () => fleet.newest([number]).every(({ state }) => state.self.status === 'up')
      this.pollUntil(isUp, READY_MS, () => this.restartNext())
    })
  }

  /** Calls `then` as soon as `holds` is true, or after `withinMs` regardless. */
  private pollUntil(holds: () => boolean, withinMs: number, then: () => void): void {
    if (holds() || withinMs <= 0) then()
    else this.sim.clock.schedule(POLL_MS, () => this.pollUntil(holds, withinMs - POLL_MS, then))
  }
}
