/**
 * The cuts that this node has taken for exports (E12). Taking a cut gives each running table a checkpoint, which copies
 * no state. It belongs to the node, so it outlives a handover of its unit.
 */
import { inCleanContext } from '../../../base/platform/async-context.js'
import type { ShellClock } from '../../../base/time/clock.js'
import { inSlices } from '../../snapshots/changes/slices.js'
import { writeTable } from '../../snapshots/format/entity-table.js'
import type { FrozenEntries } from '../sharding/entity-states.js'
import { receiptsIn } from './entries.js'
import { ONCE_LIMITS } from './limits.js'
import type { MessageTable } from './message-table.js'

interface TableCheckpoint {
  readonly table: MessageTable
  readonly frozen: FrozenEntries
  /** The failed writes of the table before the cut. */
  readonly failures: number
  /** The exports that have confirmed it, and not read it. */
  readers: number
}

/** It stands for each number above `after`, up to `number`. */
interface Cut {
  readonly after: number
  readonly number: number
  readonly checkpoints: Map<string, TableCheckpoint>
  timer?: { cancel(): void }
}

export class Cuts {
  /** The highest cut that this node has seen. Attempts and answers between units carry it (E13). */
  number = 0
  readonly #cuts = new Set<Cut>()

  constructor(
    private readonly clock: ShellClock,
    private readonly runningTables: () => Iterable<MessageTable>,
  ) {}

  /** Takes the cut, unless this node has taken it or a later one. */
  advance(number: number): void {
    if (number <= this.number) return
    const checkpoints = new Map<string, TableCheckpoint>()
    for (const table of this.runningTables()) {
      const [{ name }, { entries, gate }] = [table.unit, table.storage]
      checkpoints.set(name, { table, frozen: entries.freeze(name), failures: gate.failures, readers: 0 })
    }
    this.#cuts.add({ after: this.number, number, checkpoints })
    this.number = number
    this.keep(number)
  }

  /** Keeps the checkpoints of a cut for another `cutMs`, and returns them. */
  keep(number: number): Cut['checkpoints'] | undefined {
    const cut = [...this.#cuts].find((one) => one.after < number && number <= one.number)
    if (cut === undefined) return undefined
    const drop = () => {
      this.#cuts.delete(cut)
      for (const { frozen } of cut.checkpoints.values()) frozen.release()
    }
    cut.timer?.cancel()
    cut.timer = inCleanContext(() => this.clock.schedule(ONCE_LIMITS.cutMs, drop))
    return cut.checkpoints
  }

  /** E14: whether the checkpoint is saved, and its table still runs. A failed write may have undone a part of it. */
  async confirm(number: number, unit: string, fence: number): Promise<boolean> {
    const checkpoint = this.keep(number)?.get(unit)
    if (checkpoint?.table.unit.fence !== fence || checkpoint.table.hasEnded) return false
    const { table, failures } = checkpoint
    checkpoint.readers += 1
    await table.saved()
    return table.storage.gate.failures === failures && table.exchange.permit.isValid
  }

  /** Resolves with the checkpoint in the format of a shard's snapshot. The last reader of all entries drops it. */
  async read(number: number, unit: string, onlyReceipts: boolean): Promise<Uint8Array | undefined> {
    const checkpoints = this.keep(number)
    const checkpoint = checkpoints?.get(unit)
    if (checkpoint === undefined) return undefined
    const entries = checkpoint.frozen.entries()
    const bytes = await inSlices(writeTable(onlyReceipts ? receiptsIn(entries) : entries), this.clock)
    if (!onlyReceipts && --checkpoint.readers === 0 && checkpoints!.delete(unit)) checkpoint.frozen.release()
    return bytes
  }
}
