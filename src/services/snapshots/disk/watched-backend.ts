/**
 * Puts a member's snapshot disk under the node's watchdog, so that calls fail if the disk hangs. Only
 * `prepare` is not watched.
 */
import type { DiskWatchdog } from '../../storage/disk-watchdog.js'
import type { FileStore } from '../model/backend.js'

const READ = { isWrite: false }
const LONG_READ = { isWrite: false, isLong: true }
const WRITE = { isWrite: true }

export function watchedBackend(disk: FileStore, watchdog: DiskWatchdog): FileStore {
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
    claim: (unit, claim) => watchdog.run(WRITE, () => disk.claim(unit, claim)),
    discard: (unit, claim) => watchdog.run(WRITE, () => disk.discard(unit, claim)),
    write: (unit, mark, bytes, header) =>
      watchdog.run({ ...WRITE, bytes: bytes.length }, () => disk.write(unit, mark, bytes, header)),
    add: (unit, mark, bytes) =>
      watchdog.run({ ...WRITE, bytes: bytes.length }, () => disk.add(unit, mark, bytes)),
    syncFiles: (unit) => watchdog.run(READ, () => disk.syncFiles(unit)),
    close: () => watchdog.close(disk.close()),
  }
}
