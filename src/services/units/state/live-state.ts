/**
 * The typed state of one running entity, singleton or job. It knows whether the state needs a save. User code
 * modifies the state in place, so a change is detected by encoding it and comparing the bytes.
 */
import type { UnitContext } from '../unit.js'
import type { StateFormat } from './state-format.js'

interface Version {
  readonly bytes: Uint8Array
  /** The bytes, once they have passed the check. */
  readonly checked: Uint8Array | Promise<Uint8Array>
  isSaved: boolean
}

export class LiveState {
  /** The object that user code modifies. */
  value: object
  readonly #format: StateFormat
  readonly #owner: string
  /** The last snapshot that was taken, by `save` or by the periodic timer. */
  #latest: Version | undefined
  /** The last snapshot that passed the check. */
  #lastValidBytes: Uint8Array | undefined

  constructor(format: StateFormat, owner: string, value: object) {
    this.#format = format
    this.#owner = owner
    this.value = value
  }

  /** Throws or rejects with `ERR_SKEIN_INVALID_STATE`. */
  snapshot(): Uint8Array | Promise<Uint8Array> {
    return this.#currentVersion().checked
  }

  /** Saves the state unless this instance has already saved it. `canUndo`: an invalid state is reverted. */
  async save(context: UnitContext, canUndo: boolean): Promise<void> {
    let version: Version
    try {
      version = this.#currentVersion()
      await version.checked
    } catch (error) {
      if (canUndo && this.#lastValidBytes !== undefined)
        this.value = await this.#format.decode(new Uint8Array(this.#lastValidBytes), this.#owner)
      throw error
    }
    if (version.isSaved) return
    await context.save()
    version.isSaved = true
  }

  #currentVersion(): Version {
    const bytes = this.#format.encode(this.value, this.#owner)
    if (this.#latest !== undefined && Buffer.compare(bytes, this.#latest.bytes) === 0) return this.#latest
    const accept = () => {
      this.#lastValidBytes = bytes
      return bytes
    }
    const check = this.#format.check(this.value, bytes, this.#owner)
    this.#latest = {
      bytes,
      checked: check instanceof Promise ? check.then(accept) : accept(),
      isSaved: false,
    }
    return this.#latest
  }
}
