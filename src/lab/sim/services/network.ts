/** Carries the messages of services, with delay, reordering, loss and duplication. */
import type { Random } from '../../../base/time/random.js'
import type { LinkFault } from '../link-faults.js'
import type { PlanSettings } from '../plan/plan.js'
import type { SimNode, Simulation } from '../simulation.js'

/**
 * These protocols retransmit, so they also get loss and duplication on healthy links, unless the plan sets
 * `isolation`.
 */
const RETRANSMITTING_TOPICS: ReadonlySet<string> = new Set(['skein:work', 'skein:directory'])
const LOSS = 0.02
const DUPLICATED_SHARE = 0.02
/** Loss and extra delay on a faulty link. */
const FAULTY_LINK = { loss: 0.3, lateMs: 400 }
/** The share of messages that a partition delays instead of dropping, as TCP would. */
const HELD_SHARE = 0.5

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
    const fault = this.faultOf(from, to)
    const isBad = fault === 'doubtful' || fault === 'slow'
    const loses = fault === 'slow' ? !this.settings.isolation : isBad
    const retransmits = RETRANSMITTING_TOPICS.has(topic) && !this.settings.isolation
    if (loses ? random() < FAULTY_LINK.loss : retransmits && random() < LOSS) return lost()
    const mayWait = random() < HELD_SHARE
    const arrive = () => {
      if (this.faultOf(from, to) !== 'closed') deliver()
      else if (mayWait && to.ended === undefined) this.held.push(arrive)
      else lost()
    }
    const { latencyMinMs, latencyMaxMs } = this.settings
    const spreadMs = latencyMaxMs - latencyMinMs + (isBad ? FAULTY_LINK.lateMs : 0)
    for (let times = retransmits && random() < DUPLICATED_SHARE ? 2 : 1; times > 0; times--)
      sim.clock.schedule(latencyMinMs + random() * spreadMs, arrive)
  }

  isOpen(a: SimNode, b: SimNode): boolean {
    return this.faultOf(a, b) !== 'closed' && this.faultOf(b, a) !== 'closed'
  }

  /** Retries the messages that a partition has held back. */
  linksChanged(): void {
    for (const arrive of this.held.splice(0)) this.sim.clock.schedule(0, arrive)
  }
}
