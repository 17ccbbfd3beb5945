/**
 * What members say of themselves by name: the topics they listen to, the services they offer. Each keeps one record of the directory, under
 * its nodeId, so that what comes and goes leaves nothing behind. It counts for as long as the incarnation that wrote it is a member;
 * a new one does not inherit it.
 */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { isUid, NO_UID, type Uid } from '../../core/model/address.js'
import type { ClusterState, Member } from '../../core/model/model.js'
import { isSkeinError, SkeinError } from '../../errors.js'
import type { Directory, DirectoryRecord, JsonValue } from '../directory/directory.js'
import { TOOLS_LIMITS } from './limits.js'

export interface MemberEntry<T> {
  readonly member: Member
  readonly value: T
}

interface Said<T> {
  readonly uid: Uid
  readonly value: T
}

/** Turns what another member wrote into a value, or undefined for what is none. */
export type ReadValue<T> = (value: JsonValue) => T | undefined

const NONE: readonly never[] = []

/** Whether it can be counted on now. Others may come back, or are about to go. */
export function isReady({ status, reachability }: Member): boolean {
  return reachability === 'reachable' && (status === 'up' || status === 'weaklyUp')
}

export class MemberEntries<T extends JsonValue> {
  readonly #runtime: ServiceRuntime
  readonly #directory: Directory
  /** Of all these records, as in `topics/`. */
  readonly #prefix: string
  readonly #read: ReadValue<T>
  readonly #own = new Map<string, T>()
  #ownBytes = 0
  /** By name, then by nodeId. */
  readonly #said = new Map<string, Map<string, Said<T>>>()
  /** The names that each nodeId's record has. */
  readonly #names = new Map<string, readonly string[]>()
  /** Answers that hold until a record or the cluster's state changes. */
  readonly #answers = new Map<string, readonly MemberEntry<T>[]>()
  #answeredFor: ClusterState | undefined
  readonly #listeners = new Set<() => void>()
  #writing: { cancel(): void } | undefined
  #isOver = false
  /** Records of others, and entries in them, that were passed over because they could not be read. */
  malformed = 0

  constructor(runtime: ServiceRuntime, directory: Directory, prefix: string, read: ReadValue<T>) {
    this.#runtime = runtime
    this.#directory = directory
    this.#prefix = prefix
    this.#read = read
    for (const record of directory.list(prefix)) this.#learn(record)
    directory.onChange((record) => {
      if (record.key.startsWith(prefix)) this.#learn(record)
    })
    runtime.cluster.on('memberRemoved', ({ member }) => this.#forget(member))
    // What this node says it says again as the next incarnation.
    runtime.cluster.on('rejoining', () => {
      if (this.#own.size > 0) this.#changeOwn()
    })
    void runtime.cluster.closed.then(() => {
      this.#isOver = true
      this.#writing?.cancel()
    })
  }

  /** The node has closed: it says nothing any more. */
  get isOver(): boolean {
    return this.#isOver
  }

  /** Throws `ERR_SKEIN_INVALID_OPTION` where this node has said too much, `ERR_SKEIN_CLOSED`; then nothing changed. */
  set(name: string, value: T): void {
    if (this.#isOver)
      throw new SkeinError(
        'ERR_SKEIN_CLOSED',
        `${JSON.stringify(name)}: this node is closed; nothing changed`,
      )
    const bytes = bytesOf(name, value) - this.#bytesOfOwn(name)
    const { entriesMax, entriesBytesMax } = TOOLS_LIMITS
    const isFull = !this.#own.has(name) && this.#own.size >= entriesMax
    if (isFull || this.#ownBytes + bytes > entriesBytesMax) {
      throw new SkeinError(
        'ERR_SKEIN_INVALID_OPTION',
        `${JSON.stringify(name)} is too much: of ${this.#prefix.slice(0, -1)} a node may have ${entriesMax}, and ${entriesBytesMax} bytes. Nothing changed; take others away first`,
      )
    }
    this.#ownBytes += bytes
    this.#own.set(name, value)
    this.#changeOwn()
  }

  delete(name: string): void {
    this.#ownBytes -= this.#bytesOfOwn(name)
    if (this.#own.delete(name)) this.#changeOwn()
  }

  /** Ordered by address; the same list until something changes. */
  of(name: string): readonly MemberEntry<T>[] {
    const said = this.#said.get(name)
    if (said === undefined) return NONE
    const { state } = this.#runtime.cluster
    if (state !== this.#answeredFor) this.#answers.clear()
    this.#answeredFor = state
    let answer = this.#answers.get(name)
    if (answer === undefined) {
      answer = state.members.flatMap((member) => {
        const entry = said.get(member.nodeId)
        return entry?.uid === member.uid ? [{ member, value: entry.value }] : []
      })
      this.#answers.set(name, answer)
    }
    return answer
  }

  /** Called when an answer may have changed by what members say. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  get #self(): Member {
    return this.#runtime.cluster.self
  }

  #bytesOfOwn(name: string): number {
    const value = this.#own.get(name)
    return value === undefined ? 0 : bytesOf(name, value)
  }

  /** Here at once, elsewhere a moment later: all that one turn changes is one record. */
  #changeOwn(): void {
    const { nodeId, uid } = this.#self
    this.#replace(nodeId, uid, this.#own)
    this.#write()
  }

  #write(): void {
    if (this.#isOver) return
    this.#writing ??= this.#runtime.clock.schedule(0, () => {
      this.#writing = undefined
      const { nodeId, uid } = this.#self
      const key = this.#prefix + nodeId
      try {
        if (this.#own.size > 0) this.#directory.put(key, { uid, entries: [...this.#own] })
        else if (this.#directory.get(key) !== undefined) this.#directory.remove(key)
      } catch (error) {
        if (isSkeinError(error) && error.code === 'ERR_SKEIN_CLOSED') return
        this.#runtime.logger.error({ err: error, key }, 'the other members do not know what this node says')
      }
    })
  }

  #learn({ key, value }: DirectoryRecord): void {
    const nodeId = key.slice(this.#prefix.length)
    const sheet = value === undefined ? undefined : readSheet(value)
    if (value !== undefined && sheet === undefined) this.malformed += 1
    const { self } = this.#runtime.cluster
    if (nodeId === self.nodeId) {
      // Left by an earlier incarnation, or taken away by somebody who did not know this one yet. A later one has the last word.
      const isOwn = sheet?.uid === self.uid
      const isDue = this.#own.size > 0 ? !isOwn : value !== undefined
      if (isDue && (sheet === undefined || sheet.uid <= self.uid)) this.#write()
      return
    }
    const entries = new Map<string, T>()
    for (const [name, said] of sheet?.entries ?? []) {
      const read = this.#read(said)
      if (read === undefined) this.malformed += 1
      else entries.set(name, read)
    }
    this.#replace(nodeId, sheet?.uid ?? NO_UID, entries)
  }

  #replace(nodeId: string, uid: Uid, entries: ReadonlyMap<string, T>): void {
    for (const name of this.#names.get(nodeId) ?? []) {
      const said = this.#said.get(name)
      said?.delete(nodeId)
      if (said?.size === 0) this.#said.delete(name)
    }
    for (const [name, value] of entries) {
      const said = this.#said.get(name) ?? new Map<string, Said<T>>()
      this.#said.set(name, said.set(nodeId, { uid, value }))
    }
    if (entries.size > 0) this.#names.set(nodeId, [...entries.keys()])
    else this.#names.delete(nodeId)
    this.#answers.clear()
    for (const listener of [...this.#listeners]) listener()
  }

  /** One of those that have a record tidies up after a member that is gone; should it err, whoever wrote the record writes it again. */
  #forget(gone: Member): void {
    const { members } = this.#runtime.cluster.state
    const tidy = members.find(
      ({ nodeId, uid, reachability }) =>
        uid !== gone.uid && reachability === 'reachable' && this.#names.has(nodeId),
    )
    if (tidy?.uid !== this.#self.uid) return
    const key = this.#prefix + gone.nodeId
    const value = this.#directory.get(key)?.value
    if (value !== undefined && readSheet(value)?.uid === gone.uid) this.#directory.remove(key)
  }
}

function bytesOf(name: string, value: JsonValue): number {
  return Buffer.byteLength(JSON.stringify([name, value])) + 1
}

interface Sheet {
  readonly uid: Uid
  readonly entries: readonly (readonly [string, JsonValue])[]
}

/** Undefined for what is no record of this kind. */
function readSheet(value: JsonValue): Sheet | undefined {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined
  const { uid, entries } = value as { uid?: unknown; entries?: unknown }
  if (!isUid(uid) || !Array.isArray(entries) || entries.length > TOOLS_LIMITS.entriesMax) return undefined
  const isEntry = (entry: unknown) =>
    Array.isArray(entry) && entry.length === 2 && typeof entry[0] === 'string' && entry[0] !== ''
  return entries.every(isEntry) ? { uid, entries: entries as Sheet['entries'] } : undefined
}
