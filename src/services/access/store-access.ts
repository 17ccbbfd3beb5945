/** Tells whether this member reaches the external snapshot store (X3 in docs/internals/rules.md). */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { isSkeinError } from '../../errors.js'
import { FencedStore } from '../snapshots/fenced-store.js'
import type { SnapshotStore } from '../snapshots/snapshot-store.js'
import type { StoreObserver } from '../snapshots/store-monitor.js'
import { AccessCheck, ownFaultText } from './access-check.js'
import { ACCESS_LIMITS as LIMITS } from './limits.js'

const TOPIC = 'skein:access:snapshots'

/** All members probe with this unit, which never has a snapshot. */
const PROBE_UNIT = 'skein:access'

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

  /** To be called for each persistent group. The first call only reads, so a healthy store gets no probe record. */
  start(onChecked: () => void): void {
    if (this.#onChecked !== undefined) return
    this.#onChecked = onChecked
    const read = (async () => this.store.history(PROBE_UNIT))()
    this.observe(read)
    read.then(
      () => this.#checked(),
      () => this.#check.suspect(),
    )
  }

  observe(request: Promise<unknown>): void {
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
    const claim = this.store.claim(PROBE_UNIT, { nodeId, uid })
    this.#lastProbe = new Promise<void>((resolve) => {
      const cancel = this.#check.after(LIMITS.storeHungMs, resolve)
      void Promise.allSettled([claim]).then(cancel).then(resolve)
    })
    try {
      await claim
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
