/** The dial state of one address: connects, watches, probes and backoff. `dialler.ts` has the logic. */
import { type Address, formatAddress, type Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { Connection } from './connection.js'
import type { Watch } from './watch.js'

/** A pending check of whether an incarnation still answers at the address. */
export interface Probe {
  firstRefusedMs: number | undefined
  /** The earliest time for this probe's next dial. */
  notBeforeMs: number
  /** Whether a dial has started since the probe was requested. */
  dialed: boolean
}

export class Target {
  readonly key: string
  connectWanted = false
  /** The incarnation that `connect` named. */
  expected: Uid | undefined
  readonly watches = new Map<Uid, Watch>()
  readonly probes = new Map<Uid, Probe>()

  dialing: Connection | undefined
  /** The uid that refused permanently. Only pending probes dial until a command names a different uid. */
  blockedBy: Uid | undefined
  backoffMs = 0
  attempts = 0
  notBeforeMs = Number.NEGATIVE_INFINITY
  lastDialMs = Number.NEGATIVE_INFINITY
  /** Until then, messages are presumed to wait for the dials to this address. */
  awaitedUntilMs = 0
  /** When the current run of refused connections began. */
  firstRefusedMs: number | undefined
  /** Since the last freeze check began, a dial was connected at its deadline, or a link has come up. */
  hasAccepted = false
  supersededInRow = 0
  /** The incarnation that last completed a dial to this address. */
  lastUid: Uid | undefined
  /** The incarnation whose link was dialled here, since the last `connect` for any incarnation. */
  linkedUid: Uid | undefined
  /** The incarnation that answered the last dial instead of the expected one. */
  unexpectedUid: Uid | undefined
  /** The highest dial number reported by a `superseded` refusal from this address. */
  dialMax = 0
  readonly deadline: Deadline

  constructor(
    readonly address: Address,
    makeRun: (target: Target) => () => void,
  ) {
    this.key = formatAddress(address)
    this.deadline = new Deadline(makeRun(this))
  }

  get isIdle(): boolean {
    return (
      !this.connectWanted && this.watches.size === 0 && this.probes.size === 0 && this.dialing === undefined
    )
  }

  /** Whether a link to `uid`, which advertises `addressKey`, concerns this target. */
  refersTo(uid: Uid, addressKey: string | undefined): boolean {
    return this.key === addressKey || this.lastUid === uid || this.expected === uid || this.watches.has(uid)
  }
}
