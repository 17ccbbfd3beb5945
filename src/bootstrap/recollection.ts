/**
 * What the members of its last cluster mean to a node that looks for one by discovery. Where all of them answer, and are outside, none can have gone
 * on: contact points agree on a founder as at a first start. Where some are missing, or contact points cannot agree, those that remember decide by the
 * rules of `core/founding/founding.ts`, and nobody else founds a cluster meanwhile. A node gives its word in one of the two ways at a time.
 */
import { type Address, compareAddress, formatAddress, type Uid } from '../core/model/address.js'
import type { FoundingPart, LastCluster } from '../core/model/model.js'
import type { ContactAnswer } from './contact.js'
import type { BootstrapEffect } from './coordinator-io.js'
import { BOOTSTRAP_LIMITS } from './limits.js'
import type { Waiting } from './waiting.js'

export interface RecollectionSettings {
  readonly newClusterEnabled: boolean
  readonly lastCluster?: LastCluster | undefined
}

interface Survey {
  /** The others that answer, and belong to no cluster. */
  readonly outside: readonly ContactAnswer[]
  /** Discovery has answered, and those that it names have had their time. */
  readonly isWhole: boolean
  /** Discovery stands still, and too few answer. */
  readonly isStuck: boolean
  /** A contact point may still count on this node's word. */
  readonly isBound: boolean
}

export class Recollection {
  /** Others are told so, and wait. */
  goesByMemory = false
  readonly #last: LastCluster | undefined
  readonly #mayStand: boolean
  #missing: LastCluster['others']
  /** The others that go by their memory, the lowest first. */
  #deciders: readonly Address[] = []
  #bystanders: readonly Uid[] = []
  #told: string | undefined

  constructor({ lastCluster, newClusterEnabled }: RecollectionSettings) {
    this.#last = lastCluster
    this.#mayStand = lastCluster?.isDissolved === false && newClusterEnabled
    this.#missing = lastCluster?.others ?? []
  }

  /** Why contact points get no word of this node; undefined where they do. */
  get waiting(): Waiting | undefined {
    const missing = this.#mayStand ? this.#missing.map(({ nodeId }) => nodeId) : []
    if (this.goesByMemory || missing.length > 0) return { for: 'lastMembers', missing }
    const [by] = this.#deciders
    return by && { for: 'lastMembers', missing, by }
  }

  /** What the node is to do differently from now on. */
  review({ outside, isWhole, isStuck, isBound }: Survey): readonly BootstrapEffect[] {
    const names = new Set(outside.map(({ nodeId }) => nodeId))
    const places = new Set(outside.map(({ address }) => formatAddress(address)))
    const others = this.#last?.others ?? []
    this.#missing = others.filter((m) => !names.has(m.nodeId) && !places.has(formatAddress(m.address)))
    this.#deciders = lowestOf(outside.filter(({ goesByMemory }) => goesByMemory === true))
    if (isWhole) this.goesByMemory = this.#mayStand && (this.#missing.length > 0 || isStuck)
    if (!this.#isConcerned) return []
    if (!this.#mayStand) return this.#tell('votes', isBound ? [] : this.#deciders)
    // Voters may be back at other addresses.
    const voters = outside.filter(({ nodeId }) => this.#last?.voters.includes(nodeId))
    this.#bystanders = voters.filter(({ mayFound }) => !mayFound).map(({ uid }) => uid)
    const stands = !isBound && (this.goesByMemory || this.#deciders.length > 0)
    return this.#tell(stands ? 'stands' : 'asks', [...lowestOf(voters), ...this.#deciders])
  }

  conclude(decision: 'found' | 'join', seeds: readonly Address[]): readonly BootstrapEffect[] {
    this.goesByMemory = false
    if (!this.#isConcerned) return []
    return this.#tell(decision === 'found' ? 'founds' : this.#mayStand ? 'stands' : 'votes', seeds)
  }

  get #isConcerned(): boolean {
    return this.#last !== undefined || this.#deciders.length > 0 || this.#told !== undefined
  }

  #tell(part: FoundingPart, seeds: readonly Address[]): readonly BootstrapEffect[] {
    const participation = { part, seeds, bystanders: this.#bystanders }
    const told = JSON.stringify(participation)
    if (told === this.#told) return []
    this.#told = told
    return [{ type: 'takePart', participation }]
  }
}

function lowestOf(nodes: readonly ContactAnswer[]): readonly Address[] {
  return nodes
    .map(({ address }) => address)
    .sort(compareAddress)
    .slice(0, BOOTSTRAP_LIMITS.calledMax)
}
