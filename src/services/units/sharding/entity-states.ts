/**
 * What is kept of the entities of one shard: of those that run, so that they run again wherever the shard goes, and of those that rest until
 * their next message.
 *
 * As bytes, one after another: length of the name (16 bits, little endian), length of the state (32 bits), the name, the state. Those that rest
 * come last, and the first of them stands there twice: readers of 9bb8f11 and older, which know only entities that run, read the same ones.
 */
import type { UnitState } from '../lifecycle/state-writer.js'

/** As length: it runs, and has no state. */
const NOTHING_KEPT = 0xffff_ffff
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

  /** The last state that it has told. */
  of(id: string): State {
    return this.#running.get(id) ?? this.#resting.get(id)
  }

  /** It runs from now on, with the state that it had. */
  wake(id: string): void {
    if (this.#running.has(id)) return
    this.#running.set(id, this.#resting.get(id))
    this.#resting.delete(id)
    this.#revision += 1
  }

  /** The state of one that runs. */
  tell(id: string, state: State): void {
    const last = this.#running.get(id)
    if (this.#running.has(id) && isSame(last, state)) return
    this.#running.set(id, state && new Uint8Array(state))
    this.#revision += 1
  }

  /** It does not run any more; without a state nothing is kept of it. */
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
      bytes.writeUInt32LE(state?.length ?? NOTHING_KEPT, at + 2)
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
    const end = nameEnd + (length === NOTHING_KEPT ? 0 : length)
    const id = all.subarray(at + HEAD_BYTES, nameEnd).toString()
    yield [id, length === NOTHING_KEPT ? undefined : all.subarray(nameEnd, end)]
    at = end
  }
}
