/**
 * Chooses the addresses that a starting node asks for a cluster (F1), and its *contacts*: the nodes of which
 * most must normally answer as non-members before it founds (forms) a cluster (F2). `founding.ts` uses both.
 * Rule numbers such as F1 refer to `docs/internals/rules.md`.
 */

import { type Address, addressKey, compareAddress, sameAddress, type Uid } from '../../base/address.js'
import { mix } from '../../base/hash.js'
import type { Context } from '../context/context.js'
import type { LastMember, MachineSettings } from '../model/settings.js'

/** F1: an address without a link is dialled this often, regardless of the transport's back-off. */
export const DIAL_INTERVAL_MS = 1000

/** F2: a candidate listens this long for a cluster, or for a lower candidate, before it founds one. */
export const LISTEN_MS = 1000

/** F6: a running cluster dials an absent seed again this long after a failed dial. */
export const SEED_REDIAL_MS = LISTEN_MS / 2

const CONTACTS_MAX = 15

/** F3: every node also dials this many of the lowest addresses, so that the likely founders hear each other. */
const LOWEST_DIALLED = 5

/** A remembered member has a `nodeId`, by which it is recognised at a new address. */
export type Contact = Pick<LastMember, 'address'> & Partial<LastMember>

export interface Contacts {
  /** The remembered members, else the seeds, without this node. */
  readonly others: readonly Contact[]
  /** This node is a contact too. It is not if it left its last cluster. */
  readonly includesSelf: boolean
  /** The contacts are remembered members. */
  readonly wasMember: boolean
  /** This node is a seed or a former member. */
  readonly mayFound: boolean
  /** The seeds, the contacts, former members and the lowest addresses, without this node. */
  readonly dialled: readonly Address[]
}

export function chooseContacts(
  { settings, seeds, dials }: Context,
  discovered: readonly Address[],
): Contacts {
  const isOther = ({ nodeId, address }: Contact) => nodeId !== settings.self.nodeId && !dials.isOwn(address)
  const addressesOf = (nodes: readonly Contact[]) => nodes.filter(isOther).map(({ address }) => address)
  const remembered = dialledMembers(settings)
  const members = remembered.filter(({ isFormer }) => isFormer !== true)
  const former = remembered.filter(({ isFormer }) => isFormer === true)
  const listed = distinct(seeds).map((address) => ({ address }))
  const usesSeeds = members.length === 0 && settings.requiredContactPoints === undefined
  const all: readonly Contact[] = usesSeeds ? listed : sample(members)
  const includesSelf = !all.every(isOther)
  const lowest = [addressesOf(members), discovered].flatMap((addresses) =>
    addresses.toSorted(compareAddress).slice(0, LOWEST_DIALLED),
  )
  const dialled = distinct([...addressesOf([...listed, ...all, ...former]), ...lowest])
  const wasMember = members.length > 0
  return {
    others: all.filter(isOther),
    includesSelf,
    wasMember,
    mayFound: includesSelf || wasMember,
    dialled,
  }
}

/** F5: remembered addresses are not dialled once all seeds have changed. */
export function dialledMembers({ lastMembers, hasNewSeeds }: MachineSettings): readonly LastMember[] {
  return hasNewSeeds === true ? [] : lastMembers
}

/** The incarnation that last had this node's `dataDir`, if that was at another address. */
export function movedPredecessor({ lastMembers, self }: MachineSettings): Uid | undefined {
  return lastMembers.find(({ isSelf, address }) => isSelf && !sameAddress(address, self.address))?.uid
}

/** Every node draws the same sample. It goes by nodeId, because neighbouring addresses often fail together. */
function sample(members: readonly LastMember[]): readonly LastMember[] {
  if (members.length <= CONTACTS_MAX) return members
  const hash = (text: string) => [...text].reduce((sum, char) => mix(sum ^ char.charCodeAt(0)), 0)
  const keyed = members.map((member) => ({ member, key: hash(member.nodeId) })).sort((a, b) => a.key - b.key)
  return keyed.slice(0, CONTACTS_MAX).map(({ member }) => member)
}

/** The user's seeds, without the `clusterAt` addresses that precede them. Empty with discovery. */
export function configuredSeeds(settings: MachineSettings): readonly Address[] {
  const { seeds, clusterAt, requiredContactPoints } = settings
  if (requiredContactPoints !== undefined) return []
  return distinct(seeds.filter((seed, i) => clusterAt[i] === undefined || !sameAddress(clusterAt[i], seed)))
}

export function distinct(addresses: readonly Address[]): readonly Address[] {
  return [...new Map(addresses.map((address) => [addressKey(address), address])).values()]
}
