/**
 * Connects the lease of one incarnation to its transport (W2 in docs/internals/rules.md). It keeps a link to each
 * witness, and converts between the node's clock and the ages that the control thread reports.
 */
import { sameAddress, type Uid, type UniqueAddress } from '../../base/address.js'
import { type Echoing, isEchoing, type PingPlan } from '../../transport/echoes.js'
import type { Transport } from '../../transport/transport.js'
import type { LinkLayer, LinkRefs } from './link-refs.js'

export class WitnessLinks {
  #linked: readonly UniqueAddress[] = []

  private constructor(
    private readonly transport: Echoing,
    private readonly links: LinkLayer,
    private readonly clock: { nowMs(): number },
  ) {}

  /** Returns undefined if the transport cannot echo. */
  static of(transport: Transport, links: LinkRefs, clock: { nowMs(): number }): WitnessLinks | undefined {
    return isEchoing(transport) ? new WitnessLinks(transport, links.layer(), clock) : undefined
  }

  /** Pings these members from `fromMs` on, until the next call. */
  ping(
    witnesses: readonly UniqueAddress[],
    fromMs: number,
    times: Pick<PingPlan, 'intervalMs' | 'echoMs'>,
  ): void {
    const former = this.#linked
    this.#linked = witnesses
    for (const { address } of former)
      if (!witnesses.some((one) => sameAddress(one.address, address))) this.links.disconnect(address)
    for (const { uid, address } of witnesses)
      if (!former.some((one) => one.uid === uid)) this.links.connect(address, uid)
    const delayMs = Math.max(0, Math.ceil(fromMs - this.clock.nowMs()))
    this.transport.planPings({ witnesses: witnesses.map(({ uid }) => uid), delayMs, ...times })
  }

  /** Waits for the control thread. Returns nothing once the transport has closed. */
  read(uids: readonly Uid[]): readonly Record<'echoedAtMs' | 'runSinceMs' | 'answeredMs', number>[] {
    // Safety: the ages were taken between these two readings, and the process may have paused meanwhile.
    const beforeMs = this.clock.nowMs()
    const ages = this.transport.echoes(uids)
    const afterMs = this.clock.nowMs()
    return ages.map(({ echoedMs, runMs, answeredMs }) => {
      return { echoedAtMs: beforeMs - echoedMs, runSinceMs: afterMs - runMs, answeredMs }
    })
  }
}
