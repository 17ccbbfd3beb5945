/**
 * The replication protocol, and its server side. A malformed request is rejected and changes nothing.
 * Rule numbers refer to docs/internals/rules.md.
 */

import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { text } from '../../../base/options/checks.js'
import type { ShellClock } from '../../../base/time/clock.js'
import type { ServiceCluster } from '../../../cluster/service-runtime.js'
import { parse } from '../../../wire/json.js'
import type { Authority } from '../../authority/authority.js'
import type { Stamp } from '../../authority/protocol/record.js'
import { decodeBatch } from '../format/change-record.js'
import { bareMeta, isClaim, isSnapshotMeta } from '../format/metadata.js'
import { readHeader, readSnapshot, snapshotHeader } from '../format/snapshot-file.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { Appended, ClaimMeta, LoggedDisk, SnapshotBackend, SnapshotMeta } from '../model/backend.js'
import { type AffiliationOf, foreignOwnersIn } from '../model/foreign-snapshots.js'
import { isDiscarded } from '../model/order.js'
import { startDiskTime } from './disk-time.js'
import type { HolderIndex } from './holder-index.js'
import type { Appointment, StandIns } from './stand-ins.js'

type StreamHandler = Parameters<ServiceCluster['handleStream']>[1]

/** Requests are JSON. Streams carry snapshots in their file format, including the checksums. */
export const WIRE_TOPICS = {
  /** The requests of type `Question`. */
  ask: 'skein:snapshots',
  /** The requests `look` and `holders`, for a member that stores no snapshots. */
  witness: 'skein:snapshots:witness',
  /** The requests of `IndexRelay`. */
  index: 'skein:snapshots:index',
  /** A new full snapshot from its owner. The reply is a `Verdict`. */
  keep: 'skein:snapshots:keep',
  /** Like `keep`, for a repair. It is accepted even after a later claim. */
  copy: 'skein:snapshots:copy',
  read: 'skein:snapshots:read',
  /**
   * A batch of change records, as a request or a stream. The reply has an `Appended` for each, or null if the
   * disk has failed.
   */
  append: 'skein:snapshots:append',
  appendLarge: 'skein:snapshots:append-large',
}

/** `stamp` names the voters that the sender counts. A member that knows later ones answers false (A4). */
export type Question =
  | { readonly type: 'look'; readonly unit: string; readonly stamp?: Stamp | undefined }
  /** The reply lists the newest snapshot of each unit, or null. */
  | { readonly type: 'newest'; readonly units: readonly string[] }
  /** The reply is true once this index entry is on disk. */
  | {
      readonly type: 'holders'
      readonly unit: string
      readonly record: unknown
      readonly stamp?: Stamp | undefined
    }
  | { readonly type: 'claim' | 'discard'; readonly unit: string; readonly claim: ClaimMeta }
  /** Appoints a stand-in (P7). */
  | { readonly type: 'appoint'; readonly unit: string; readonly appointment: Appointment }

/** What a member reports about a unit besides its snapshots. */
export interface WitnessReport {
  /** Its index entry. */
  readonly holders?: unknown
  /** The latest index entry written by an owner in this cluster. */
  readonly ownHolders?: unknown
  /** The latest index entry of its history, or else of any. */
  readonly preferred?: unknown
  /** The nodeIds that its disk had before. */
  readonly formerly?: unknown
  /** The `Appointment` by which its disk stands in for a holder (P7). */
  readonly appointment?: unknown
  /** From a founder: the nodeIds of the previous cluster that may be about to return with newer state. */
  readonly awaits?: unknown
  /** The owners of its snapshots that were never members of this cluster. */
  readonly strangers?: unknown
}

/** A member that cannot serve one of these under `stamp` answers false. */
export type IndexQuestion = { readonly stamp: Stamp } & (
  | /** To the coordinator. The reply is a `Location`. */ { readonly type: 'locate'; readonly unit: string }
  /** To the coordinator. The reply is true once a quorum has stored the entry. */
  | { readonly type: 'publish'; readonly unit: string; readonly record: unknown }
  /** From the coordinator. The reply has a `UnitSummary` for each unit. */
  | { readonly type: 'survey'; readonly units: readonly string[] }
  /** From the coordinator. The reply is true once the entries are on disk. */
  | { readonly type: 'store'; readonly units: readonly string[]; readonly records: readonly unknown[] }
)

export interface Location extends Pick<WitnessReport, 'holders'> {
  /** The uids of the members to query besides the indexed holders. Absent if no quorum has answered. */
  readonly sources?: unknown
  /** The sources that must answer, because they stand for other members. */
  readonly required?: unknown
}

/** A short form of the reply to `look`. */
export interface UnitSummary extends Pick<WitnessReport, 'holders' | 'ownHolders' | 'awaits'> {
  readonly claim?: unknown
  /** True if the member has a snapshot of the unit, or cannot read its disk. */
  readonly mayHold?: unknown
}

export interface ReadRequest {
  readonly unit: string
  readonly mark: SnapshotMeta
}

/** The reply to `keep` and `discard`. If `later` is set, that claim has fenced the writer. */
export interface Verdict {
  readonly later?: ClaimMeta | undefined
  /** For `keep`, as in `Appended`. */
  readonly diskMs?: number | undefined
  readonly seals?: number | undefined
}

// Messages are their own JSON form, so the names of their fields never change. Receivers validate what they
// use.
export const encodeRequest: (request: Question | IndexQuestion | ReadRequest) => Uint8Array = json
export const decodeRequest = parse
export const encodeReply = json
export const decodeReply = parse

export const checkUnit = text(SNAPSHOT_LIMITS.unitBytesMax)

interface ServerParts {
  readonly backend: LoggedDisk
  readonly clock: ShellClock
  readonly holders: HolderIndex
  readonly standIns: StandIns
  readonly authority: Authority
  readonly affiliationOf: AffiliationOf
  witnessReport(unit: string): Promise<WitnessReport>
}

export function serveReplicas(cluster: ServiceCluster, parts: ServerParts): void {
  const { backend, clock, standIns } = parts
  let incomingBytes = 0
  cluster.handle(WIRE_TOPICS.ask, async (bytes, { from }) =>
    encodeReply(await answer(parts, from.uid, decodeRequest(bytes))),
  )
  const boundedHandler = (write: (file: Buffer, writer: string) => Promise<unknown>): StreamHandler =>
    async function* (incoming, { from }) {
      let ownBytes = 0
      try {
        const chunks: Uint8Array[] = []
        for await (const chunk of incoming) {
          ownBytes += chunk.length
          incomingBytes += chunk.length
          if (incomingBytes > SNAPSHOT_LIMITS.incomingBytesMax)
            throw new Error('too many snapshots are being received')
          chunks.push(chunk)
        }
        yield encodeReply(await write(Buffer.concat(chunks), from.uid))
      } finally {
        incomingBytes -= ownBytes
      }
    }
  cluster.handleStream(
    WIRE_TOPICS.keep,
    boundedHandler(async (file, writer) => {
      const { unit, mark, bytes } = await parseSnapshot(file)
      const diskTime = startDiskTime(clock)
      const later = await backend.write(unit, mark, bytes)
      return { later, diskMs: diskTime(), seals: standIns.sealsOf(writer) } satisfies Verdict
    }),
  )
  cluster.handleStream(
    WIRE_TOPICS.copy,
    boundedHandler(async (file) => {
      const { unit, mark, bytes } = await parseSnapshot(file)
      await backend.add(unit, mark, bytes)
      // A disk skips a snapshot that its tombstone covers, even that of a losing history. It is no holder
      // then.
      const { claim } = await backend.look(unit)
      return { later: isDiscarded(mark, claim?.discarded) ? claim : undefined } satisfies Verdict
    }),
  )
  cluster.handle(WIRE_TOPICS.append, (batch, { from }) => appendAll(parts, batch, from.uid).then(encodeReply))
  cluster.handleStream(
    WIRE_TOPICS.appendLarge,
    boundedHandler((batch, writer) => appendAll(parts, batch, writer)),
  )
  cluster.handleStream(WIRE_TOPICS.read, async function* (incoming) {
    const { unit, mark } = (decodeRequest(await collect(incoming, SNAPSHOT_LIMITS.headerBytesMax)) ??
      {}) as Partial<ReadRequest>
    if (!isSnapshotMeta(mark)) throw new Error('malformed request for a snapshot')
    const bytes = await backend.read(checkUnit(unit, 'unit'), mark)
    if (bytes === undefined) return
    yield await snapshotHeader(checkUnit(unit, 'unit'), mark, bytes)
    yield bytes
  })
}

async function appendAll(
  { backend, clock, standIns }: ServerParts,
  batch: Uint8Array,
  writer: string,
): Promise<readonly (Appended | undefined)[]> {
  const records = decodeBatch(batch)
  if (records === undefined) throw new Error('the changes arrived damaged')
  const diskTime = startDiskTime(clock)
  const appends = records.map((record) => backend.append(record))
  const distinct = [...new Set(appends)]
  const answers = await Promise.all(distinct.map((append) => append.catch(ignoreStorageError)))
  const reply = appends.map((append) => answers[distinct.indexOf(append)])
  if (reply[0] !== undefined) reply[0] = { ...reply[0], diskMs: diskTime() }
  const seals = standIns.sealsOf(writer)
  return seals === undefined ? reply : reply.map((one) => one && { ...one, seals })
}

/** Serves the index on a member that stores no snapshots, but still counts towards the quorum. */
export function serveIndex(cluster: ServiceCluster, holders: HolderIndex, authority: Authority): void {
  cluster.handle(WIRE_TOPICS.witness, async (bytes, { from }) => {
    const { type, unit, record, stamp } = (decodeRequest(bytes) ?? {}) as Readonly<Record<string, unknown>>
    const name = checkUnit(unit, 'unit')
    if (authority.isOutdated(stamp)) return encodeReply(false)
    if (type === 'holders')
      return encodeReply(holders.learn(from.uid, name, record) && (await mayAcknowledge(holders, stamp)))
    return encodeReply({
      holders: holders.record(name),
      ownHolders: holders.own(name),
      preferred: holders.preferred(name),
    } satisfies WitnessReport)
  })
}

/** Rethrows all other errors. */
function ignoreStorageError(error: unknown): undefined {
  if (!isSkeinError(error) || error.code !== 'ERR_SKEIN_STORAGE') throw error
}

/** Safety: a voter acknowledges only entries that survive its crash. Without voters, an attempt suffices. */
async function mayAcknowledge(holders: HolderIndex, stamp: unknown): Promise<boolean> {
  return (await holders.stored()) || stamp === undefined
}

async function answer(
  { backend, holders, standIns, witnessReport, affiliationOf, authority }: ServerParts,
  from: string,
  question: unknown,
): Promise<unknown> {
  const { type, unit, units, claim, record, stamp, appointment } = (question ?? {}) as Readonly<
    Record<string, unknown>
  >
  if (type === 'newest') return newestSnapshots(backend, units)
  const name = checkUnit(unit, 'unit')
  if (authority.isOutdated(stamp)) return false
  if (type === 'look') {
    // A member with a failed disk still answers if it has an index entry. Without one it must fail, because
    // the latest snapshot may be on that disk.
    const found = await backend.look(name).catch(holders.of(name) && ignoreStorageError)
    const strangers = foreignOwnersIn(found, affiliationOf)
    return { ...found, ...(await witnessReport(name)), ...(strangers.length > 0 && { strangers }) }
  }
  if (type === 'holders') return holders.learn(from, name, record) && mayAcknowledge(holders, stamp)
  if (type === 'appoint') {
    standIns.accept(name, appointment)
    return true
  }
  if (!isClaim(claim)) throw new Error('malformed request for a unit')
  if (type === 'claim') return backend.claim(name, claim)
  if (type === 'discard') return { later: await backend.discard(name, claim) } satisfies Verdict
  throw new Error('malformed request for a unit')
}

/** What this disk has of each unit. */
export async function summarizeDisk(
  disk: LoggedDisk,
  units: readonly string[],
): Promise<readonly UnitSummary[]> {
  const known = new Set(await disk.knownAmong(units))
  const summarize = async (unit: string): Promise<UnitSummary> => {
    const record = await disk.look(unit).catch(() => undefined)
    return { claim: record?.claim, mayHold: record?.snapshots.length !== 0 }
  }
  return Promise.all(units.map((unit) => (known.has(unit) ? summarize(unit) : {})))
}

async function newestSnapshots(
  backend: SnapshotBackend,
  units: unknown,
): Promise<readonly (SnapshotMeta | null)[]> {
  if (!Array.isArray(units) || units.length > SNAPSHOT_LIMITS.repairBatchUnits)
    throw new Error('malformed list of units')
  const records = units.map(async (unit) => backend.look(checkUnit(unit, 'units')))
  return (await Promise.all(records)).map(({ snapshots }) => snapshots[0] ?? null)
}

async function parseSnapshot(file: Buffer) {
  const bytes = await readSnapshot(file)
  const meta = readHeader(file)?.meta
  if (bytes === undefined || meta === undefined) throw new Error('the snapshot arrived damaged')
  return { unit: checkUnit(meta.unit, 'unit'), mark: bareMeta(meta), bytes }
}

export async function collect(incoming: AsyncIterable<Uint8Array>, bytesMax: number): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  let length = 0
  for await (const chunk of incoming) {
    length += chunk.length
    if (length > bytesMax)
      throw new SkeinError(
        'ERR_SKEIN_REMOTE_ERROR',
        `received more than ${bytesMax} bytes, and discarded them`,
      )
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

export function json(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value))
}
