/**
 * Puts a member's snapshot disk under the node's watchdog, so that calls fail if the disk hangs. Only
 * `prepare` is not watched.
 */
import type { ShellClock } from '../../../base/time/clock.js'
import type { DiskWatchdog } from '../../storage/disk-watchdog.js'
import type { FileStore } from '../model/backend.js'
import { FaultProbe } from './fault-probe.js'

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
