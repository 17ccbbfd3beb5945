/**
 * Encodes cluster-wide state: committed members, view digests, lineage and merge decisions. In the schema,
 * committed members are `settled`, and a merge decision is `yieldsTo` and `yieldsBy`. FlatBuffers cannot
 * write a vector while a table is open, so the writers work in two steps.
 */
import type { Builder, Offset } from 'flatbuffers'
import type { Address } from '../base/address.js'
import { CORE_LIMITS } from '../membership/model/limits.js'
import type { Delta, Digest, Lineage } from '../membership/model/model.js'
import { type EncodeTables, halvesOf, refuse } from './encode-tables.js'
import { counter, entries, uid } from './encode-values.js'
import { Halves } from './generated/halves.js'
import { Message as Root } from './generated/message.js'

/** Writes the vectors, and returns a function that adds them once the root table is started. */
export function writeClusterState(builder: Builder, tables: EncodeTables, delta: Delta): () => void {
  const { settled = [], settledTo, lineage, yieldsTo = [], yieldsBy } = delta
  entries(settled.length, 'settled')
  const settledAt =
    settled.length === 0
      ? 0
      : Root.createSettledVector(
          builder,
          settled.map((member) => uid(tables, member, 'settled')),
        )
  const holdersAt = writeRecordHolders(builder, tables, delta)
  const views = writeViews(builder, delta)
  const addresses = writeAddresses(builder, tables, yieldsTo)
  const decider = yieldsBy === undefined ? 0 : uid(tables, yieldsBy, 'yieldsBy')
  return () => {
    Root.addSettled(builder, settledAt)
    Root.addRecordHolders(builder, holdersAt)
    if (settledTo !== undefined) {
      Root.addSettledTo(builder, counter(settledTo.upNumber, 'settledTo', 1))
      Root.addSettledDigest(builder, createHalves(builder, settledTo.digest))
    }
    views()
    addresses()
    Root.addLeader(builder, decider)
    addLineage(builder, lineage)
  }
}

/** The root table must be started. */
export function addLineage(builder: Builder, lineage: Lineage | undefined): void {
  if (lineage === undefined) return
  const { high, low } = halvesOf(lineage.founder)
  Root.addFounder(builder, Halves.createHalves(builder, low, high))
  Root.addGeneration(builder, counter(lineage.generation, 'generation', 0))
  Root.addPeak(builder, counter(lineage.peak, 'peak', 0))
}

/** Writes the vectors, and returns a function that adds them to the root. */
export function writeAddresses(
  builder: Builder,
  tables: EncodeTables,
  addresses: readonly Address[],
): () => void {
  if (addresses.length === 0) return () => {}
  if (addresses.length > CORE_LIMITS.seedsMax)
    refuse('addresses', addresses.length, `at most ${CORE_LIMITS.seedsMax}`)
  const hosts = Root.createHostsVector(
    builder,
    addresses.map(({ host }) => tables.string(host, CORE_LIMITS.hostBytesMax)),
  )
  const ports = Root.createPortsVector(
    builder,
    addresses.map(({ port }) =>
      (port & 0xffff) === port && port > 0 ? port : refuse('port', port, '1 to 65535'),
    ),
  )
  return () => {
    Root.addHosts(builder, hosts)
    Root.addPorts(builder, ports)
  }
}

/** Writes the uids of the presences with `hasRecord`. */
function writeRecordHolders(builder: Builder, tables: EncodeTables, { presences }: Delta): Offset {
  const references: number[] = []
  for (const entry of presences) if (entry.hasRecord) references.push(uid(tables, entry.uid, 'hasRecord'))
  return references.length === 0 ? 0 : Root.createRecordHoldersVector(builder, references)
}

/** Writes each distinct view digest once. */
function writeViews(builder: Builder, { presences }: Delta): () => void {
  if (presences.length === 0) return () => {}
  const known = new Map<string, number>()
  const views: Digest[] = []
  let latest: { readonly view: Digest; readonly reference: number } | undefined
  const referenceTo = (view: Digest | undefined): number => {
    if (view === undefined) return 0
    if (latest?.view.high === view.high && latest.view.low === view.low) return latest.reference
    const key = `${view.high} ${view.low}`
    const reference = known.get(key) ?? views.push(view)
    known.set(key, reference)
    latest = { view, reference }
    return reference
  }
  const references = presences.map(({ view }) => referenceTo(view))
  if (views.length === 0) return () => {}
  const [view] = views
  // In the common case of one view, use `digest`: an early field keeps the vtable short.
  if (views.length === 1 && view !== undefined && !references.includes(0))
    return () => Root.addDigest(builder, createHalves(builder, view))
  const referencesAt = Root.createViewRefsVector(builder, references)
  Root.startViewsVector(builder, views.length)
  for (const view of views.toReversed()) createHalves(builder, view)
  const viewsAt = builder.endVector()
  return () => {
    Root.addViews(builder, viewsAt)
    Root.addViewRefs(builder, referencesAt)
  }
}

export function createHalves(builder: Builder, { high, low }: Digest): Offset {
  return Halves.createHalves(builder, counter(low, 'digest', 0), counter(high, 'digest', 0))
}
