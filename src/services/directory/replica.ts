/**
 * The directory of one node, without I/O: `handle(inputs, now) -> effects` and `nextDeadline()`.
 *
 * A change goes to the neighbours at once, and in a large cluster from there to theirs. Neighbours then compare digests until both have
 * the same, whatever was lost; what differs they exchange in groups. When all agree nothing is sent, and an empty map sends nothing at all.
 */
import type { Uid } from '../../core/model/address.js'
import type { DirectoryRecord } from './directory.js'
import { Edges } from './edges.js'
import { DIRECTORY_LIMITS } from './limits.js'
import { NEIGHBOURS_MAX, neighboursOf } from './neighbours.js'
import { type Entry, entryOf } from './record.js'
import { RecordMap } from './record-map.js'
import type { Carried, DirectoryMessage, ReplicaEffect, ReplicaInput } from './replica-io.js'

export interface ReplicaSettings {
  readonly self: Uid
  /** The nodeId. */
  readonly author: string
  readonly random: () => number
}

/** What changes within it travels together. */
const GATHER_MS = 1
/** In a large cluster each record passes every pair of neighbours: when many write at once, what follows the first news waits for company. */
const APART_MS = 50
/** Whoever has something to tell a newcomer has tried more than once by then. */
const WHOLE_AFTER_MS = 5000
/**
 * One neighbour at a time fills a map that lacks much; after this another may. In a large cluster none does sooner: while many write, digests always
 * differ, and one exchange after the other would leave no time for the news that makes them equal.
 */
const FILL_MS = 1000

type RecordsMessage = Extract<DirectoryMessage, { readonly type: 'records' }>
type BucketsMessage = Extract<DirectoryMessage, { readonly type: 'buckets' }>

export class Replica {
  /** It is whole by the word of another member, and not only because nobody has spoken. */
  isCompared = false
  readonly #settings: ReplicaSettings
  readonly #map = new RecordMap()
  readonly #edges: Edges
  /** Keys to tell the neighbours of, with who told this node. */
  readonly #news = new Map<string, Uid | undefined>()
  #newsAtMs = 0
  #toldMs = Number.NEGATIVE_INFINITY
  /** In a small cluster whoever writes tells everybody. */
  #passesOn = false
  #filling: { readonly from: Uid; readonly untilMs: number } | undefined
  /** Written before anything was heard of the others: newer than what they have, whatever its version. Undefined from then on. */
  #early: Set<string> | undefined = new Set()
  /** From when on this node counts as knowing all that the others do. */
  #wholeAtMs = Number.POSITIVE_INFINITY
  #isAsking = false
  #isMember = false
  /** Who had something to tell before this node was a member, and could not be answered. */
  #knocked: Uid | undefined
  #effects: ReplicaEffect[] = []
  #nowMs = 0

  constructor(settings: ReplicaSettings) {
    this.#settings = settings
    this.#edges = new Edges(settings.random)
  }

  /** Nothing is known, and nothing remembered that was removed. */
  get isEmpty(): boolean {
    return this.#map.size === 0
  }

  /** Whether this node has heard of all that was known when it joined: what it does not know is not known. */
  isWhole(nowMs: number): boolean {
    return nowMs >= this.#wholeAtMs
  }

  get digest(): bigint {
    return this.#map.digest
  }

  get(key: string): DirectoryRecord | undefined {
    const record = this.#map.get(key)?.record
    return record?.value === undefined ? undefined : record
  }

  list(prefix: string): readonly DirectoryRecord[] {
    return this.#map.list(prefix)
  }

  /** All that is known, and what is remembered to be removed. */
  records(nowMs: number): readonly Carried[] {
    return [...this.#map.entries()].map((entry) => carriedOf(entry, nowMs))
  }

  /** Whether this node's user may write a value of this text. */
  hasRoom(key: string, text: string): boolean {
    return this.#map.hasRoom(key, this.#written(key, null, text).bytes, 1)
  }

  handle(inputs: readonly ReplicaInput[], nowMs: number): readonly ReplicaEffect[] {
    this.#nowMs = nowMs
    for (const input of inputs) this.#take(input)
    for (const key of this.#map.expire(nowMs)) this.#effects.push({ type: 'forgotten', key })
    if (this.#news.size > 0 && nowMs >= this.#newsAtMs) this.#tellNews()
    if (this.#isAsking && this.isWhole(nowMs)) this.#isAsking = false
    if (!this.isEmpty || this.#isAsking)
      for (const to of this.#edges.due(nowMs)) this.#send(to, this.#comparison(false))
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  nextDeadline(): number | undefined {
    const all = [
      this.#map.nextDeadline(),
      this.#news.size > 0 ? this.#newsAtMs : undefined,
      this.isEmpty && !this.#isAsking ? undefined : this.#edges.nextDeadline(),
    ].filter((at) => at !== undefined)
    return all.length === 0 ? undefined : Math.min(...all)
  }

  #take(input: ReplicaInput): void {
    switch (input.type) {
      case 'members':
        this.#passesOn = input.others.length > NEIGHBOURS_MAX
        return this.#edges.replace(neighboursOf(this.#settings.self, input.others), this.#nowMs)
      case 'write':
        return this.#write(input)
      case 'joined':
        return this.#join(input.isAlone)
      case 'ask':
        this.#isAsking = true
        return
      case 'restore':
        for (const carried of input.records) this.#map.merge(this.#received(carried))
        return
      case 'message':
        return this.#hear(input.from, input.message)
    }
  }

  #hear(from: Uid, message: DirectoryMessage): void {
    if (message.type === 'records') this.#learn(from, message)
    else if (message.type === 'buckets') this.#fill(from, message)
    else if (message.digest === this.digest) {
      this.#agree(from)
      // Before it joins anybody may say so: it asks again then.
      if (message.isWhole && this.#isMember) {
        this.#wholeAtMs = Math.min(this.#wholeAtMs, this.#nowMs)
        this.isCompared = true
      }
      if (!message.isAnswer) this.#send(from, this.#comparison(true))
    } else if (!message.isAnswer) this.#askToFill(from)
  }

  #join(isAlone: boolean): void {
    this.#isMember = true
    this.#wholeAtMs = Math.min(this.#wholeAtMs, this.#nowMs + (isAlone ? 0 : WHOLE_AFTER_MS))
    if (this.#knocked !== undefined) this.#askToFill(this.#knocked)
    this.#knocked = undefined
    this.#edges.askAll(this.#nowMs)
  }

  /** Others that have more are asked later, for there may be nothing left to ask for then. */
  #askToFill(from: Uid): void {
    if (!this.#isMember) {
      this.#knocked ??= from
      return
    }
    const isBusy = this.#filling !== undefined && this.#filling.untilMs > this.#nowMs
    if (isBusy && (this.#passesOn || this.#filling?.from !== from)) return
    this.#filling = { from, untilMs: this.#nowMs + FILL_MS }
    this.#send(from, { type: 'buckets', buckets: this.#buckets(), isAnswer: false })
  }

  #buckets(): ReadonlyMap<number, bigint> {
    return new Map([...this.#map.buckets.entries()].filter(([, hash]) => hash !== 0n))
  }

  /** Hands over what differs, and asks for the same. */
  #fill(to: Uid, { buckets, isAnswer }: BucketsMessage): void {
    const own = this.#map.buckets
    const differing = new Set(own.flatMap((hash, at) => (hash === (buckets.get(at) ?? 0n) ? [] : at)))
    if (differing.size === 0) this.#agree(to)
    const entries = [...this.#map.entries()].filter(({ bucket }) => differing.has(bucket))
    this.#sendRecords(to, entries, 'last')
    if (!isAnswer && differing.size > 0)
      this.#send(to, { type: 'buckets', buckets: this.#buckets(), isAnswer: true })
  }

  #learn(from: Uid, { digest, records, part }: RecordsMessage): void {
    const isNews = part === 'news'
    let changes = 0
    for (const carried of records) {
      // In a large cluster most of what arrives has arrived before.
      if (this.#map.knows(carried)) continue
      const entry = this.#received(carried)
      if (this.#standsByEarly(entry)) continue
      const outcome = this.#map.merge(entry)
      if (outcome === 'full') this.#effects.push({ type: 'refused', key: entry.record.key, from })
      if (outcome !== 'changed') continue
      changes += 1
      this.#effects.push({ type: 'changed', entry })
      if (isNews && this.#passesOn) this.#noteNews(entry.record.key, from)
    }
    if (changes > 0) this.#changed(isNews)
    if (part === 'last' && this.#filling?.from === from && !this.#passesOn) this.#filling = undefined
    if (digest !== this.digest) return
    this.#agree(from)
    // Its answer says whether there is more to be heard.
    if (part === 'last') this.#send(from, this.#comparison(this.isWhole(this.#nowMs)))
  }

  /** What was written here before the others were heard is written again above what they have; once, for two may have done so. */
  #standsByEarly(theirs: Entry): boolean {
    const { key, version } = theirs.record
    const own = this.#map.get(key)
    if (own === undefined || this.#early?.has(key) !== true) return false
    this.#early.delete(key)
    if (own.text === theirs.text) return false
    this.#put(this.#written(key, own.record.value, own.text, version))
    return true
  }

  #agree(uid: Uid): void {
    this.#edges.agrees(uid)
    this.#early = undefined
  }

  #write({ key, value, text, rank = 0 }: Extract<ReplicaInput, { readonly type: 'write' }>): void {
    const before = this.#map.get(key)
    const isSame = (before?.text ?? '') === text && rank <= this.#map.versionOf(key)
    if (isSame && (text === '' || before?.record.author === this.#settings.author)) return
    // A rank says by itself which write is the later one: another node may have written since.
    if (rank === 0) this.#early?.add(key)
    this.#put(this.#written(key, value, text, Math.max(rank - 1, this.#map.versionOf(key))))
  }

  #written(
    key: string,
    value: DirectoryRecord['value'],
    text: string,
    above: number = this.#map.versionOf(key),
  ): Entry {
    const version = Math.min(above + 1, DIRECTORY_LIMITS.versionMax)
    const removedAtMs = text === '' ? this.#nowMs : undefined
    return entryOf({ key, value, version, author: this.#settings.author }, text, removedAtMs)
  }

  #put(entry: Entry): void {
    if (this.#map.merge(entry) !== 'changed') return
    this.#effects.push({ type: 'changed', entry })
    this.#noteNews(entry.record.key, undefined)
    this.#changed(true)
  }

  /** Until this node is whole it wants to hear so, and what changes meanwhile keeps digests from being the same. */
  #changed(byNews: boolean): void {
    this.#edges.changed(byNews && this.isWhole(this.#nowMs), this.#nowMs)
  }

  #noteNews(key: string, from: Uid | undefined): void {
    if (this.#news.size === 0)
      this.#newsAtMs = Math.max(this.#nowMs + GATHER_MS, this.#passesOn ? this.#toldMs + APART_MS : 0)
    this.#news.set(key, from)
  }

  #tellNews(): void {
    for (const to of this.#edges.uids()) {
      const keys = [...this.#news].filter(([, from]) => from !== to)
      const entries = keys.map(([key]) => this.#map.get(key)).filter((entry) => entry !== undefined)
      if (entries.length > 0) this.#sendRecords(to, entries, 'news')
    }
    this.#news.clear()
    this.#toldMs = this.#nowMs
  }

  #sendRecords(to: Uid, entries: readonly Entry[], end: 'news' | 'last'): void {
    let records: Carried[] = []
    let bytes = 0
    const flush = (part: RecordsMessage['part']) => {
      this.#send(to, { type: 'records', digest: this.digest, records, part })
      records = []
      bytes = 0
    }
    for (const entry of entries) {
      if (bytes >= DIRECTORY_LIMITS.chunkBytes) flush(end === 'last' ? 'more' : end)
      records.push(carriedOf(entry, this.#nowMs))
      bytes += entry.bytes
    }
    flush(end)
  }

  #received({ record, text, removedForMs }: Carried): Entry {
    return entryOf(record, text, text === '' ? this.#nowMs - removedForMs : undefined)
  }

  #comparison(isAnswer: boolean): DirectoryMessage {
    return { type: 'compare', digest: this.digest, isWhole: this.isWhole(this.#nowMs), isAnswer }
  }

  #send(to: Uid, message: DirectoryMessage): void {
    this.#effects.push({ type: 'send', to, message })
  }
}

function carriedOf({ record, text, removedAtMs }: Entry, nowMs: number): Carried {
  return { record, text, removedForMs: removedAtMs === undefined ? 0 : Math.max(0, nowMs - removedAtMs) }
}
