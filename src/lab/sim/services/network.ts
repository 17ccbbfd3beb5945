/** Carries the messages of services, with delay, reordering, loss and duplication. */
import type { Random } from '../../../time/random.js'
import type { LinkFault } from '../link-faults.js'
import type { PlanSettings } from '../plan/plan.js'
import type { SimNode, Simulation } from '../simulation.js'

/**
 * These protocols retransmit, so they also get loss and duplication on healthy links, unless the plan sets
 * `isolation`.
 */
const REPEATING: ReadonlySet<string> = new Set(['skein:work', 'skein:directory'])
const LOSS = 0.02
const DOUBLED = 0.02
/** Loss and extra delay on a faulty link. */
const BAD = { loss: 0.3, lateMs: 400 }
/** The share of messages that a partition delays instead of dropping, as TCP would. */
const HELD = 0.5

export type FaultOf = (from: SimNode, to: SimNode) => LinkFault | undefined

export class ServiceNetwork {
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
    const retransmits = REPEATING.has(topic) && !this.settings.isolation
    if (isBad ? random() < BAD.loss : retransmits && random() < LOSS) return lost()
    const mayWait = random() < HELD
    const arrive = () => {
      if (this.faultOf(from, to) !== 'closed') deliver()
      else if (mayWait && to.ended === undefined) this.held.push(arrive)
      else lost()
    }
    const { latencyMinMs, latencyMaxMs } = this.settings
    const spreadMs = latencyMaxMs - latencyMinMs + (isBad ? BAD.lateMs : 0)
    for (let times = retransmits && random() < DOUBLED ? 2 : 1; times > 0; times--)
      sim.clock.schedule(latencyMinMs + random() * spreadMs, arrive)
  }

  isOpen(a: SimNode, b: SimNode): boolean {
    return this.faultOf(a, b) !== 'closed' && this.faultOf(b, a) !== 'closed'
  }

  linksChanged(): void {
    for (const arrive of this.held.splice(0)) this.sim.clock.schedule(0, arrive)
  }
}
