/** A plain model of one entity under two releases of an application. It tracks every state that is possible. */
import { isDeepStrictEqual } from 'node:util'

export const ACTIONS = [
  'add',
  'read',
  'throw',
  'lossy',
  'note',
  'unnote',
  'delete',
  'arm',
  'passivate',
  'staleSave',
] as const
export type Action = (typeof ACTIONS)[number]

export interface Release {
  /** Release 2 adds the field `note`. */
  readonly number: 1 | 2
  readonly version: number
  readonly undoOnError: boolean
}

export interface View {
  items: number[]
  rings: number
  note?: string | undefined
}

interface Stored {
  readonly items: number[]
  readonly rings: number
  /** Null once a handler has deleted it. */
  readonly note?: string | null | undefined
  readonly version: number
  readonly isArmed: boolean
}

/** `unsaved`: no disk has taken the save. `unknown`: the node has crashed before it responded. */
export type Response =
  | { readonly answer: View }
  | { readonly thrown: View }
  | 'refused'
  | 'newer'
  | 'unsaved'
  | 'unknown'

const NOTHING: Stored = { items: [], rings: 0, version: 0, isArmed: false }
export const INITIAL_NOTE = 'initial'
export const MIGRATED_NOTE = 'migrated'

export class Model {
  #memory = [NOTHING]
  #disk = [NOTHING]

  constructor(private release: Release) {}

  /** Throws unless the response is possible. */
  observe(action: Action, value: number, response: Response): void {
    this.#alarmMayFire()
    const outcomes = this.#memory.map((stored) => this.#step(stored, action, value))
    if (response === 'unsaved') return
    const isOpen = response === 'unknown'
    const fitting = outcomes.filter(([, expected]) => isOpen || isDeepStrictEqual(expected, response))
    if (fitting.length === 0)
      throw new Error(
        `${action} ${value} got ${JSON.stringify(response)}; possible: ${JSON.stringify(outcomes)}`,
      )
    this.#memory = distinct(fitting.map(([next]) => next))
    this.#disk = distinct(isOpen || response === 'newer' ? [...this.#disk, ...this.#memory] : this.#memory)
  }

  /** The time of every alarm has passed. */
  alarmIsOverdue(): void {
    this.#alarmMayFire()
    this.#memory = this.#memory.map((stored) => this.#fired(stored))
  }

  restart(release: Release): void {
    this.#alarmMayFire()
    this.#memory = this.#disk
    this.release = release
  }

  #alarmMayFire(): void {
    this.#memory = distinct(this.#memory.flatMap((stored) => [stored, this.#fired(stored)]))
    this.#disk = distinct([...this.#disk, ...this.#memory])
  }

  #fired(stored: Stored): Stored {
    if (!stored.isArmed || stored.version > this.release.version) return stored
    return { ...this.#written(stored, { ...this.#view(stored), rings: stored.rings + 1 }), isArmed: false }
  }

  #step(stored: Stored, action: Action, value: number): [Stored, Response] {
    const { number, version, undoOnError } = this.release
    if (stored.version > version) return [stored, 'newer']
    if (action === 'lossy' || (action === 'note' && number === 1)) return [stored, 'refused']
    const view = this.#view(stored)
    if (action === 'add' || action === 'throw') view.items = [...view.items, value]
    if (action === 'note') view.note = `${value}`
    if (action === 'unnote') delete view.note
    const isChanged = !isDeepStrictEqual(view, this.#view(stored)) || (action === 'arm' && stored === NOTHING)
    const next = isChanged ? this.#written(stored, view) : stored
    if (action === 'throw') return [undoOnError ? stored : next, { thrown: view }]
    if (action === 'arm') return [{ ...next, isArmed: true }, { answer: view }]
    return [action === 'delete' ? NOTHING : next, { answer: view }]
  }

  #view(stored: Stored): View {
    const { items, rings, note = INITIAL_NOTE, version } = stored
    if (stored !== NOTHING && version < this.release.version) return { items, rings, note: MIGRATED_NOTE }
    return this.release.number === 1 || note === null ? { items, rings } : { items, rings, note }
  }

  #written(stored: Stored, view: View): Stored {
    const { number, version } = this.release
    const note = number === 2 ? (view.note ?? null) : stored.note
    return { ...stored, ...view, note, version }
  }
}

function distinct(states: readonly Stored[]): Stored[] {
  return [...new Map(states.map((one) => [one === NOTHING || JSON.stringify(one), one])).values()]
}
