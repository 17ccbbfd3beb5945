/**
 * Ends the fault of a repaired snapshot disk that gets no further write. Only a successful write ends a fault, so
 * every member would otherwise report that disk for as long as it stays idle.
 */
import type { ShellClock } from '../../../base/time/clock.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { ClaimMeta, FileStore } from '../model/backend.js'

/** The probe is the deletion of a unit that never exists. It writes one small file, which expires. */
const PROBE_UNIT = 'skein:disk-probe'
const PROBE_CLAIM: ClaimMeta = { fence: 1, from: 0, owner: { nodeId: 'probe', uid: '0000000000000001' } }

export class FaultProbe {
  #timer: { cancel(): void } | undefined
  #isClosed = false

  constructor(
    private readonly disk: Pick<FileStore, 'fault' | 'discard'>,
    private readonly clock: ShellClock,
  ) {}

  /** Returns the write. If it fails, a probe follows. */
  observe<T>(write: Promise<T>): Promise<T> {
    write.catch(() => {
      this.#timer?.cancel()
      // The owners' trial writes come sooner. So the small probe hides no disk that refuses their larger files.
      if (!this.#isClosed) this.#timer = this.clock.schedule(2 * SNAPSHOT_LIMITS.avoidMaxMs, this.#probe)
    })
    return write
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  readonly #probe = (): void => {
    if (this.disk.fault !== undefined) void this.observe(this.disk.discard(PROBE_UNIT, PROBE_CLAIM))
  }
}
