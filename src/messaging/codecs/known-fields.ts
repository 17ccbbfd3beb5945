/**
 * Applies a schema at the sender, and removes the fields that it does not know.
 *
 * The receiver applies the schema too, so the schema's result cannot be sent: a transform would run twice. The
 * sender therefore keeps its own values. It removes a field if the result lacks that field, and if the schema has
 * the same result without it. A field that a transform renames fails the second test, and stays.
 */
import { andThen, type NowOrLater } from '../../base/platform/now-or-later.js'
import type { MessageIssue } from '../invalid-message.js'
import { differences, isJsonPart, mayHideData, prune, WATCHED, watchReads } from './field-walks.js'

/** The most fields that are tested one by one for one value, and the most that are remembered as needed. */
const TESTED_PATHS_MAX = 256
/** A generated default, such as a random choice of two, may repeat itself for some runs of the schema. */
const RERUNS_MAX = 8

const RESHAPED: MessageIssue = {
  message:
    'the schema reshapes the value, so its unknown fields cannot be removed. Move that transform out of the schema',
  path: [],
}

export interface SchemaSteps {
  /** Returns a value as the receiver would decode it. It may share objects with `value`, unless `mustCopy` is set. */
  decoded(value: unknown, mustCopy: boolean): unknown
  /** Returns the schema's result. Throws or rejects if the value is invalid. */
  validate(value: unknown): NowOrLater<unknown>
  refuse(issues: readonly MessageIssue[]): Error
  /** True if the schema never changes its input, and if it ignores every field that its result lacks. */
  onlyDropsFields(): boolean
  /** An `undefined` field counts as absent, as in JSON. */
  readonly isJson: boolean
}

/** Yields each result of the schema, and gets it back once it has settled. */
type Validations<T> = Generator<NowOrLater<unknown>, T, unknown>

export class KnownFields {
  readonly #steps: SchemaSteps
  /** The paths that the schema has needed although its result lacked them. Speed: they are not tested again. */
  readonly #needed = new Set<string>()

  constructor(steps: SchemaSteps) {
    this.#steps = steps
  }

  /** Returns the value without unknown fields. Throws or rejects if it is invalid. */
  readonly conform = (value: unknown): NowOrLater<unknown> => {
    const steps = this.#steps
    if (!steps.onlyDropsFields()) return this.#conformCopy(steps.decoded(value, true))
    const given = steps.decoded(value, false)
    return andThen(steps.validate(given), (result) =>
      steps.isJson && isJsonPart(result, given) ? result : prune(given, result, () => true).value,
    )
  }

  /** Speed: most results keep every field. They need no generator, which V8 is slow to compile. */
  #conformCopy(given: unknown): NowOrLater<unknown> {
    return andThen(this.#validateCopy(given), (result) =>
      this.#steps.isJson && isJsonPart(given, result) ? given : run(this.#conformByTests(given, result)),
    )
  }

  *#conformByTests(given: unknown, result: unknown): Validations<unknown> {
    const trial = { given, result, generated: new Set<string>() }
    const isUnneeded = (path: string) => !this.#needed.has(path)
    let pruned = prune(given, result, isUnneeded)
    if (pruned.hasRemoved && !(yield* this.#canOmit(isUnneeded, pruned.value, trial))) {
      const unknown = yield* this.#findUnknown(trial)
      pruned = prune(given, result, (path) => unknown.has(path))
    }
    if (pruned.isUncertain) throw this.#steps.refuse([RESHAPED])
    return pruned.hasRemoved ? pruned.value : given
  }

  /** Removes one path after another, and returns those that the schema can do without. */
  *#findUnknown(trial: Trial): Validations<Set<string>> {
    const { given, result } = trial
    const unknown = new Set<string>()
    const isUnknown = (path: string) => unknown.has(path)
    let { absent } = prune(given, result, isUnknown)
    let tests = 0
    for (const path of [...absent]) {
      // A path is gone once a field around it is removed.
      if (this.#needed.has(path) || !absent.has(path)) continue
      if (++tests > TESTED_PATHS_MAX) throw this.#steps.refuse([RESHAPED])
      unknown.add(path)
      const pruned = prune(given, result, isUnknown)
      if (yield* this.#canOmit(isUnknown, pruned.value, trial)) absent = pruned.absent
      else {
        unknown.delete(path)
        if (this.#needed.size < TESTED_PATHS_MAX) this.#needed.add(path)
      }
    }
    return unknown
  }

  /**
   * True if the schema can do without the fields that `candidate` lacks. A private field or a closure may have taken
   * an optional one unseen. So for such a result, the schema must also accept an invalid value in their place, and
   * must not read them by name.
   */
  *#canOmit(omits: (path: string) => boolean, candidate: unknown, trial: Trial): Validations<boolean> {
    if (!(yield* this.#hasSameResult(candidate, trial))) return false
    const { given, result } = trial
    if (!mayHideData(result)) return true
    if (!(yield* this.#hasSameResult(prune(given, result, omits, Number.NaN).value, trial))) return false
    const watched = this.#steps.decoded(prune(given, result, omits, WATCHED).value, true)
    const wasRead = watchReads(watched)
    try {
      yield this.#steps.validate(watched)
    } catch {
      // A strict schema refuses the decoy. The reads so far still count.
    }
    return !wasRead()
  }

  /** Ignores the parts of the result that also differ between two runs on the same value. */
  *#hasSameResult(candidate: unknown, { given, result, generated }: Trial): Validations<boolean> {
    let changed: string[]
    try {
      changed = [...differences(result, yield this.#validateCopy(candidate))]
    } catch {
      return false
    }
    for (let reruns = 0; !changed.every((path) => generated.has(path)); reruns++) {
      if (reruns === RERUNS_MAX) return false
      for (const path of differences(result, yield this.#validateCopy(given))) generated.add(path)
    }
    return true
  }

  /** Some libraries and transforms change their input. */
  #validateCopy(value: unknown): NowOrLater<unknown> {
    return this.#steps.validate(this.#steps.decoded(value, true))
  }
}

interface Trial {
  readonly given: unknown
  readonly result: unknown
  /** The paths at which the schema generates values, such as ids and times. */
  readonly generated: Set<string>
}

/** Stays synchronous as long as the schema does. */
function run<T>(validations: Validations<T>, first = validations.next()): NowOrLater<T> {
  let step = first
  while (step.done !== true && !(step.value instanceof Promise)) step = validations.next(step.value)
  if (step.done === true) return step.value
  return (step.value as Promise<unknown>).then(
    (result) => run(validations, validations.next(result)),
    (error) => run(validations, validations.throw(error)),
  )
}
