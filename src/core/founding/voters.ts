/**
 * Who decides whether a cluster is founded: the members of the last one where this node remembers some, else its seeds. Those of a large
 * cluster cannot all call each other: some choose the founder for them, and that one alone calls the rest, before it founds anything.
 */
import { type Address, formatAddress, type Uid } from '../model/address.js'
import { mix } from '../model/hash.js'
import type { LastMember, MachineSettings } from '../model/settings.js'

export const VOTERS_MAX = 15

export interface Voter {
  readonly address: Address
  /** Known of members of the last cluster only: they may have moved. */
  readonly nodeId: string | undefined
  /** As in `LastMember`. */
  readonly missedForMs?: number
  readonly isRemoved?: boolean
}

export interface Electorate {
  /** Besides this node. */
  readonly others: readonly Voter[]
  /** Further members of the last cluster. They have no vote, but may go on with it. */
  readonly rest: readonly Voter[]
  readonly isVoter: boolean
  /** It has left the others, who decide without it: it founds a cluster only where they name it, or are gone. */
  readonly hasLeft: boolean
}

type Settings = Pick<MachineSettings, 'self' | 'lastMembers'>

/** `isOwn`: whether an address is this node's, by any of its names. `passed`: so many were voters before, and are lost. */
export function electorateOf(
  { self, lastMembers }: Settings,
  seeds: readonly Address[],
  isOwn: (address: Address) => boolean,
  passed = 0,
): Electorate {
  const members = lastMembers.filter(({ isFormer }) => isFormer !== true)
  if (members.length === 0) {
    const others = differing(seeds.filter((seed) => !isOwn(seed)))
    return {
      others: others.map((address) => ({ address, nodeId: undefined })),
      rest: [],
      isVoter: seeds.some(isOwn),
      hasLeft: false,
    }
  }
  const { nodeId, address } = self
  const others = othersIn(members, self, isOwn)
  const all = sample([...others, { nodeId, address }], passed)
  return {
    others: all.filter((voter) => voter.nodeId !== nodeId),
    rest: others.filter((member) => !all.includes(member)),
    isVoter: all.some((voter) => voter.nodeId === nodeId),
    hasLeft: !members.some((member) => member.nodeId === nodeId),
  }
}

/** Where to ask for a cluster. Former members have no vote, but may be in one where all others have gone. */
export function calleesOf(
  { self, lastMembers }: Settings,
  seeds: readonly Address[],
  isOwn: (address: Address) => boolean,
): readonly Address[] {
  const remembered = askedIn(lastMembers, self, isOwn)
  return differing([...seeds.filter((seed) => !isOwn(seed)), ...remembered])
}

function askedIn(
  lastMembers: readonly LastMember[],
  self: Settings['self'],
  isOwn: (address: Address) => boolean,
): readonly Address[] {
  const others = othersIn(lastMembers, self, isOwn)
  const members = others.filter(({ isFormer }) => isFormer !== true)
  const further = others.filter(
    ({ isFormer, laterFounder }) => isFormer === true || laterFounder !== undefined,
  )
  return [...sample(members), ...further].map(({ address }) => address)
}

function othersIn(
  members: readonly LastMember[],
  { nodeId }: { readonly nodeId: string; readonly uid: Uid },
  isOwn: (address: Address) => boolean,
): readonly LastMember[] {
  return members.filter((member) => member.nodeId !== nodeId && !isOwn(member.address))
}

export function differing(addresses: readonly Address[]): readonly Address[] {
  return [...new Map(addresses.map((address) => [formatAddress(address), address])).values()]
}

/** As many as can be asked, chosen alike by everybody and not by their addresses: what is lost together often stands together. */
function sample<T extends Voter>(voters: readonly T[], passed = 0): readonly T[] {
  if (voters.length <= VOTERS_MAX) return voters
  const keys = new Map(voters.map((voter) => [voter, keyOf(voter.nodeId ?? formatAddress(voter.address))]))
  const byKey = (a: T, b: T) => (keys.get(a) as number) - (keys.get(b) as number)
  return voters.toSorted(byKey).slice(passed, passed + VOTERS_MAX)
}

function keyOf(name: string): number {
  let key = 0
  for (let i = 0; i < name.length; i++) key = mix(key ^ name.charCodeAt(i))
  return key
}
