/** A rolling deploy: restarts the nodes of a fault one after another, as an orchestrator would. */
import { sameAddress } from '../../base/address.js'
import type { SimulatedFleet } from './fleet.js'
import type { Fault } from './plan/plan.js'
import type { SimNode, Simulation } from './simulation.js'

const POLL_MS = 200
/** A process that is still leaving after this time is killed. */
const GRACE_MS = 30_000
/** The deploy goes on after this time, even if the new process is not up. */
const READY_MS = 10_000

export class Deploy {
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
      const isSeed = sim.seeds.some((seed) => sameAddress(seed, node.address))
      // A process whose membership has ended still has its sockets, so it is killed before its successor
      // starts.
      if (fleet.newest([number]).includes(node)) this.kill(node)
      fleet.returning.delete(node)
      fleet.startAgain(node, fault.kind === 'deployElsewhere' && !isSeed, node.hasLostDisk)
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
