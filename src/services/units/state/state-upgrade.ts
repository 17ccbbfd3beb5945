/** Fits one stored state to the current declaration: it adds the fields that a release has added. */
import type { Refuse } from '../../../messaging/codecs/shape.js'
import { type FieldChanges, type Gap, lacks } from './declared-fields.js'
import { type Path, partAt, withPart } from './differences.js'
import { claimInstances } from './shared-objects.js'
import { invalidState, refusal, type StateFormat } from './state-format.js'
import { copyOf, defineField, type Fields } from './values.js'

export const UNCHANGED = 'The snapshot is unchanged, and messages fail until'
const NAMED_FIELDS_MAX = 4

export function loadRefusal(owner: string): Refuse {
  const remedy = 'you deploy a schema that accepts it, or a version whose migrate converts it'
  return refusal(`the stored state of ${owner}`, `${UNCHANGED} ${remedy}`)
}

export class StateUpgrade {
  readonly #refuse: Refuse
  /** What the schema gets: the stored state, and the initial values without which it fails. */
  input: unknown

  constructor(
    private readonly format: StateFormat,
    private readonly owner: string,
    private readonly version: number,
    stored: unknown,
    private readonly changes: FieldChanges,
  ) {
    this.#refuse = loadRefusal(owner)
    this.input = stored
  }

  /**
   * The schema sees the stored state first, so that its defaults and conversions take precedence. It gets the
   * initial value of a field only if it fails without it.
   */
  async validated(): Promise<unknown> {
    let named: Path[] = []
    try {
      // Some schemas modify their input.
      return await this.format.validate(copyOf(this.input), (issues, cause) => {
        named = issues.map(({ path }) => path.map(String))
        return this.#refuse(issues, cause)
      })
    } catch (error) {
      const open = [...this.#lackingIn(this.input, 'added'), ...this.#lackingIn(this.input, 'unknown')]
      const required = open.filter(({ path }) => named.some((one) => startsWith(one, path)))
      const next = [required, this.#lackingIn(this.input, 'added'), open].find((gaps) => gaps.length > 0)
      if (next === undefined) throw this.renameError(this.input, error) ?? error
      for (const { path, initial } of next) this.input = withPart(this.input, path, this.#asStored(initial))
      return this.validated()
    }
  }

  #lackingIn(value: unknown, kind: Gap['kind']): Gap[] {
    return this.changes.gaps.filter((gap) => gap.kind === kind && lacks(value, gap.path))
  }

  #asStored(value: unknown): unknown {
    const { format } = this
    return (format.decode(format.encode({ value }, this.owner), this.#refuse) as Fields)['value'] ?? null
  }

  /** Gives `value` the added fields that it still lacks. `copy` makes the instance's own copy of an initial value. */
  async fillGaps(value: Fields, copy: (initial: unknown) => unknown): Promise<void> {
    for (const { path, initial } of this.#lackingIn(value, 'added')) {
      const [holder, key, field] = [partAt(value, path.slice(0, -1)) as Fields, path.at(-1)!, copy(initial)]
      claimInstances(field, `the state function of ${this.owner}`)
      defineField(holder, key, field)
      // The stored object is another variant of a union. If the initial state fails too, the next write reports why.
      if (!(await this.#isSavable(value)) && (await this.#isSavable(this.changes.initial!)))
        delete holder[key]
    }
  }

  async #isSavable(state: object): Promise<boolean> {
    const { format, owner } = this
    if (!format.hasShape) return true
    try {
      const body = new Uint8Array(format.encode(state, owner))
      await format.check(state, body, body, owner)
      return true
    } catch {
      return false
    }
  }

  /** The error for a `value` that lacks a field in whose place the stored state has a retired one. */
  renameError(value: unknown, cause?: unknown): Error | undefined {
    const former = this.changes.retired
    const added = this.#lackingIn(value, 'replacing').map(({ path }) => path)
    if (added.length === 0) return undefined
    const [from, to] = [codeOf(former[0]!), codeOf(added[0]!)]
    const finding = `lacks ${namesOf(added)} and has the undeclared ${namesOf(former)}, so a field may have been renamed`
    const version = this.version + 1
    const migrate = `migrate(state, from) { if (from < ${version}) { ${to} = ${from}; delete ${from} } return state }`
    return invalidState(
      `the stored state of ${this.owner} ${finding}. ${UNCHANGED} you deploy version: ${version}, ${migrate}. Omit the assignment if the fields are unrelated`,
      cause,
    )
  }
}

function startsWith(path: Path, start: Path): boolean {
  return start.every((key, at) => path[at] === key)
}

function namesOf(paths: readonly Path[]): string {
  const names = paths.slice(0, NAMED_FIELDS_MAX).map((path) => path.join('.'))
  return names.join(', ')
}

function codeOf(path: Path): string {
  const stepOf = (key: string) =>
    /^[a-z_$][\w$]*$/i.test(key) ? `.${key}` : `[${/^\d+$/.test(key) ? key : JSON.stringify(key)}]`
  return `state${path.map(stepOf).join('')}`
}
