/**
 * The settings, inputs and effects of the authority machine.
 * Rule numbers refer to docs/internals/rules.md.
 */

import type { Uid, UniqueAddress } from '../../../base/address.js'
import type { FormationFacts } from '../../../membership/founding/formation-facts.js'
import type { ClusterState } from '../../../membership/model/model.js'
import type { Message, Status } from './messages.js'
import type { QuorumRule } from './quorum.js'
import type { AuthorityRecord, TableCopies } from './record.js'

/** W2: what the control thread has noted of one peer. Times are on the node's clock, and infinite for never. */
export interface Echo {
  /** When the last ping was sent that the peer has echoed. */
  readonly echoedAtMs: number
  readonly runSinceMs: number
  /** How long ago this node last echoed the peer. */
  readonly answeredMs: number
}

/** The functions only read state of the node. */
export interface AuthoritySettings {
  readonly rule: QuorumRule
  readonly isDurable: boolean
  readonly hasArbiter: boolean
  /** The work of an unreachable member moves when its lease has ended, even if it is not downed. */
  readonly hasFastFailover: boolean
  /** By how much an NTP daemon can change the rate of this node's clock. It is 0 with the addon. */
  readonly slew: number
  /** D4: it has no disk, and nobody has accepted that it forgets a history. */
  readonly lacksMemory: boolean
  readonly formation: Pick<
    FormationFacts,
    'firstStart' | 'absenceOf' | 'isSeed' | 'countsOnlyDisks' | 'countedAmong'
  >
  /** U1: what this node's disk adds to its status while it has no record. */
  diskPast(): Pick<Status, 'awaits' | 'givenUp' | 'formerNodeIds'>
  /** W1 to W6. Undefined: this node has an arbiter, or its transport cannot echo. */
  readonly echoes?:
    | { readonly limitMs: number; read(uids: readonly Uid[]): readonly Echo[]; hasFrozen(): boolean }
    | undefined
  leaseMs(): number
  /** The lease time without R6. */
  longLeaseMs(): number
  /** True if the disk has refused the last write to the index. */
  isIndexBehind(): boolean
  /** The lowest term for a new election: it follows the date, and is above all known fencing tokens. */
  termMin(): number
  /** True if that incarnation is or was a member of this cluster. */
  isOwnCluster(uid: Uid): boolean
}

export type View = Pick<ClusterState, 'self' | 'members'>

/** What a voter keeps on disk. */
export interface VoterState {
  readonly id: string
  readonly promisedTerm: number
  readonly promisedTo: Uid
  readonly record?: AuthorityRecord | undefined
  readonly discarded: readonly string[]
}

/** What the arbiter's object holds (A9). */
export interface ArbiterValue {
  readonly coordinator: Uid
  readonly record: AuthorityRecord
}

export type ArbiterResult =
  | { readonly type: 'found'; readonly revision: string; readonly value: ArbiterValue }
  | { readonly type: 'absent' | 'conflict' }
  | { readonly type: 'failed'; readonly detail: string }

export type AuthorityInput =
  | { readonly type: 'view'; readonly view: View }
  /** A call is answered by one `reply` effect with the same `ticket`. */
  | { readonly type: 'message'; readonly from: Uid; readonly message: Message; readonly ticket: number }
  | { readonly type: 'status'; readonly from: Uid; readonly status: Status }
  /** That member has no handler for this protocol. */
  | { readonly type: 'unsupported'; readonly from: Uid }
  | { readonly type: 'stored'; readonly isWritten: boolean }
  | { readonly type: 'indexCopied'; readonly record: AuthorityRecord; readonly isCopied: boolean }
  | { readonly type: 'arbiter'; readonly result: ArbiterResult }
  /** All members that decline the coordinator's role (X2). */
  | { readonly type: 'declining'; readonly uids: ReadonlySet<Uid> }
  /** The allocator of units cannot use this term any more. */
  | { readonly type: 'endTerm'; readonly term: number }
  /** The next record of this term is to name these copies of the coordinator's table (B3). */
  | { readonly type: 'copies'; readonly copies: TableCopies }
  /** This incarnation is leaving, and from now on gives up its vote if the quorum is at risk (V2). */
  | { readonly type: 'mayRetire' }
  /** This incarnation is leaving, and must give up its vote now (V2). */
  | { readonly type: 'retire' }
  /** This incarnation has stopped all exclusive work for good. */
  | { readonly type: 'release' }
  /** The operator's override (A7c). */
  | { readonly type: 'force' }

export type AuthorityEffect =
  | { readonly type: 'send'; readonly to: Uid; readonly message: Message }
  | { readonly type: 'reply'; readonly ticket: number; readonly status: Status | undefined }
  /** Answered by `stored`. One is outstanding at most. */
  | { readonly type: 'store'; readonly state: VoterState }
  /** Answered by `indexCopied`. */
  | { readonly type: 'copyIndex'; readonly record: AuthorityRecord }
  /** Both are answered by `arbiter`. One is outstanding at most. */
  | { readonly type: 'readArbiter' }
  | { readonly type: 'writeArbiter'; readonly revision: string | undefined; readonly value: ArbiterValue }
  /** W2: replaces the previous one. `fromMs` is on the node's clock. */
  | {
      readonly type: 'ping'
      readonly witnesses: readonly UniqueAddress[]
      readonly fromMs: number
      readonly intervalMs: number
    }
  | { readonly type: 'committed'; readonly record: AuthorityRecord }
  /** All exclusive work on this node must stop now. */
  | { readonly type: 'leaseLost'; readonly cause: 'expired' | 'superseded' }

export type Emit = (effect: AuthorityEffect) => void
