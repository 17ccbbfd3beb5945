/**
 * The directory records that must outlive every change of voters (A4): which members hold the latest
 * snapshot of each unit, and the highest fencing token of locks. The directory gossips them too, but
 * promises no time of arrival. This file reads them from a quorum and writes them to a quorum.
 * Rule numbers refer to docs/internals/rules.md.
 */
import { createHash } from 'node:crypto'
import type { Uid } from '../../base/address.js'
import { waitWhile } from '../../base/time/delays.js'
import { NO_DEADLINE, type ServiceRuntime } from '../../cluster/service-runtime.js'
import type { SyncedDirectory } from '../directory/directory.js'
import {
  decodeIndexReply,
  decodeIndexRequest,
  encode,
  type IndexEntry,
  type IndexReply,
  type IndexRequest,
} from './codec.js'
import { isQuorum, type QuorumRule } from './protocol/quorum.js'
import { type AuthorityRecord, allVoters, isStampOf, stampOf } from './protocol/record.js'

export const HOLDERS_PREFIX = 'kept/'
export const LOCK_CEILING_KEY = 'locks/ceiling'

const TOPIC = 'skein:authority:index'
const PAGE_ENTRIES = 128
/** How often a round that still lacks answers checks whether a new one could do better. */
const RECONSIDER_MS = 10_000

/** This node as a voter. */
export interface IndexVoter {
  readonly record: AuthorityRecord | undefined
  readonly voterId: string
  /** The disk has refused the last write to the index. */
  readonly isIndexBehind: boolean
}

export class QuorumIndex {
  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly directory: SyncedDirectory,
    private readonly rule: QuorumRule,
    private readonly voter: () => IndexVoter | undefined,
  ) {
    runtime.cluster.handle(TOPIC, async (bytes, { from }) => {
      const request = decodeIndexRequest(bytes)
      const reply = request && (await this.#answer(from.uid, request))
      return reply && encode(reply)
    })
  }

  /**
   * Merges the index of a quorum of `record` into this node's, and stores the result on a quorum. Resolves
   * with false if too few voters answer, or if they have moved on to another record.
   */
  synchronize(record: AuthorityRecord): Promise<boolean> {
    return this.#transfer(record, record)
  }

  /** A4: only the new voters of a joint record must store the index, so a full disk can lose its vote. */
  copy(joint: AuthorityRecord): Promise<boolean> {
    return this.#transfer(joint, { ...joint, previous: undefined })
  }

  /** Reads from a quorum of `record`, and writes to one of `target`. Equal digests save the transfer. */
  async #transfer(record: AuthorityRecord, target: AuthorityRecord): Promise<boolean> {
    const stamp = stampOf(record)
    const digest = this.#digest()
    const inSync = new Map<Uid, string>()
    const read = async (uid: Uid): Promise<string | undefined> => {
      let reply = await this.#ask(uid, { stamp, digest, acceptsUnstored: true })
      if (reply !== undefined && reply.entries === undefined && !reply.isUnstored)
        inSync.set(uid, reply.voterId)
      while (reply?.entries !== undefined) {
        if (!this.#merge(uid, reply.entries)) return undefined
        if (reply.entries.length < PAGE_ENTRIES) break
        reply = await this.#ask(uid, { stamp, after: reply.entries.at(-1)?.[0] })
      }
      return reply?.voterId
    }
    if (!(await this.#untilQuorum(record, read))) return false
    const isUnchanged = this.#digest() === digest
    if (isUnchanged && isQuorum(this.rule, target, new Set(inSync.values()))) return true
    const all = this.#entriesOf(this.#keys())
    return this.#untilQuorum(target, async (uid) => {
      if (isUnchanged && inSync.has(uid)) return inSync.get(uid)
      for (let at = 0; ; at += PAGE_ENTRIES) {
        const reply = await this.#ask(uid, { stamp, entries: all.slice(at, at + PAGE_ENTRIES) })
        if (reply === undefined || at + PAGE_ENTRIES >= all.length) return reply?.voterId
      }
    })
  }

  /**
   * `task` resolves with the member's voter id if it has succeeded there. Slow members are not waited for.
   */
  async #untilQuorum(
    record: AuthorityRecord,
    task: (uid: Uid) => Promise<string | undefined>,
  ): Promise<boolean> {
    const { cluster, clock } = this.runtime
    const live = () => cluster.state.members.filter((one) => one.reachability !== 'unreachable')
    const members = live()
    const stamp = stampOf(record)
    const done = new Set<string>()
    const failed = new Set<Uid>()
    // Liveness: after a refusal, a new attempt is quicker than a wait for a member that may not answer at
    // all.
    const stalled = new Set(members.flatMap((one) => (one.reachability === 'stalled' ? one.uid : [])))
    const isCurrent = () => {
      const own = this.voter()?.record
      return own !== undefined && isStampOf(stamp, own)
    }
    const mayYetSucceed = () => {
      const open = allVoters(record).flatMap(({ uid, id }) => (failed.has(uid) || stalled.has(uid) ? [] : id))
      return isCurrent() && isQuorum(this.rule, record, new Set([...done, ...open]))
    }
    // Counting a quorum visits all voters, so a large cluster counts only after every few answers.
    const stride = Math.ceil(members.length / 16)
    const round = new Promise<boolean>((resolve, reject) => {
      const tasks = members.map(async ({ uid }) => {
        const id = await task(uid)
        if (id === undefined) {
          if (failed.add(uid).size % stride === 0 && !mayYetSucceed()) resolve(false)
        } else if (done.add(id).size % stride === 0 && isQuorum(this.rule, record, done)) resolve(true)
      })
      Promise.all(tasks).then(() => resolve(isQuorum(this.rule, record, done)), reject)
    })
    // Late answers count, unless a new round may reach further members, or one that has refused.
    const asked = new Set(members.map(({ uid }) => uid))
    const isBest = () => isCurrent() && live().every(({ uid }) => asked.has(uid) && !failed.has(uid))
    return (await waitWhile(round, clock, RECONSIDER_MS, isBest)) === true
  }

  #ask(uid: Uid, request: IndexRequest): Promise<IndexReply | undefined> {
    const { cluster } = this.runtime
    if (uid === cluster.self.uid) return this.#answer(uid, request)
    return cluster
      .request({ uid }, TOPIC, encode(request), NO_DEADLINE)
      .then(decodeIndexReply, () => undefined)
  }

  async #answer(
    from: Uid,
    { stamp, digest, after = '', entries, acceptsUnstored }: IndexRequest,
  ): Promise<IndexReply | undefined> {
    const { record, voterId = '', isIndexBehind } = this.voter() ?? {}
    // Safety: a voter with this record refuses writes under older ones, so none can slip past this read.
    if (record === undefined || !isStampOf(stamp, record)) return undefined
    if (entries === undefined && digest !== this.#digest()) {
      const keys = this.#keys().filter((key) => key > after)
      return { voterId, entries: this.#entriesOf(keys.slice(0, PAGE_ENTRIES)) }
    }
    if (acceptsUnstored && isIndexBehind) return { voterId, isUnstored: true }
    if (!this.#merge(from, entries ?? [])) return undefined
    return (await this.directory.stored()) ? { voterId } : undefined
  }

  #merge(from: Uid, entries: readonly IndexEntry[]): boolean {
    if (from === this.runtime.cluster.self.uid) return true
    return entries.every(([key, record]) => this.directory.takeIn(from, key, record))
  }

  #keys(): readonly string[] {
    const records = [HOLDERS_PREFIX, LOCK_CEILING_KEY].flatMap((prefix) => this.directory.list(prefix))
    return records.map(({ key }) => key).sort()
  }

  #entriesOf(keys: readonly string[]): readonly IndexEntry[] {
    return keys.map((key) => [key, this.directory.handOut(key)])
  }

  #digest(): string {
    return createHash('sha256')
      .update(JSON.stringify(this.#entriesOf(this.#keys())))
      .digest('base64')
  }
}
