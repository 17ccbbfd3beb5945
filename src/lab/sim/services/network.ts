/** Carries what services say to each other: late, out of order, lost, doubled, or held behind a cut. */
import type { Random } from '../../../time/random.js'
import type { WayFault } from '../link-faults.js'
import type { PlanSettings } from '../plan/plan.js'
import type { SimNode, Simulation } from '../simulation.js'

/** These protocols say that they bear it on any way. */
const REPEATING: ReadonlySet<string> = new Set(['skein:work', 'skein:directory'])
const LOSS = 0.02
const DOUBLED = 0.02
/** A bad way loses or holds up anything. */
const BAD = { loss: 0.3, lateMs: 400 }
/** Half of what is sent into a cut waits for its end, as on a connection that outlives it. */
const HELD = 0.5

export type FaultOf = (from: SimNode, to: SimNode) => WayFault | undefined

export class SimulatedPost {
  private readonly held: (() => void)[] = []

  constructor(
    private readonly sim: Simulation,
    private readonly settings: PlanSettings,
    private readonly faultOf: FaultOf,
    private readonly random: Random,
  ) {}

  carry(from: SimNode, to: SimNode, topic: string, deliver: () => void, lost: () => void): void {
    const { random, sim } = this
    const isBad = this.faultOf(from, to) === 'doubtful'
    const isRough = REPEATING.has(topic)
    if (isBad ? random() < BAD.loss : isRough && random() < LOSS) return lost()
    const mayWait = random() < HELD
    const arrive = () => {
      if (this.faultOf(from, to) !== 'closed') deliver()
      else if (mayWait && to.ended === undefined) this.held.push(arrive)
      else lost()
    }
    const { latencyMinMs, latencyMaxMs } = this.settings
    const spreadMs = latencyMaxMs - latencyMinMs + (isBad ? BAD.lateMs : 0)
    for (let times = isRough && random() < DOUBLED ? 2 : 1; times > 0; times--)
      sim.clock.schedule(latencyMinMs + random() * spreadMs, arrive)
  }

  waysChanged(): void {
    for (const arrive of this.held.splice(0)) this.sim.clock.schedule(0, arrive)
  }
}
