/** Authority machines whose network and disks take no time. */
import type { Member } from '../../../src/membership/model/model.js'
import { AuthorityMachine } from '../../../src/services/authority/protocol/machine.js'
import type {
  AuthorityInput,
  AuthoritySettings,
} from '../../../src/services/authority/protocol/machine-io.js'
import { MAJORITY } from '../../../src/services/authority/protocol/quorum.js'
import type { AuthorityRecord } from '../../../src/services/authority/protocol/record.js'
import { aMember } from '../../support/members.js'

export const LEASE_MS = 1000
/** No time passes within one exchange, so a livelock would otherwise hang the test. */
const INPUTS_MAX = 10_000
const SETTINGS: Omit<AuthoritySettings, 'leaseMs' | 'longLeaseMs' | 'hasFastFailover'> = {
  rule: MAJORITY,
  isDurable: true,
  hasArbiter: false,
  isIndexBehind: () => false,
  lacksMemory: false,
  slew: 0,
  // The witnesses keep no lease.
  echoes: { limitMs: 0, read: () => [], hasFrozen: () => true },
  diskPast: () => ({}),
  formation: {
    firstStart: () => ({ isAllowed: true, missingSeeds: [], isForced: false }),
    countsOnlyDisks: () => false,
    countedAmong: (members) => members,
    absenceOf: () => ({ refusedForMs: undefined, isUndiscovered: false }),
    isSeed: () => true,
  },
  termMin: () => 1,
  isOwnCluster: () => true,
}

export class Voters {
  readonly members: readonly Member[]
  readonly machines: AuthorityMachine[]
  /** The nodeIds of the members that receive no messages. */
  readonly deaf = new Set<string>()
  /** The nodeIds of the members whose answers are held until `deliverLate`. */
  readonly late = new Set<string>()
  readonly #held: [at: number, AuthorityInput][] = []
  /** The nodeIds of the members whose disks refuse the index. */
  readonly failing = new Set<string>()
  /** The nodeIds of the members whose disks never finish a write. */
  readonly hung = new Set<string>()
  /** The lease time that all members ask for. */
  leaseMs = LEASE_MS
  /** Undefined: it equals `leaseMs`. */
  longLeaseMs: number | undefined
  /** The nodeIds of the members whose answers lack the fields of R5 and R7. */
  readonly outdated = new Set<string>()
  /** The record of the latest index copy. */
  copying: AuthorityRecord | undefined
  nowMs = 0

  /** All machines start with the record `stored` on their disks. */
  constructor(count = 5, stored?: AuthorityRecord, hasFastFailover = false) {
    this.members = Array.from({ length: count }, (_, at) => aMember(at + 1))
    this.machines = this.members.map(
      ({ nodeId }) =>
        new AuthorityMachine(
          {
            ...SETTINGS,
            leaseMs: () => this.leaseMs,
            longLeaseMs: () => this.longLeaseMs ?? this.leaseMs,
            hasFastFailover,
            isIndexBehind: () => this.failing.has(nodeId),
          },
          { id: nodeId, promisedTerm: stored?.term ?? 0, promisedTo: '', discarded: [], record: stored },
        ),
    )
  }

  show(members: readonly Member[]): void {
    for (const self of members)
      if (self.reachability === 'reachable')
        this.submit(self.upNumber - 1, { type: 'view', view: { self, members } })
  }

  /** The coordinator hears all members before it begins a change, because a leaver begins none. */
  joinTogether(members: readonly Member[]): void {
    this.show(members.map((member) => ({ ...member, status: 'leaving' })))
    this.advance(2 * LEASE_MS)
    this.show(members)
    this.advance(LEASE_MS)
  }

  advance(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += 10)
      for (const at of this.machines.keys()) this.submit(at)
  }

  deliverLate(): void {
    this.late.clear()
    for (const answer of this.#held.splice(0)) this.submit(...answer)
  }

  endCopy(isCopied: boolean): void {
    this.submit(0, { type: 'indexCopied', record: this.copying!, isCopied })
  }

  submit(...first: [at: number, ...AuthorityInput[]]): void {
    const queue = [first]
    for (const [at, ...inputs] of queue) {
      if (queue.length > INPUTS_MAX) throw new Error('the machines do not come to rest')
      const { uid: from, nodeId } = this.members[at]!
      for (const effect of this.machines[at]?.handle(inputs, this.nowMs) ?? []) {
        if (effect.type === 'send') {
          const to = this.members.findIndex(({ uid }) => uid === effect.to)
          if (this.deaf.has(this.members[to]!.nodeId)) continue
          queue.push([to, { type: 'message', from, message: effect.message, ticket: at }])
        } else if (effect.type === 'reply' && effect.status !== undefined) {
          const target = this.late.has(nodeId) ? this.#held : queue
          const omitted = this.outdated.has(nodeId) && { quietMs: undefined, hasFastFailover: undefined }
          target.push([effect.ticket, { type: 'status', from, status: { ...effect.status, ...omitted } }])
        } else if (effect.type === 'store' && !this.hung.has(nodeId))
          queue.push([at, { type: 'stored', isWritten: true }])
        else if (effect.type === 'copyIndex') this.copying = effect.record
      }
    }
  }
}
