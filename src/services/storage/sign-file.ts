/** When a process was last alive, for the next one. It is not synced: a sign that is lost only makes that one wait longer. */
import { readFile, rename, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { machineClock } from '../../platform/host-clock.js'
import { makeFolder } from './durable-file.js'
import { type OnFault, WriteWatch } from './faults.js'

export class SignFile {
  readonly #path: string
  readonly #watch: WriteWatch
  readonly #clock = machineClock()
  #writing: Promise<void> | undefined

  constructor(path: string, onFault: OnFault) {
    this.#path = path
    this.#watch = new WriteWatch(path, onFault)
  }

  /** Infinite where it is missing, damaged, or of the future. */
  async ageMs(): Promise<number> {
    try {
      const givenMs = this.#clock.translate(JSON.parse(await readFile(this.#path, 'utf8')))
      const ageMs = this.#clock.now().monotonicMs - givenMs
      return ageMs >= 0 ? ageMs : Number.POSITIVE_INFINITY
    } catch {
      return Number.POSITIVE_INFINITY
    }
  }

  give(): void {
    const done = () => {
      this.#writing = undefined
    }
    // A failure is told by the watch.
    this.#writing ??= this.#watch.over(() => this.#put()).then(done, done)
  }

  async settled(): Promise<void> {
    await this.#writing
  }

  async #put(): Promise<void> {
    await makeFolder(dirname(this.#path))
    await writeFile(`${this.#path}.new`, JSON.stringify(this.#clock.now()))
    await rename(`${this.#path}.new`, this.#path)
  }
}
