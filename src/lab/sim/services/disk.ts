/** The `dataDir` of a simulated host, with what the rules read from it. `process.ts` adds its faults. */
import { decodeState } from '../../../services/authority/codec.js'
import type { AuthorityRecord } from '../../../services/authority/protocol/record.js'
import { chainsOf, metaOf } from '../../../services/snapshots/changes/chains.js'
import { CHANGES_PART } from '../../../services/snapshots/changes/change-log.js'
import { atOnce } from '../../../services/snapshots/changes/slices.js'
import { MemoryDisk, type Stored } from '../../../services/snapshots/disk/memory-backend.js'
import { applyChanges } from '../../../services/snapshots/format/change.js'
import { RecordReader } from '../../../services/snapshots/format/change-record.js'

export class SimulatedDisk extends MemoryDisk {
  /** For the rules: each authority record that was synced here, or that a volatile voter was seen with. */
  readonly votes: { readonly record: AuthorityRecord; readonly atMs: number }[] = []

  constructor(private readonly sim: { readonly nowMs: number }) {
    super()
  }

  /** For the rules: the unit's full snapshots, and the latest version that the log adds to each. */
  versionsOf(unit: string): readonly Stored[] {
    const files = this.snapshots.get(unit)?.stored ?? []
    const reader = new RecordReader()
    const links = [...(this.parts.get(CHANGES_PART)?.values() ?? [])]
      .map((bytes, sequence) => ({ ...reader.read(bytes)!, sequence, bytes: bytes.length }))
      .filter(({ header }) => header.unit === unit)
    const { chains } = chainsOf(
      files.map(({ mark }) => mark),
      links,
    )
    return chains.flatMap(({ root, links }) => {
      const [file, last] = [files.find(({ mark }) => mark === root)!, links.at(-1)]
      if (last === undefined) return file
      const changes = links.map(({ change }) => change)
      return [{ mark: metaOf(last), bytes: atOnce(applyChanges(file.bytes, changes)) }, file]
    })
  }

  noteVote(record: AuthorityRecord | undefined): void {
    if (record !== undefined && record !== this.votes.at(-1)?.record)
      this.votes.push({ record, atMs: this.sim.nowMs })
  }

  protected override registerWritten(value: Uint8Array): void {
    this.noteVote(decodeState(value)?.record)
  }
}
