/** Whole nodes on a simulated network and one virtual clock: hours pass in seconds. */
import { setImmediate as turn } from 'node:timers/promises'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import { joinAsMember } from '../../../src/cluster/join-as-member.js'
import type { Membership } from '../../../src/cluster/membership.js'
import type { MemberOptions } from '../../../src/cluster/options/member-options.js'
import { MemoryNetwork } from '../../../src/transport/memory/memory-network.js'
import { sourcesOn } from '../../support/test-cluster.js'

/** The virtual time limit of an awaited operation. */
const STEP_MS = 250

export class DetectionWorld {
  readonly clock = new VirtualClock()
  readonly network = new MemoryNetwork({ clock: this.clock, seed: 3 })
  readonly nodes: Membership[] = []
  private readonly sources = sourcesOn(this.clock)

  async form(count: number, options: Partial<MemberOptions>): Promise<Membership[]> {
    const addresses = Array.from({ length: count }, (_, i) => `10.0.0.${i + 1}:7355`)
    for (const listen of addresses) {
      let node: Membership | undefined
      void this.join({ listen, seeds: [addresses[0]!], ...options }).then((joined) => {
        node = joined
      })
      while (node === undefined) await this.run(STEP_MS)
    }
    return this.nodes
  }

  /** Completes only while `run` advances the clock. */
  async join(options: Partial<MemberOptions> & Pick<MemberOptions, 'listen'>): Promise<Membership> {
    const clock = {
      nowMs: () => Math.round(this.clock.nowMs()),
      schedule: (delayMs: number, task: () => void) => this.clock.schedule(delayMs, task),
    }
    const transport: MemberOptions['transport'] = (of) => this.network.createTransport(of)
    const node = await joinAsMember(
      { name: 'detection', transport, ...options },
      { clock, sources: this.sources },
    )
    this.nodes.push(node)
    return node
  }

  async run(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= STEP_MS) {
      this.clock.runFor(Math.min(left, STEP_MS))
      await turn()
    }
  }

  async end(): Promise<void> {
    const closed = Promise.all(this.nodes.map((node) => node.close()))
    for (let seconds = 0; seconds < 5; seconds++) await this.run(1000)
    await closed
  }
}
