/** A plain model of the commits and undos of one unit. Its state is a list of numbers, and so are its messages. */

export interface Traits {
  readonly background?: 'start' | 'run'
  readonly hasHooks: boolean
}

export interface Message {
  held: number[]
  /** The state to which an undo returns, with and without the unsaved changes of background work. */
  before: readonly number[]
  committed: readonly number[]
  isUndone: boolean
}

export class Model {
  /** Counts the instances. */
  instance = 0
  live: readonly number[] = []
  stored = this.live
  delivered: number[] = []
  running: Message | undefined
  isDiskHung = false
  /** What the next write stores. */
  #record = this.live
  #isWritten = true
  #isSaveWaiting = false

  constructor(private readonly traits: Traits) {}

  begin(): Message {
    const committed = this.#record
    if (this.traits.background !== undefined) this.#put(this.live)
    this.running = { held: [], before: this.#record, committed, isUndone: false }
    return this.running
  }

  change(instance: number, value: number): void {
    if (instance === this.instance) this.live = [...this.live, value]
  }

  send(from: Message | undefined, value: number): void {
    if (from !== undefined && from === this.running) from.held.push(value)
    else if (!from?.isUndone) this.delivered.push(value)
  }

  /** A request to a node waits for earlier commits, and makes none. */
  request(from: Message | undefined): void {
    if (from !== undefined && from === this.running) this.#write()
  }

  save(instance: number, from: Message | undefined): void {
    if (instance !== this.instance) return
    if (from === this.running || this.running === undefined) this.#commit()
    else this.#isSaveWaiting = true
  }

  end(): void {
    this.#commit()
    this.running = undefined
    this.#isSaveWaiting = false
  }

  undo(isAsync: boolean): void {
    const { background, hasHooks } = this.traits
    const message = this.running!
    message.isUndone = true
    message.held = []
    if (this.live !== message.before || (isAsync && !hasHooks))
      this.#restart(isAsync && background === 'run' ? message.committed : message.before)
    this.running = undefined
    this.#write()
    if (this.#isSaveWaiting) this.end()
  }

  crash(): void {
    this.#restart(this.stored)
    this.running = undefined
    this.isDiskHung = false
  }

  #restart(state: readonly number[]): void {
    this.#put(state)
    this.live = state
    this.instance += 1
    this.#isSaveWaiting = false
  }

  #commit(): void {
    const message = this.running
    this.#put(this.live)
    if (message !== undefined) message.before = message.committed = this.live
    if (this.#write()) this.delivered.push(...(message?.held.splice(0) ?? []))
  }

  #put(state: readonly number[]): void {
    this.#isWritten &&= state === this.#record
    this.#record = state
  }

  #write(): boolean {
    this.#isWritten ||= !this.isDiskHung
    if (this.#isWritten) this.stored = this.#record
    return this.#isWritten
  }
}
