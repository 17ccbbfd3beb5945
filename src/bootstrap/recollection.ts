/**
 * What the members of its last cluster mean to a node that looks for one by discovery. Where all of them answer, and are outside, none can have gone
 * on: contact points agree on a founder as at a first start. Where some are missing, or contact points cannot agree, those that remember decide by the
 * rules of `core/founding.ts`, and nobody else founds a cluster meanwhile. A node gives its word in one of the two ways at a time.
 */
import {
  type Address,
  compareAddress,
  formatAddress,
  sameAddress,
  type UniqueAddress,
} from '../core/address.js'
import type { FoundingPart } from '../core/machine-io.js'
import type { LastMember } from '../core/settings.js'
import { electorateOf, VOTERS_MAX } from '../core/voters.js'
import type { ContactAnswer } from './contact.js'
import type { BootstrapEffect } from './coordinator-io.js'
import type { Waiting } from './waiting.js'

export interface RecollectionSettings {
  readonly self: UniqueAddress
  readonly newClusterEnabled: boolean
  readonly lastMembers?: readonly LastMember[]
}

interface Survey {
  /** The others that answer, and belong to no cluster. */
  readonly outside: readonly ContactAnswer[]
  /** Discovery has answered, and those that it names have had their time. */
  readonly isWhole: boolean
  /** Discovery stands still, and too few answer. */
  readonly isStuck: boolean
}

export class Recollection {
  /** Others are told so, and wait. */
  goesByMemory = false
  readonly #settings: RecollectionSettings
  /** Without this node. */
  readonly #members: readonly LastMember[]
  readonly #voters: ReadonlySet<string | undefined>
  readonly #remembers: boolean
  #missing: readonly LastMember[]
  /** The others that go by their memory, the lowest first. */
  #deciders: readonly Address[] = []
  #told: string | undefined

  constructor(settings: RecollectionSettings) {
    const { self, lastMembers = [] } = settings
    const isOwn = (address: Address) => sameAddress(address, self.address)
    const members = lastMembers.filter(({ isFormer }) => isFormer !== true)
    this.#settings = settings
    this.#remembers = members.length > 0
    this.#members = members.filter(({ nodeId, address }) => nodeId !== self.nodeId && !isOwn(address))
    this.#voters = new Set(electorateOf({ self, lastMembers }, [], isOwn).others.map(({ nodeId }) => nodeId))
    this.#missing = this.#members
  }

  /** Why contact points get no word of this node; undefined where they do. */
  get waiting(): Waiting | undefined {
    const missing = this.#mayStand ? this.#missing.map(({ nodeId }) => nodeId) : []
    if (this.goesByMemory || missing.length > 0) return { for: 'lastMembers', missing }
    const [by] = this.#deciders
    return by && { for: 'lastMembers', missing, by }
  }

  /** What the node is to do differently from now on. */
  review({ outside, isWhole, isStuck }: Survey): readonly BootstrapEffect[] {
    const names = new Set(outside.map(({ nodeId }) => nodeId))
    const places = new Set(outside.map(({ address }) => formatAddress(address)))
    this.#missing = this.#members.filter((m) => !names.has(m.nodeId) && !places.has(formatAddress(m.address)))
    this.#deciders = lowestOf(outside.filter(({ goesByMemory }) => goesByMemory === true))
    if (isWhole) this.goesByMemory = this.#mayStand && (this.#missing.length > 0 || isStuck)
    if (!this.#isConcerned) return []
    if (!this.#mayStand) return this.#tell('votes', this.#deciders)
    // Voters may be back at other addresses.
    const voters = lowestOf(outside.filter(({ nodeId }) => this.#voters.has(nodeId)))
    const stands = this.goesByMemory || this.#deciders.length > 0
    return this.#tell(stands ? 'stands' : 'asks', [...voters, ...this.#deciders])
  }

  conclude(decision: 'found' | 'join'): readonly BootstrapEffect[] {
    this.goesByMemory = false
    if (!this.#isConcerned) return []
    return this.#tell(decision === 'found' ? 'founds' : this.#mayStand ? 'stands' : 'votes', [])
  }

  get #mayStand(): boolean {
    return this.#remembers && this.#settings.newClusterEnabled
  }

  get #isConcerned(): boolean {
    const { lastMembers = [] } = this.#settings
    return lastMembers.length > 0 || this.#deciders.length > 0 || this.#told !== undefined
  }

  #tell(part: FoundingPart, others: readonly Address[]): readonly BootstrapEffect[] {
    const told = [part, ...others.map(formatAddress)].join()
    if (told === this.#told) return []
    this.#told = told
    return [{ type: 'takePart', part, others }]
  }
}

function lowestOf(nodes: readonly ContactAnswer[]): readonly Address[] {
  return nodes
    .map(({ address }) => address)
    .sort(compareAddress)
    .slice(0, VOTERS_MAX)
}
