/**
 * Clusters of thousands in virtual time: as many nodes as no machine has sockets for, all of them started at once. What a live node
 * does is done here too, but for the encoding of messages: nodes share the entries that they know, and no rule looks on.
 */
import type { Uid } from '../../core/model/address.js'
import type { ClusterEvent } from '../../core/model/model.js'
import { type SimNode, Simulation } from './simulation.js'
import { noWork, type WorkCounts, workPerNode } from './work-counts.js'

/** Of a network within one region. */
const LATENCY = { minMs: 0.5, maxMs: 2 }

/** By the events that a node has told its users. */
interface Told {
  up: number
  /** Unreachable members that are dead, and others. */
  missed: number
  accused: number
}

export class LargeCluster {
  /** Nodes whose view is right now: everybody up, and unreachable who has been killed. */
  agreeing = 0
  /** How often a node was told that a living one is unreachable. */
  falseUnreachable = 0
  private readonly simulation: Simulation
  private readonly told = new Map<SimNode, Told>()
  private readonly killed = new Set<Uid>()
  private sinceMs = 0

  constructor(seed: number) {
    this.simulation = new Simulation({
      seed,
      latency: LATENCY,
      watched: false,
      encoded: false,
      listener: (node, event) => this.note(node, event),
    })
  }

  /** Nodes that have not been killed. */
  get living(): number {
    return this.told.size
  }

  /** Virtual time since the last `start` or `kill`. */
  get passedMs(): number {
    return this.simulation.nowMs - this.sinceMs
  }

  /** Mean work per running node since the last `kill`, or since the start. */
  get perNode(): WorkCounts {
    return workPerNode(this.simulation.work, this.living)
  }

  start(count: number): void {
    this.sinceMs = this.simulation.nowMs
    for (let i = 0; i < count; i++) {
      const told: Told = { up: 0, missed: 0, accused: 0 }
      this.told.set(this.simulation.start(), told)
    }
  }

  /** Whoever is up everywhere has yet to be linked to all who watch it. */
  rest(ms: number): void {
    this.simulation.runFor(ms)
  }

  /** At once, and spread over all but the seeds. */
  kill(count: number): void {
    this.sinceMs = this.simulation.nowMs
    for (const { machine } of this.simulation.nodes) Object.assign(machine.work, noWork())
    const candidates = [...this.told.keys()].slice(this.simulation.seeds.length)
    for (let i = 0; i < count; i++) {
      const node = candidates[Math.floor((i * candidates.length) / count)] as SimNode
      this.simulation.crash(node)
      this.told.delete(node)
      this.killed.add(node.uid)
    }
    this.agreeing = [...this.told.values()].filter((told) => this.isRight(told)).length
  }

  /** Lets time pass until all agree, at most `maxMs`; `onEvent` is called after each thing that happens. Whether they do. */
  settle(maxMs: number, onEvent: () => void): boolean {
    return this.simulation.clock.runUntil(() => {
      onEvent()
      return this.agreeing === this.living
    }, maxMs)
  }

  private note(node: SimNode, event: ClusterEvent): void {
    const told = this.told.get(node)
    // Killed in this very step.
    if (told === undefined) return
    const wasRight = this.isRight(told)
    if (event.type === 'memberUp') told.up++
    else if (event.type === 'memberRemoved') told.up--
    else if (event.type === 'unreachable' || event.type === 'reachable') {
      const change = event.type === 'unreachable' ? 1 : -1
      for (const { uid } of event.members) {
        if (this.killed.has(uid)) told.missed += change
        else told.accused += change
        if (change > 0 && !this.killed.has(uid)) this.falseUnreachable++
      }
    }
    this.agreeing += Number(this.isRight(told)) - Number(wasRight)
  }

  private isRight({ up, missed, accused }: Told): boolean {
    return up === this.living + this.killed.size && missed === this.killed.size && accused === 0
  }
}
