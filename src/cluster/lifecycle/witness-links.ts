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
  #plan: (() => void) | undefined
  #freezes = 0

  private constructor(
    private readonly transport: Transport & Echoing,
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
    const plan = { witnesses: witnesses.map(({ uid }) => uid), ...times }
    this.#plan = () =>
      this.transport.planPings({ ...plan, delayMs: Math.max(0, Math.ceil(fromMs - this.clock.nowMs())) })
    this.#plan()
  }

  /** True if the control thread has paused since the last call, which it does not for a blocked event loop. */
  hasFrozen(): boolean {
    // The control thread notices a pause with its next input, so it gets one, and this thread waits for it.
    this.#plan?.()
    this.transport.echoes([])
    const before = this.#freezes
    this.#freezes = this.transport.counters()['selfPauses'] ?? 0
    return this.#freezes > before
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
