/**
 * Simulates a cluster of thousands of nodes. To save time and memory, messages are not encoded, nodes share
 * their entries, and no rule is checked.
 */
import type { Uid } from '../../base/address.js'
import type { ClusterEvent } from '../../membership/model/model.js'
import type { WorkCounters } from '../../membership/work-counts.js'
import { type WorkPerNode, workBetween, workPerNode } from '../report/work-per-node.js'
import { type SimNode, Simulation } from './simulation.js'

/** Typical for one cloud region. */
const LATENCY = { minMs: 0.5, maxMs: 2 }

/** A node's view, counted from the events that it has published. */
interface ViewCounts {
  up: number
  /** Unreachable members that really are dead; `falsePositives` counts the others. */
  detected: number
  falsePositives: number
}

export class LargeCluster {
  /** Nodes with a correct view: all members are up, and exactly the killed ones are unreachable. */
  agreeing = 0
  /** How often a running node was reported as unreachable. */
  falseUnreachable = 0
  private readonly simulation: Simulation
  private readonly views = new Map<SimNode, ViewCounts>()
  private readonly killed = new Set<Uid>()
  private sinceMs = 0
  private workBefore: WorkCounters = {}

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
  get runningCount(): number {
    return this.views.size
  }

  /** Virtual time since the last `start` or `kill`. */
  get passedMs(): number {
    return this.simulation.nowMs - this.sinceMs
  }

  /** Mean work per running node since the last `start` or `kill`. */
  get perNode(): WorkPerNode {
    return workPerNode(workBetween(this.workBefore, this.simulation.work), this.runningCount)
  }

  start(count: number): void {
    this.workBefore = this.simulation.work
    this.sinceMs = this.simulation.nowMs
    for (let i = 0; i < count; i++) {
      const view: ViewCounts = { up: 0, detected: 0, falsePositives: 0 }
      this.views.set(this.simulation.start(), view)
    }
  }

  /** Lets time pass, so that observers can connect to the members that have just come up. */
  rest(ms: number): void {
    this.simulation.runFor(ms)
  }

  /** Kills nodes simultaneously, spread evenly over all but the seeds. */
  kill(count: number): void {
    this.sinceMs = this.simulation.nowMs
    this.workBefore = this.simulation.work
    const candidates = [...this.views.keys()].slice(this.simulation.seeds.length)
    for (let i = 0; i < count; i++) {
      const node = candidates[Math.floor((i * candidates.length) / count)] as SimNode
      this.simulation.crash(node)
      this.views.delete(node)
      this.killed.add(node.uid)
    }
    this.agreeing = [...this.views.values()].filter((view) => this.isCorrect(view)).length
  }

  /** Runs until all nodes agree, and returns false after `maxMs`. Calls `onEvent` after each event. */
  settle(maxMs: number, onEvent: () => void): boolean {
    return this.simulation.clock.runUntil(() => {
      onEvent()
      return this.agreeing === this.runningCount
    }, maxMs)
  }

  private note(node: SimNode, event: ClusterEvent): void {
    const view = this.views.get(node)
    // The node was killed in this step.
    if (view === undefined) return
    const wasCorrect = this.isCorrect(view)
    if (event.type === 'memberUp') view.up++
    else if (event.type === 'memberRemoved') view.up--
    else if (event.type === 'unreachable' || event.type === 'reachable') {
      const change = event.type === 'unreachable' ? 1 : -1
      for (const { uid } of event.members) {
        if (this.killed.has(uid)) view.detected += change
        else view.falsePositives += change
        if (change > 0 && !this.killed.has(uid)) this.falseUnreachable++
      }
    }
    this.agreeing += Number(this.isCorrect(view)) - Number(wasCorrect)
  }

  private isCorrect({ up, detected, falsePositives }: ViewCounts): boolean {
    return (
      up === this.runningCount + this.killed.size && detected === this.killed.size && falsePositives === 0
    )
  }
}
