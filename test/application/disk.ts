/** The disk of one machine. Its writes take time, so that saves overlap and share batches. */
import type { Cluster } from '../../src/node/index.js'
import type { DiskFault } from '../../src/node/subpaths/testing.js'
import type { DiskInMemory } from '../../src/node/test-cluster/memory-storage.js'
import { diskOf, ProcessClock } from '../../src/node/test-cluster/test-process.js'
import { LoggedBackend } from '../../src/services/snapshots/changes/logged-backend.js'
import type { SnapshotMeta } from '../../src/services/snapshots/model/backend.js'
import type { Process } from './process.js'
import type { Choices, World } from './world.js'

export class Disk {
  /** The longest time of a write while the disk is slow. */
  slowMs: number | undefined
  #isBroken = false
  /** When the disk last broke or was repaired. */
  #changedMs = Number.NEGATIVE_INFINITY
  #memory!: DiskInMemory

  constructor(
    private readonly world: World,
    private readonly choices: Choices,
  ) {}

  get isBroken(): boolean {
    return this.#isBroken
  }

  isBrokenSince(atMs: number): boolean {
    return this.#isBroken && this.#changedMs < atMs
  }

  worksSince(atMs: number): boolean {
    return !this.#isBroken && this.#changedMs < atMs
  }

  /** Writes end in the order in which they began, and not while the process is paused. */
  attach(node: Cluster, process: Process): void {
    const { test, plan } = this.world
    let previous: Promise<unknown> | undefined
    this.#memory = diskOf(node)!
    this.#memory.writeDelay = async () => {
      const maxMs = this.slowMs ?? plan.diskMs
      if (maxMs > 0)
        previous = Promise.all([previous, test.sleep(this.choices.between(1, maxMs))]).then(() => {})
      await previous
      while (process.paused !== undefined) await process.paused
    }
  }

  /** Undefined repairs the disk. */
  setFault(fault: DiskFault | undefined): void {
    this.#isBroken = fault !== undefined
    this.#changedMs = this.world.test.nowMs
    this.#memory.setFault(fault)
  }

  /** The unit's newest snapshot on this disk, read without the node. */
  async newest(unit: string): Promise<SnapshotMeta | undefined> {
    const ignore = () => {}
    // A crashed process cannot write.
    const { storage, openSnapshots } = this.#memory.open({ isCrashed: true }, 'data', ignore)
    const clock = new ProcessClock(this.world.test.network.clock)
    const disk = new LoggedBackend({ files: openSnapshots(ignore), storage, clock, onFault: ignore })
    await disk.load()
    return (await disk.look(unit)).snapshots[0]
  }

  erase(): void {
    this.#memory.erase()
  }
}
