/**
 * Simulates CPU starvation: many nodes take turns on a few event loops, and each receives its pending inputs
 * as one batch. Heartbeats continue, as on the control thread of a live process.
 */

import type { SimNode } from '../../src/lab/sim/sim-node.js'
import type { Simulation } from '../../src/lab/sim/simulation.js'
import type { Machine } from '../../src/membership/machine.js'
import type { Input } from '../../src/membership/model/machine-io.js'

/** The cost of any other input, relative to a message. */
const SMALL_SHARE = 0.1

/** The cost of a turn without work. */
const IDLE_TURN_MS = 0.05

export class SharedLoops {
  /** How long the last whole turn of each loop took. */
  readonly turnsMs: number[]

  /** `messageMs` is the CPU time for each message and for each step. */
  constructor(
    private readonly sim: Simulation,
    nodes: readonly SimNode[],
    loops: number,
    private readonly messageMs: number,
  ) {
    this.turnsMs = new Array<number>(loops).fill(0)
    const size = Math.ceil(nodes.length / loops)
    for (let loop = 0; loop < loops; loop++)
      this.run(
        loop,
        nodes.slice(loop * size, (loop + 1) * size).map((node) => new Worker(node)),
      )
  }

  private run(loop: number, workers: readonly Worker[]): void {
    for (const { node } of workers) this.sim.blockLoop(node)
    let at = 0
    let beganMs = this.sim.nowMs
    const turn = (): void => {
      const { sim, messageMs } = this
      const work = (workers[at] as Worker).turn(sim)
      at = (at + 1) % workers.length
      if (at === 0) {
        this.turnsMs[loop] = sim.nowMs - beganMs
        beganMs = sim.nowMs
      }
      sim.clock.schedule(Math.max(work * messageMs, IDLE_TURN_MS), turn)
    }
    this.sim.clock.schedule(0, turn)
  }
}

/** Runs one node's turn and measures its work. */
class Worker {
  private work = 0

  constructor(readonly node: SimNode) {
    const machine: Pick<Machine, 'handle'> = node.machine
    const handle = machine.handle.bind(machine)
    machine.handle = (batch, nowMs) => {
      this.work += 1 + batch.reduce((sum, input) => sum + costOf(input), 0)
      return handle(batch, nowMs)
    }
  }

  turn(sim: Simulation): number {
    this.work = 0
    if (this.node.ended === undefined) sim.unblockLoop(this.node)
    if (this.node.ended === undefined) sim.blockLoop(this.node)
    return this.work
  }
}

function costOf({ type }: Input): number {
  return type === 'message' ? 1 : SMALL_SHARE
}
