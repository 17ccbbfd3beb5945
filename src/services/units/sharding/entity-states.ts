/**
 * The snapshot of one shard. Running entities restart when the shard moves; passivated (`resting`) ones start
 * with their next message.
 *
 * Each entry is: id length (16 bits, little endian), state length (32 bits), id, state. Passivated entities
 * come last, and the first of them is written twice as a marker. Release 0.1.0 reads them all as running.
 */
import type { UnitState } from '../lifecycle/state-writer.js'

/** The state length of a running entity without state. */
const NO_STATE = 0xffff_ffff
const HEAD_BYTES = 6

type State = Uint8Array | undefined

export class EntityStates implements UnitState {
  readonly #running = new Map<string, State>()
  readonly #resting = new Map<string, State>()
  #revision = 0

  constructor(kept: Uint8Array | undefined) {
    let isResting = false
    for (const [id, state] of kept === undefined ? [] : readAll(kept)) {
      if (this.#running.delete(id)) isResting = true
      if (isResting) this.#resting.set(id, state)
      else this.#running.set(id, state)
    }
  }

  get revision(): number {
    return this.#revision
  }

  get running(): Iterable<string> {
    return this.#running.keys()
  }

  get resting(): Iterable<string> {
    return this.#resting.keys()
  }

  get restingCount(): number {
    return this.#resting.size
  }

  /** The entity's last recorded state. */
  of(id: string): State {
    return this.#running.get(id) ?? this.#resting.get(id)
  }

  /** Marks the entity as running, with its previous state. */
  wake(id: string): void {
    if (this.#running.has(id)) return
    this.#running.set(id, this.#resting.get(id))
    this.#resting.delete(id)
    this.#revision += 1
  }

  /** Records the state of a running entity. */
  tell(id: string, state: State): void {
    const last = this.#running.get(id)
    if (this.#running.has(id) && isSame(last, state)) return
    this.#running.set(id, state && new Uint8Array(state))
    this.#revision += 1
  }

  /** Marks the entity as passivated. One without state is removed. */
  rest(id: string, state: State): void {
    const wasKnown = this.#running.delete(id)
    if (state !== undefined) this.#resting.set(id, new Uint8Array(state))
    if (wasKnown || state !== undefined) this.#revision += 1
  }

  bytes(): Uint8Array {
    const [first] = this.#resting
    const all = [...this.#running, ...(first === undefined ? [] : [first]), ...this.#resting]
    const length = all.reduce(
      (sum, [id, state]) => sum + HEAD_BYTES + Buffer.byteLength(id) + (state?.length ?? 0),
      0,
    )
    const bytes = Buffer.allocUnsafe(length)
    let at = 0
    for (const [id, state] of all) {
      const nameBytes = bytes.write(id, at + HEAD_BYTES)
      bytes.writeUInt16LE(nameBytes, at)
      bytes.writeUInt32LE(state?.length ?? NO_STATE, at + 2)
      at += HEAD_BYTES + nameBytes
      if (state !== undefined) bytes.set(state, at)
      at += state?.length ?? 0
    }
    return bytes
  }
}

function isSame(a: State, b: State): boolean {
  return a === undefined || b === undefined ? a === b : Buffer.compare(a, b) === 0
}

function* readAll(kept: Uint8Array): Generator<readonly [id: string, state: State]> {
  const all = Buffer.from(kept.buffer, kept.byteOffset, kept.length)
  for (let at = 0; at < all.length; ) {
    const nameEnd = at + HEAD_BYTES + all.readUInt16LE(at)
    const length = all.readUInt32LE(at + 2)
    const end = nameEnd + (length === NO_STATE ? 0 : length)
    const id = all.subarray(at + HEAD_BYTES, nameEnd).toString()
    yield [id, length === NO_STATE ? undefined : all.subarray(nameEnd, end)]
    at = end
  }
}
