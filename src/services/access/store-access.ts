/** Tells whether this member reaches the external snapshot store (X3 in docs/internals/rules.md). */

import { isSkeinError } from '../../base/errors.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { FencedStore } from '../snapshots/fenced-store.js'
import { PROBE_PREFIX } from '../snapshots/model/claimant.js'
import type { SnapshotStore } from '../snapshots/snapshot-store.js'
import type { StoreObserver } from '../snapshots/store-monitor.js'
import { AccessCheck, ownFaultText } from './access-check.js'
import { ACCESS_LIMITS as LIMITS } from './limits.js'

const TOPIC = 'skein:access:snapshots'

/**
 * - `unknown`: the first probe has not ended.
 * - `equal`: this member reaches the store, or no member is known to.
 * - `lost`: it does not, and another member does.
 * - `lostForLong`: that has lasted for `handOverMs`.
 */
export type StoreAccessState = 'unknown' | 'equal' | 'lost' | 'lostForLong'

/** A member without an external store is no witness that the store works. */
export function serveWithoutStore({ cluster }: ServiceRuntime): void {
  cluster.handle(TOPIC, () => Uint8Array.of(0))
}

export class StoreAccess implements StoreObserver {
  readonly #check: AccessCheck
  #onChecked: (() => void) | undefined
  #isKnown = false
  #hasClaimed = false
  /** The unit that probes read instead, if the store admits only the application's units. */
  #permittedUnit: string | undefined
  /** Resolves when the store has settled the last probe, or after `storeHungMs`. */
  #lastProbe: Promise<unknown> | undefined

  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly store: SnapshotStore,
  ) {
    this.#check = new AccessCheck(runtime, {
      topic: TOPIC,
      timeoutMs: () => LIMITS.storeProbeMs,
      probe: (signal) => this.#probe(signal),
      checked: (isNewFault) => {
        this.#checked()
        const { fault } = this
        if (isNewFault && fault !== undefined)
          runtime.publish({ type: 'storageFault', path: 'snapshots', fault, setAside: undefined })
      },
    })
  }

  get state(): StoreAccessState {
    const { ownFault } = this.#check
    if (ownFault === undefined) return this.#isKnown ? 'equal' : 'unknown'
    return this.runtime.clock.nowMs() < ownFault.sinceMs + LIMITS.handOverMs ? 'lost' : 'lostForLong'
  }

  /** Why this node is not ready. A node without persistent units does not need the store. */
  get fault(): string | undefined {
    const ownFault = this.#onChecked && this.#check.ownFault
    return ownFault && ownFaultText('the snapshot store', ownFault, 'It takes no persistent units')
  }

  /** To be called with a unit of each persistent group. It only reads, so a healthy store gets no probe record. */
  start(unit: string, onChecked: () => void): void {
    if (this.#onChecked !== undefined) return
    this.#onChecked = onChecked
    const read = this.#readFirst(unit)
    this.#watch(read)
    read.then(
      () => {
        this.#check.hasWorked = true
        this.#checked()
      },
      () => this.#check.suspect(),
    )
  }

  observe(claim: Promise<unknown>): void {
    // The first read does not show whether this member may write. Its first claims do.
    claim.then(
      () => {
        this.#check.hasWorked = this.#hasClaimed = true
      },
      () => {
        this.#check.hasWorked = this.#hasClaimed
      },
    )
    this.#watch(claim)
  }

  async #readFirst(unit: string): Promise<void> {
    const readProbeUnit = async () => this.store.history(this.#probeUnit)
    try {
      await readProbeUnit()
    } catch {
      await this.store.history(unit)
      await readProbeUnit().catch(() => {
        this.#permittedUnit = unit
      })
    }
  }

  /** Claims of one unit delay each other. A position, unlike a nodeId, bounds the number of records. */
  get #probeUnit(): string {
    const { self, members } = this.runtime.cluster.state
    return `${PROBE_PREFIX}${members.findIndex(({ uid }) => uid === self.uid) + 1}`
  }

  #watch(request: Promise<unknown>): void {
    const cancel = this.#check.after(LIMITS.slowClaimMs, () => this.#check.suspect())
    void request.catch((error) => this.failed(error)).finally(cancel)
  }

  failed(error: unknown): void {
    if (!this.#isResponse(error)) this.#check.suspect()
  }

  #checked(): void {
    this.#isKnown = true
    this.#onChecked?.()
  }

  /** A claim both reads and writes. It cannot be cancelled, so probes must not pile up behind a silent store. */
  async #probe(signal: AbortSignal): Promise<void> {
    await this.#lastProbe
    signal.throwIfAborted()
    const { nodeId, uid } = this.runtime.cluster.self
    const unit = this.#permittedUnit
    const request = unit ? this.store.history(unit) : this.store.claim(this.#probeUnit, { nodeId, uid })
    this.#lastProbe = new Promise<void>((resolve) => {
      const cancel = this.#check.after(LIMITS.storeHungMs, resolve)
      void Promise.allSettled([request]).then(cancel).then(resolve)
    })
    try {
      await request
    } catch (error) {
      if (!this.#isResponse(error)) throw error
    }
  }

  /** A later claim, or a damaged or missing record, is the same for all members. */
  #isResponse(error: unknown): boolean {
    if (!isSkeinError(error)) return false
    return error.code === 'ERR_SKEIN_FENCED' || (this.store instanceof FencedStore && !error.retryable)
  }
}
