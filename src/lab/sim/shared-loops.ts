/**
 * Nodes that share the event loops of a few processes, on processors that have too little time for them: a node has its turn when those before it
 * are done, and what has arrived meanwhile comes at once. Heartbeats go on, as on the control thread of a live process.
 */
import type { Machine } from '../../core/machine.js'
import type { Input } from '../../core/model/machine-io.js'
import type { SimNode } from './sim-node.js'
import type { Simulation } from './simulation.js'

/** An input that is no message costs so much of one that is. */
const SMALL_SHARE = 0.1

/** Turning takes time even where there is nothing to do. */
const IDLE_TURN_MS = 0.05

export class SharedLoops {
  /** How long the last whole turn of each loop took. */
  readonly turnsMs: number[]

  /** `messageMs`: of processor time for each message, and for each step. */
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

/** One node, and how much it does in a turn. */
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
