/**
 * Puts a member's snapshot disk under the node's watchdog, so that calls fail if the disk hangs. Only
 * `prepare` is not watched.
 */
import type { ShellClock } from '../../../base/time/clock.js'
import type { DiskWatchdog } from '../../storage/disk-watchdog.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { ClaimMeta, FileStore } from '../model/backend.js'

const READ = { isWrite: false }
const LONG_READ = { isWrite: false, isLong: true }

export function watchedBackend(disk: FileStore, watchdog: DiskWatchdog, clock: ShellClock): FileStore {
  const probe = new FaultProbe(disk, clock)
  const write = <T>(bytes: number, call: () => Promise<T>) =>
    watchdog.run({ isWrite: true, bytes }, () => probe.observe(call()))
  return {
    get fault() {
      return watchdog.fault ?? disk.fault
    },
    get isHung() {
      return watchdog.fault !== undefined
    },
    prepare: () => disk.prepare(),
    units: () => watchdog.run(LONG_READ, () => disk.units()),
    knownAmong: (units) => watchdog.run(READ, () => disk.knownAmong(units)).catch(() => units),
    look: (unit) => watchdog.run(READ, () => disk.look(unit)),
    read: (unit, mark) => watchdog.run(LONG_READ, () => disk.read(unit, mark)),
    claim: (unit, claim) => write(0, () => disk.claim(unit, claim)),
    discard: (unit, claim) => write(0, () => disk.discard(unit, claim)),
    write: (unit, mark, bytes, header) => write(bytes.length, () => disk.write(unit, mark, bytes, header)),
    add: (unit, mark, bytes) => write(bytes.length, () => disk.add(unit, mark, bytes)),
    syncFiles: (unit) => watchdog.run(READ, () => disk.syncFiles(unit)),
    close: () => {
      probe.close()
      return watchdog.close(disk.close())
    },
  }
}

/** The probe is the deletion of a unit that never exists. It writes one small file, which expires. */
const PROBE_UNIT = 'skein:disk-probe'
const PROBE_CLAIM: ClaimMeta = { fence: 1, from: 0, owner: { nodeId: 'probe', uid: '0000000000000001' } }

/**
 * Ends the fault of a repaired snapshot disk that gets no further write. Only a successful write ends a fault, so
 * every member would otherwise report that disk for as long as it stays idle.
 */
class FaultProbe {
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
