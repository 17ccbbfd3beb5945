/**
 * Records the latest outcome of dialling each address: refused (no node of this cluster listens there),
 * rejected (the handshake failed), silent, or answered by a node. Founding needs the difference: a series of
 * refusals shows that a contact is gone, whereas a silent one may be running behind a partition.
 */
import { type Address, addressKey, sameAddress, type UniqueAddress } from '../../base/address.js'

/** A refusal is evidence for this long. Addresses of interest are dialled every second. */
const REFUSAL_VALID_MS = 3000

/** Refusals further apart than the transport's longest default back-off do not form one series. */
const REFUSAL_GAP_MAX_MS = 12_000

/** Beyond this, the entry that was updated longest ago is dropped. */
const ENTRIES_MAX = 2048

interface Outcome {
  readonly refused?: { readonly sinceMs: number; readonly lastMs: number }
  readonly isRejected?: boolean
  readonly peer?: UniqueAddress
}

export class DialLog {
  private readonly outcomes = new Map<string, Outcome>()
  private readonly ownAddresses: Address[]
  private nextSweepMs = 0

  constructor(self: Address) {
    this.ownAddresses = [self]
  }

  get size(): number {
    return this.outcomes.size
  }

  /** `isAnswered`: a process listens there, and the handshake failed. */
  failed(address: Address, isRefused: boolean, isAnswered: boolean, nowMs: number): void {
    if (nowMs >= this.nextSweepMs) this.sweep(nowMs)
    if (!isRefused) return this.record(address, { isRejected: isAnswered })
    const last = this.get(address)?.refused
    const continues = last !== undefined && nowMs <= last.lastMs + REFUSAL_GAP_MAX_MS
    this.record(address, { refused: { sinceMs: continues ? last.sinceMs : nowMs, lastMs: nowMs } })
  }

  /** `peer` answered a dial to `address`, which may differ from the address that it advertises. */
  answered(address: Address, peer: UniqueAddress): void {
    this.record(address, { peer })
  }

  linkUp({ address }: UniqueAddress): void {
    if (this.outcomes.size > 0) this.outcomes.delete(addressKey(address))
  }

  /** A dial to `address` reached this node itself. */
  selfFound(address: Address): void {
    if (!this.isOwn(address)) this.ownAddresses.push(address)
  }

  isOwn(address: Address): boolean {
    return this.ownAddresses.some((own) => sameAddress(own, address))
  }

  /** The advertised address of the node that last answered at `address`; otherwise `address` itself. */
  resolve(address: Address): Address {
    if (this.isOwn(address)) return this.ownAddresses[0] as Address
    return this.get(address)?.peer?.address ?? address
  }

  /** The current series of refusals. Undefined unless the latest dial was refused, and recently. */
  refusals(address: Address, nowMs: number): Outcome['refused'] {
    const refused = this.get(address)?.refused
    return refused !== undefined && nowMs <= refused.lastMs + REFUSAL_VALID_MS ? refused : undefined
  }

  /** The time from the first to the latest refusal of that series. */
  refusedForMs(address: Address, nowMs: number): number | undefined {
    const refused = this.refusals(address, nowMs)
    return refused && refused.lastMs - refused.sinceMs
  }

  /** F4 (docs/internals/rules.md): the handshake failed, for example over a secret or a certificate. */
  isRejected(address: Address): boolean {
    return this.get(address)?.isRejected === true
  }

  /** Drops the outcomes that no query can distinguish from a missing one: silence and expired refusals. */
  private sweep(nowMs: number): void {
    this.nextSweepMs = nowMs + REFUSAL_GAP_MAX_MS
    for (const [key, { refused, isRejected, peer }] of this.outcomes) {
      const mayContinue = refused !== undefined && nowMs <= refused.lastMs + REFUSAL_GAP_MAX_MS
      if (!mayContinue && isRejected !== true && peer === undefined) this.outcomes.delete(key)
    }
  }

  private get(address: Address): Outcome | undefined {
    return this.outcomes.get(addressKey(address))
  }

  private record(address: Address, outcome: Outcome): void {
    const { outcomes } = this
    const key = addressKey(address)
    outcomes.delete(key)
    outcomes.set(key, outcome)
    if (outcomes.size > ENTRIES_MAX) outcomes.delete(outcomes.keys().next().value as string)
  }
}
