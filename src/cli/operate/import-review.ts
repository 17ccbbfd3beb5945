/** Has the cluster check the pages of an import, and reports its findings by line number. */
import type { ImportFinding } from '../../cluster/entity-operator.js'
import { printable } from '../../operate/control-socket/client.js'
import { type EntityPage, sourceText } from './entity-file.js'
import { OperatorError, wrongUsage } from './operator-error.js'

/** The ranges of lines in one warning. */
const RANGES_LISTED = 20

export class ImportReview {
  #migrated: [first: number, last: number][] = []
  #version = 0

  constructor(
    private readonly path: string,
    private readonly findingsOf: (page: EntityPage) => Promise<readonly ImportFinding[]>,
  ) {}

  /** Rejects with `OperatorError` if a line is refused. */
  async check(page: EntityPage): Promise<void> {
    const { entities, lineNumbers } = page
    if (entities.length === 0) return
    const findings = await this.findingsOf(page).catch((error) => this.#onError(error, lineNumbers))
    for (const { index, fault, migratesTo = 0 } of findings) {
      const line = lineNumbers[index]!
      if (fault !== undefined)
        throw wrongUsage(
          `line ${line} of ${sourceText(this.path)} cannot be imported: ${printable('', fault)}`,
        )
      if (migratesTo !== this.#version || this.#migrated.length >= RANGES_LISTED) this.flush()
      this.#version = migratesTo
      const last = this.#migrated.at(-1)
      if (last?.[1] === line - 1) last[1] = line
      else this.#migrated.push([line, line])
    }
  }

  /** Prints the pending warning. */
  flush(): void {
    const ranges = this.#migrated.map(([first, last]) => (first === last ? first : `${first}-${last}`))
    this.#migrated = []
    if (ranges.length === 0) return
    const lines = ranges.length === 1 && typeof ranges[0] === 'number' ? 'line' : 'lines'
    warn(
      `${lines} ${ranges.join(', ')} will be migrated to version ${this.#version}. A line without a version has version 0. If a state already has the current form, set "version":${this.#version} in its line`,
    )
  }

  #onError(error: unknown, lineNumbers: readonly number[]): never {
    if (!(error instanceof OperatorError)) throw error
    const what = `${sourceText(this.path)} could not be checked up to line ${lineNumbers.at(-1)}`
    throw new OperatorError(`${what}: ${error.message}`, error.code, error.exit)
  }
}

export function warn(text: string): void {
  process.stderr.write(`warning: ${text}\n`)
}
