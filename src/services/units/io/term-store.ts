/**
 * Persists the last term that this node has promised to follow. Safety: after a full restart, fencing tokens
 * must rise above that term even if no record of its assignments has survived.
 */
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import * as json from '../../../wire/json.js'
import type { Term } from '../allocation/machine-io.js'
import { TERM } from './codec.js'

const KEY = 'term'
const RETRY_MS = 5000
const RISK =
  'units keep running, but after a full cluster restart their fencing tokens may depend on wall clocks'

/** A part of the node's storage. */
export interface TermDisk {
  get(key: string): Promise<Uint8Array | undefined>
  write(changes: readonly { readonly key: string; readonly value: Uint8Array }[]): Promise<void>
}

export class TermStore {
  private unwritten: Term | undefined
  /** Limits the warning to one per term. */
  private lastFailed: Term | undefined
  private writing: Promise<void> | undefined
  private retry: { cancel(): void } | undefined
  private isClosing = false

  constructor(
    private readonly disk: TermDisk,
    private readonly runtime: Pick<ServiceRuntime, 'clock' | 'logger'>,
    /** Called after each write, whether or not it succeeded. */
    private readonly onStored: (term: Term) => void,
  ) {}

  /** Rejects with `ERR_SKEIN_STORAGE`. */
  async load(): Promise<Term | undefined> {
    const bytes = await this.disk.get(KEY)
    if (bytes === undefined) return undefined
    const term = json.decode(TERM, bytes)
    if (term === undefined)
      this.runtime.logger.warn({}, `the stored allocation term could not be read; ${RISK}`)
    return term
  }

  /** Queues a write. Of the terms that arrive during a write, only the last is stored. */
  store(term: Term): void {
    this.retry?.cancel()
    this.unwritten = term
    this.writing ??= this.writeAll()
  }

  /** Makes a last attempt to write the pending term. */
  async close(): Promise<void> {
    this.isClosing = true
    if (this.unwritten !== undefined) this.store(this.unwritten)
    await this.writing
  }

  private async writeAll(): Promise<void> {
    while (this.unwritten !== undefined) {
      const term = this.unwritten
      const isWritten = await this.write(term)
      this.onStored(term)
      if (this.unwritten !== term) continue
      if (isWritten) this.unwritten = undefined
      else if (!this.isClosing) this.retry = this.runtime.clock.schedule(RETRY_MS, () => this.store(term))
      break
    }
    this.writing = undefined
  }

  private async write(term: Term): Promise<boolean> {
    try {
      await this.disk.write([{ key: KEY, value: json.encode(TERM, term) }])
      return true
    } catch (err) {
      if (this.lastFailed !== term)
        this.runtime.logger.warn({ err }, `cannot store the allocation term, retrying; ${RISK}`)
      this.lastFailed = term
      return false
    }
  }
}
