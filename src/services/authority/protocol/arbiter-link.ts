/**
 * What this node knows of the arbiter's object: the external value whose compare-and-swap replaces the quorum
 * of voters (A9). `Candidate` and `Coordinator` read and write through it. At most one operation is in
 * flight. Rule numbers refer to docs/internals/rules.md.
 */
import type { ArbiterResult, ArbiterValue, Emit } from './machine-io.js'

export class ArbiterLink {
  /** False before the first read, and after a conflict or a failure. */
  isKnown = false
  /** Undefined: the object does not exist. */
  value: ArbiterValue | undefined
  /** When this node first saw the current revision. */
  changedAtMs = 0
  /** The round in which the last successful write was sent. */
  writtenRound = -1
  /** Why the last operation failed. */
  failure: string | undefined
  #revision: string | undefined
  #inFlight: { readonly writeRound?: number } | undefined
  #readAtMs = Number.NEGATIVE_INFINITY

  constructor(private readonly emit: Emit) {}

  get isBusy(): boolean {
    return this.#inFlight !== undefined
  }

  /** Reads at most once per `intervalMs`. Returns when the next read is allowed. */
  read(nowMs: number, intervalMs: number): number {
    if (!this.isBusy && nowMs >= this.#readAtMs + intervalMs) {
      this.#inFlight = {}
      this.#readAtMs = nowMs
      this.emit({ type: 'readArbiter' })
    }
    return this.#readAtMs + intervalMs
  }

  /** Writes once per round. Safety: the write succeeds only if the object still holds `this.value`. */
  write(value: ArbiterValue, round: number): void {
    if (this.isBusy || !this.isKnown || round <= this.writtenRound) return
    this.#inFlight = { writeRound: round }
    this.emit({ type: 'writeArbiter', revision: this.#revision, value })
  }

  receive(result: ArbiterResult, nowMs: number): void {
    const writeRound = this.#inFlight?.writeRound
    this.#inFlight = undefined
    this.isKnown = result.type === 'found' || result.type === 'absent'
    if (result.type === 'failed') this.failure = result.detail
    // A store that allows reads can still refuse writes, so only a change of the object ends a failure.
    const found = result.type === 'found' ? result : undefined
    if (!this.isKnown || found?.revision === this.#revision) return
    this.failure = undefined
    this.changedAtMs = nowMs
    this.#revision = found?.revision
    this.value = found?.value
    this.writtenRound = writeRound ?? this.writtenRound
  }
}
