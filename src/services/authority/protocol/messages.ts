/**
 * What members send each other. The coordinator sends calls, and each member answers with its status.
 * Rule numbers refer to docs/internals/rules.md.
 */
import { type Address, formatAddress, type Uid } from '../../../base/address.js'
import type { Stamp } from './record.js'
import type { RecordPatch } from './record-patch.js'

export const WAIT_REASONS = ['voters', 'seeds', 'members', 'formerMembers', 'arbiter'] as const

/** Why the coordinator cannot grant leases. */
export interface Wait {
  readonly reason: (typeof WAIT_REASONS)[number]
  /** The first few of the nodes that it waits for. A seed has no `nodeId`. */
  readonly missing: readonly {
    readonly address: string
    readonly nodeId?: string | undefined
    readonly isDurable?: boolean | undefined
  }[]
  readonly missingCount: number
  /** For `arbiter`: what is wrong with the store. For `seeds`: the address of another cluster. */
  readonly detail?: string | undefined
  /** Narrows `seeds` and `members`. See `AuthorityWait`. */
  readonly cause?: 'noDisk' | 'noLeases' | undefined
}

/** U1: a former member that had a `dataDir`. */
export interface FormerDisk {
  readonly nodeId: string
  readonly address: Address
  /** Identifies the cluster in which it was last seen. */
  readonly founder?: Uid | undefined
}

export const MISSING_LISTED_MAX = 16

export type Missing = Omit<Wait['missing'][number], 'address'> & { readonly address: Address }

export function waitFor(reason: Wait['reason'], nodes: readonly Missing[], detail?: string): Wait {
  const missing = nodes
    .slice(0, MISSING_LISTED_MAX)
    .map(({ nodeId, address, isDurable }) => ({ nodeId, address: formatAddress(address), isDurable }))
  return { reason, missing, missingCount: nodes.length, detail }
}

interface Round {
  /** Rises with each round. A status with this number was written after the round began. */
  readonly round: number
  /** The coordinator's record. A member returns its own only if that is newer or of another history. */
  readonly stamp?: Stamp | undefined
  /** That record, if the member lacks it. */
  readonly patch?: RecordPatch | undefined
}

/**
 * A candidate asks for the promise of a term (A1). Without a `term` it only collects statuses, like Raft's
 * pre-vote.
 */
export interface Prepare extends Round {
  readonly type: 'prepare'
  readonly term?: number | undefined
  readonly wait?: Wait | undefined
  /** A member that differs in having an arbiter. No member votes while it stays. The name is a key on the wire. */
  readonly legacy?: Uid | undefined
}

/** A3, A5. Replicates the record, and asks the member to confirm its term. */
export interface Accept extends Round {
  readonly type: 'accept'
  readonly stamp: Stamp
  readonly isCommitted: boolean
  /** Histories that lose against this one. Their voters give them up (A8). */
  readonly losers: readonly string[]
  /** All members are leaving and have released their leases, so no vote is needed any more. */
  readonly isShutDown: boolean
  /** The new voters that keep a change of voters from finishing (A4). */
  readonly stuck?: Wait | undefined
}

export type Call = Prepare | Accept

/** The coordinator grants or renews a lease (A5). */
export interface Grant {
  readonly type: 'grant'
  readonly history: string
  readonly term: number
  /** The term of the holder's entry in the record. If it changes, the holder aborts its work. */
  readonly since: number
  /** The holder's own `Status.sentAtMs`. The lease runs from then. */
  readonly requestedAtMs: number
  readonly leaseMs: number
  /** W1: the id of the witnesses that may keep this lease valid. */
  readonly witnesses?: string | undefined
}

/** Asks the coordinator to call the sender now. */
export interface Wake {
  readonly type: 'wake'
}

/** R8: the sender's process is exiting, and has stopped all exclusive work. */
export interface Exit {
  readonly type: 'exit'
}

export type Message = Call | Grant | Wake | Exit

/** The answer to every call. It doubles as a lease request. A durable voter's votes are on disk (A2). */
export interface Status {
  readonly round: number
  readonly sentAtMs: number
  readonly id: string
  readonly isDurable: boolean
  readonly promisedTerm: number
  readonly promisedTo: Uid
  readonly stamp?: Stamp | undefined
  readonly record?: RecordPatch | undefined
  /** Histories whose record this member has discarded, to use an arbiter. */
  readonly discarded: readonly string[]
  /** The member's own choice of coordinator. */
  readonly follows?: Uid | undefined
  /** The lowest term that is above all fencing tokens which this member knows. */
  readonly termMin: number
  /** The member has stopped all work for good (A6). */
  readonly isReleased: boolean
  /** On this member, an operator has allowed a new history (A7c). */
  readonly force?: 'operator' | undefined
  /** D4: it would forget a history in a restart, and nobody has accepted that risk. */
  readonly lacksMemory?: boolean | undefined
  /** U1, from a member without a record: the disks that it waits for, and the former nodeIds of its own. */
  readonly awaits?: readonly FormerDisk[] | undefined
  readonly formerNodeIds?: readonly string[] | undefined
  /** U2: the nodeIds of downed disks that no member needs to wait for, after an override or their return. */
  readonly givenUp?: readonly string[] | undefined
  /** Its disk refuses or delays a write, so the votes above are behind. */
  readonly isDiskBehind: boolean
  /** Its disk hangs, or has refused the last write to the index or of its votes. */
  readonly isIndexBehind?: boolean | undefined
  /** It is leaving, and gives up its vote although it still works (V2). */
  readonly isRetiring?: boolean | undefined
  /** R5: it has answered no `accept` for at least this long. */
  readonly quietMs?: number | undefined
  /** R7: it follows R4, and accepts that its work moves while it is only unreachable. */
  readonly hasFastFailover?: boolean | undefined
  /** R7, W6: it pings its witnesses, and can be one. */
  readonly hasEchoes?: boolean | undefined
  /** W4, from a witness: the revoked holders that it has not echoed for longer than an echo counts. */
  readonly silent?: readonly Uid[] | undefined
  /** W5: the id of the witnesses on which its lease rests. */
  readonly witnesses?: string | undefined
}
