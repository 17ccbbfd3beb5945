/**
 * Builds the deltas that describe this data centre to others: the members that have come up, with their
 * metadata and published reachability.
 *
 * `data-centers.ts` sends them to the remote nodes that follow this one, where `remote-members.ts` applies
 * them.
 */

import type { Uid } from '../../base/address.js'
import type { ReadonlyContext } from '../context/context.js'
import { EMPTY_DELTA } from '../model/entry-factories.js'
import type { Delta, MemberEntry, MetadataEntry, Row } from '../model/model.js'
import { isSilentLeaver, shownStatus } from '../state/member-status.js'

export class LocalMembers {
  private entries = new Map<Uid, MemberEntry>()
  private metadata = new Map<Uid, MetadataEntry>()
  private inputs: readonly unknown[] = []

  constructor(
    private readonly context: ReadonlyContext,
    private readonly name: string,
  ) {}

  /** Returns the changes since the last call, or undefined if there are none. */
  changes(): Delta | undefined {
    const { state, publishedStatus } = this.context
    const inputs = [state.membersVersion, state.metadataVersion, publishedStatus]
    const isSameStatus = publishedStatus === this.inputs[2]
    if (inputs.every((value, i) => value === this.inputs[i])) return undefined
    this.inputs = inputs
    const { entries, metadata } = this
    const exported = this.context
      .currentMembers()
      .filter(({ upNumber, site }) => upNumber > 0 && site?.dataCenter === this.name)
      // The other centre shows the status as it arrives, so hide the mark of a silent leaver.
      .map((entry) => (isSilentLeaver(entry) ? { ...entry, status: shownStatus(entry) } : entry))
    this.entries = new Map(exported.map((entry) => [entry.uid, entry]))
    this.metadata = new Map([...state.metadata].filter(([uid]) => this.entries.has(uid)))
    const removed = [...entries.values()].filter(({ uid }) => !this.entries.has(uid))
    const changes = this.delta(
      [
        ...exported.filter((entry) => entries.get(entry.uid) !== entry),
        ...removed.map((one) => this.tombstoneOf(one)),
      ],
      [...this.metadata.values()].filter((entry) => metadata.get(entry.uid) !== entry),
    )
    return isSameStatus && changes.members.length + changes.metadata.length === 0 ? undefined : changes
  }

  /** Returns the full list as of the last call of `changes`. */
  whole(): Delta {
    return this.delta([...this.entries.values()], [...this.metadata.values()])
  }

  /** Returns the member's tombstone, or makes one up if it was pruned in the step in which it arrived. */
  private tombstoneOf(entry: MemberEntry): MemberEntry {
    const known = this.context.state.members.get(entry.uid)
    return known?.status === 'removed' ? known : { ...entry, status: 'removed', cause: 'downed' }
  }

  /**
   * Every delta lists all members that are not reachable, because the receiver treats the rest as reachable.
   */
  private delta(members: readonly MemberEntry[], metadata: readonly MetadataEntry[]): Delta {
    const { self, publishedStatus } = this.context
    const rows = [...publishedStatus]
      .filter(([subject]) => subject !== self && this.entries.has(subject))
      .map(([subject, status]): Row => ({ subject, status, quarantine: 'none' }))
    return { ...EMPTY_DELTA, members, metadata, rows: [{ observer: self, seq: 1, rollCall: 0, rows }] }
  }
}
