/** Prints each kind of warning once, however many nodes emit it, and counts the repetitions. */

/** A warning of a child process, from `process.emitWarning`. */
export interface ProcessWarning {
  /** The warning's code, or else its name. */
  readonly code: string
  readonly message: string
  readonly detail?: string | undefined
}

/** Further kinds are only counted. */
const KINDS_MAX = 64
/** The start of a message gives its cause. The rest often lists members. */
const KEY_LENGTH = 60

export class RepeatedWarnings {
  readonly #kinds = new Set<string>()
  readonly #hidden = new Map<string, number>()

  constructor(private readonly print: (text: string) => void) {}

  add({ code, message, detail }: ProcessWarning): void {
    // Warnings of one kind differ in node ids, uids, addresses and times.
    const kind = `${code} ${message.replace(/\b[a-f]*\d[\da-f.]*/g, '#').slice(0, KEY_LENGTH)}`
    const isKnown = this.#kinds.has(kind)
    if (isKnown || this.#kinds.size >= KINDS_MAX) {
      const name = isKnown ? code : 'of other kinds'
      this.#hidden.set(name, (this.#hidden.get(name) ?? 0) + 1)
      return
    }
    this.#kinds.add(kind)
    this.print(`Warning [${code}]: ${message}${detail === undefined ? '' : `\n${detail}`}`)
  }

  /** Prints the counts of the warnings that were not shown since the last summary. */
  summarise(): void {
    const counts = [...this.#hidden].map(([name, count]) => `${count} ${name}`)
    if (counts.length > 0) this.print(`Repeated warnings that were not shown: ${counts.join(', ')}`)
    this.#hidden.clear()
  }
}
