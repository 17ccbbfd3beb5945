/**
 * Fits one stored state to the current declaration. It adds the fields that a release has added, and finds those that
 * the schema omits. It refuses to guess where a field may have been renamed.
 */
import type { Refuse } from '../../../messaging/codecs/shape.js'
import { type FieldChanges, fieldAt, type Gap, lacks } from './declared-fields.js'
import { differencesBetween, type Path, partAt, withPart } from './differences.js'
import { type OmittedField, omittedBetween } from './omitted-fields.js'
import { claimInstances } from './shared-objects.js'
import { invalidState, refusal, type StateFormat } from './state-format.js'
import type { StoredRecord } from './stored-record.js'
import { copyOf, defineField, type Fields, kindOf } from './values.js'

export const UNCHANGED = 'The snapshot is unchanged, and messages fail until'
/** Each costs one validation. Further omitted fields are kept. */
const PROBED_NAMES_MAX = 32
const NAMED_FIELDS_MAX = 4

export function loadRefusal(owner: string): Refuse {
  const remedy = 'you deploy a schema that accepts it, or a version whose migrate converts it'
  return refusal(`the stored state of ${owner}`, `${UNCHANGED} ${remedy}`)
}

export class StateUpgrade {
  readonly #refuse: Refuse
  /** What the schema gets: the stored state, and the initial values without which it fails. */
  #input: unknown

  constructor(
    private readonly format: StateFormat,
    private readonly owner: string,
    private readonly record: StoredRecord,
    stored: unknown,
    private readonly changes: FieldChanges,
  ) {
    this.#refuse = loadRefusal(owner)
    this.#input = stored
  }

  /**
   * The schema sees the stored state first, so that its defaults and conversions take precedence. It gets the
   * initial value of a field only if it fails without it.
   */
  async validated(): Promise<unknown> {
    let named: Path[] = []
    try {
      // Some schemas modify their input.
      return await this.format.validate(copyOf(this.#input), (issues, cause) => {
        named = issues.map(({ path }) => path.map(String))
        return this.#refuse(issues, cause)
      })
    } catch (error) {
      const open = this.changes.gaps.filter(({ path }) => lacks(this.#input, path))
      const required = open.filter(({ path }) => named.some((one) => startsWith(one, path)))
      const next = [required, open.filter(({ isAdded }) => isAdded), open].find((gaps) => gaps.length > 0)
      if (next === undefined)
        throw this.#mayBeRenamed ? this.#renameError(this.changes.retired, this.#added) : error
      for (const { path, initial } of next) this.#input = withPart(this.#input, path, this.#asStored(initial))
      return this.validated()
    }
  }

  get #added(): Path[] {
    return this.changes.gaps.filter(({ isAdded }) => isAdded).map(({ path }) => path)
  }

  get #mayBeRenamed(): boolean {
    return this.changes.retired.length > 0 && this.#added.length > 0
  }

  #asStored(value: unknown): unknown {
    const { format } = this
    return (format.decode(format.encode({ value }, this.owner), this.#refuse) as Fields)['value'] ?? null
  }

  /** Gives `value` the added fields that it still lacks. `copy` makes the instance's own copy of an initial value. */
  async fillGaps(value: Fields, copy: (initial: unknown) => unknown): Promise<void> {
    const { format, owner } = this
    const added = this.changes.gaps.filter(({ path, isAdded }) => isAdded && lacks(value, path))
    for (const { path, initial } of added) {
      const [holder, key, field] = [fieldAt(value, path.slice(0, -1)) as Fields, path.at(-1)!, copy(initial)]
      claimInstances(field, `the state function of ${owner}`)
      defineField(holder, key, field)
      if (path.length === 1 || !format.hasShape) continue
      try {
        const body = new Uint8Array(format.encode(value, owner))
        await format.check(value, body, body, owner)
      } catch {
        // The stored object is another variant of a union, which does not have this field.
        delete holder[key]
      }
    }
  }

  /** Splits the fields that `full` has beyond `visible`. A schema that converts a field has consumed it. */
  async findOmitted(full: unknown, visible: unknown) {
    const all = omittedBetween(full, visible)
    const firstByName = new Map(all.toReversed().map(({ path }) => [path.at(-1)!, path]))
    const consumed = new Set<string>()
    for (const [name, path] of [...firstByName].slice(0, PROBED_NAMES_MAX))
      if (await this.#isConsumed(path)) consumed.add(name)
    return { omitted: all.filter(({ path }) => !consumed.has(path.at(-1)!)), consumed }
  }

  /** True if another value of this field would change other fields, or fail. */
  async #isConsumed(path: Path): Promise<boolean> {
    const { format } = this
    if (!format.hasShape || !format.allowsTrailer) return false
    const input = format.hasSchema ? this.#input : format.parse(this.record.body)
    const load = (content: unknown) => format.loadContent(content, this.#refuse)
    try {
      const loaded = await load(input)
      const changedBy = async (content: unknown) =>
        differencesBetween(loaded, await load(content)).map((one) => one.path)
      const changed = await changedBy(withPart(input, path, otherThan(partAt(input, path))))
      const others = changed.filter((one) => !startsWith(one, path))
      // A default can be random.
      const varying = new Set(others.length === 0 ? [] : (await changedBy(input)).map(nameOf))
      return others.some((one) => !varying.has(nameOf(one)))
    } catch {
      return true
    }
  }

  /** Throws if the state lacks a declared field, and has one that is no longer declared. */
  async refuseRename(omitted: readonly OmittedField[]): Promise<void> {
    const retired: Path[] = []
    for (const path of this.#mayBeRenamed ? this.changes.retired : [])
      if (!(await this.#isConsumed(path))) retired.push(path)
    if (retired.length > 0) throw this.#renameError(retired, this.#added)
    const isTracked = this.record.declared !== undefined
    for (const { path, value, gained } of omitted) {
      const key = Object.keys(gained).find((one) => !isTracked || mayBeSame(value, gained[one]))
      if (key !== undefined) throw this.#renameError([path], [[...path.slice(0, -1), key]])
    }
  }

  /** Without a schema or digests, an undeclared field may be the former name of one that is known to be added. */
  refuseUntrackedRename(): void {
    if (this.format.hasShape || this.record.declared !== undefined) return
    const added = this.changes.gaps.filter(({ isAdded }) => isAdded)
    for (const { path, initial, siblings } of added) {
      const keys = Object.keys(siblings.undeclared)
      const former = keys.find((key) => mayBeSame(siblings.undeclared[key], initial))
      if (former !== undefined && keys.length <= added.length) throw this.#renameError([[former]], [path])
    }
  }

  /** The declared fields that `value` lacks, although the record does not show whether a handler has deleted them. */
  unexplainedIn(value: unknown): Path[] {
    // A nested object that is empty or has other keys is a dictionary, or another variant.
    const isRecord = ({ path, siblings }: Gap) =>
      path.length === 1 || (siblings.declared > 0 && Object.keys(siblings.undeclared).length === 0)
    const unknown = this.changes.gaps.filter((gap) => !gap.isAdded && isRecord(gap))
    return unknown.map(({ path }) => path).filter((path) => lacks(value, path))
  }

  #renameError(former: readonly Path[], added: readonly Path[]): Error {
    const [from, to] = [codeOf(former[0]!), codeOf(added[0]!)]
    const finding = `lacks ${namesOf(added)} and has the undeclared ${namesOf(former)}, so a field may have been renamed`
    const version = this.record.version + 1
    const migrate = `migrate(state, from) { if (from < ${version}) { ${to} = ${from}; delete ${from} } return state }`
    return invalidState(
      `the stored state of ${this.owner} ${finding}. ${UNCHANGED} you deploy version: ${version}, ${migrate}. Omit the assignment if the fields are unrelated`,
    )
  }
}

function otherThan(value: unknown): unknown {
  if (typeof value === 'number') return value + 1
  if (typeof value === 'string') return `${value}1`
  return typeof value === 'boolean' ? !value : undefined
}

function mayBeSame(a: unknown, b: unknown): boolean {
  return a === null || b === null || kindOf(a) === kindOf(b)
}

function startsWith(path: Path, start: Path): boolean {
  return start.every((key, at) => path[at] === key)
}

function nameOf(path: Path): string {
  return path.join('.')
}

function namesOf(paths: readonly Path[]): string {
  return paths.slice(0, NAMED_FIELDS_MAX).map(nameOf).join(', ')
}

function codeOf(path: Path): string {
  const stepOf = (key: string) =>
    /^[a-z_$][\w$]*$/i.test(key) ? `.${key}` : `[${/^\d+$/.test(key) ? key : JSON.stringify(key)}]`
  return `state${path.map(stepOf).join('')}`
}
