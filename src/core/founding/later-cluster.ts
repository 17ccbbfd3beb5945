/**
 * Word of a cluster that was founded while this node was outside, kept with the remembered member that has told of it. A process that is restarted
 * before it has joined would else take that member for one of the last cluster, which ends behind a cut, and help to found another beside it.
 */

import type { Env } from '../context/context.js'
import { type Address, sameAddress, type Uid, type UniqueAddress } from '../model/address.js'
import type { LastMember } from '../model/settings.js'

interface Word {
  readonly nodeId: string
  readonly address: Address
  readonly laterFounder: Uid
}

export class LaterCluster {
  private word: Word | undefined
  private hasChanged = false

  constructor(private readonly env: Env) {
    for (const { nodeId, address, laterFounder } of env.settings.lastMembers)
      if (laterFounder !== undefined) this.word = { nodeId, address, laterFounder }
  }

  get known(): Word | undefined {
    return this.word
  }

  /** A member has spoken; `laterFounder` is undefined unless its cluster is a later one. */
  heard({ nodeId, address }: UniqueAddress, laterFounder: Uid | undefined): void {
    if (laterFounder === undefined) return this.keep(undefined)
    if (laterFounder === this.word?.laterFounder && this.isAt(address)) return
    if (this.env.settings.lastMembers.some((m) => m.nodeId === nodeId))
      this.keep({ nodeId, address, laterFounder })
  }

  /** Whoever is there says that it is in no cluster. */
  denied(address: Address): void {
    if (this.isAt(address)) this.keep(undefined)
  }

  /** Undefined, as `moved` is, where what was remembered stands. A new address is asked, and has no vote. */
  notedIn(moved: readonly LastMember[] | undefined): readonly LastMember[] | undefined {
    if (!this.hasChanged) return moved
    const { word } = this
    const members: LastMember[] = (moved ?? this.env.settings.lastMembers).map(
      ({ laterFounder: _, ...m }) => m,
    )
    if (word === undefined) return members
    const speaker = members.find(({ address }) => this.isAt(address))
    if (speaker === undefined) return [...members, { ...word, isFormer: true }]
    return members.map((m) => (m === speaker ? { ...m, laterFounder: word.laterFounder } : m))
  }

  private isAt(address: Address): boolean {
    return this.word !== undefined && sameAddress(this.word.address, address)
  }

  private keep(word: Word | undefined): void {
    if (word === this.word) return
    this.word = word
    this.hasChanged = true
    this.env.emit({ type: 'remember' })
  }
}
