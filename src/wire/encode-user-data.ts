/**
 * Encodes the application data in a gossip delta: member metadata and broadcasts. The pairs and broadcasts of
 * all members are concatenated, and each member's record has its count. FlatBuffers are built back to front,
 * so records are written in reverse.
 */
import type { Builder, Offset } from 'flatbuffers'
import { CORE_LIMITS } from '../membership/model/limits.js'
import type { BroadcastsEntry, Delta, MetadataEntry } from '../membership/model/model.js'
import { type EncodeTables, refuse } from './encode-tables.js'
import { counter, entries, uid } from './encode-values.js'
import { BroadcastRecord } from './generated/broadcast-record.js'
import { BroadcasterRecord } from './generated/broadcaster-record.js'
import { Message as Root } from './generated/message.js'
import { MetadataRecord } from './generated/metadata-record.js'
import { PairRecord } from './generated/pair-record.js'

/** Writes the vectors, and returns a function that adds them once the root table is started. */
export function writeUserData(builder: Builder, tables: EncodeTables, delta: Delta): () => void {
  if (delta.metadata.length + delta.broadcasts.length === 0) return () => {}
  const pairs = writePairs(builder, tables, delta.metadata)
  const metadata = writeMetadata(builder, tables, delta.metadata)
  const broadcasts = writeBroadcasts(builder, tables, delta.broadcasts)
  const broadcasters = writeBroadcasters(builder, tables, delta.broadcasts)
  const bytes = writeBytes(builder, delta.broadcasts)
  return () => {
    Root.addPairs(builder, pairs)
    Root.addMetadata(builder, metadata)
    Root.addBroadcasts(builder, broadcasts)
    Root.addBroadcasters(builder, broadcasters)
    Root.addBroadcastBytes(builder, bytes)
  }
}

function writePairs(builder: Builder, tables: EncodeTables, all: readonly MetadataEntry[]): Offset {
  const pairs = all.flatMap(({ metadata }) => {
    if (metadata.length > CORE_LIMITS.metadataPairsMax)
      refuse('metadata', metadata.length, `at most ${CORE_LIMITS.metadataPairsMax} pairs`)
    return metadata
  })
  if (pairs.length === 0) return 0
  Root.startPairsVector(builder, pairs.length)
  for (const [key, value] of pairs.toReversed()) {
    PairRecord.createPairRecord(
      builder,
      tables.string(key, CORE_LIMITS.metadataKeyBytesMax),
      value === '' ? 0 : tables.string(value, CORE_LIMITS.metadataValueBytesMax),
    )
  }
  return builder.endVector()
}

function writeMetadata(builder: Builder, tables: EncodeTables, all: readonly MetadataEntry[]): Offset {
  if (entries(all.length, 'metadata') === 0) return 0
  Root.startMetadataVector(builder, all.length)
  for (const entry of all.toReversed()) {
    MetadataRecord.createMetadataRecord(
      builder,
      uid(tables, entry.uid, 'metadata'),
      entry.metadata.length,
      counter(entry.seq, 'seq', 1),
    )
  }
  return builder.endVector()
}

function writeBroadcasts(builder: Builder, tables: EncodeTables, all: readonly BroadcastsEntry[]): Offset {
  const broadcasts = all.flatMap((entry) => {
    if (entry.broadcasts.length > CORE_LIMITS.broadcastsMax)
      refuse('broadcasts', entry.broadcasts.length, `at most ${CORE_LIMITS.broadcastsMax} of one member`)
    return entry.broadcasts
  })
  if (broadcasts.length === 0) return 0
  Root.startBroadcastsVector(builder, broadcasts.length)
  for (const { name, bytes } of broadcasts.toReversed()) {
    if (bytes.length > CORE_LIMITS.broadcastBytesMax)
      refuse('broadcast', bytes.length, `at most ${CORE_LIMITS.broadcastBytesMax} bytes`)
    BroadcastRecord.createBroadcastRecord(
      builder,
      tables.string(name, CORE_LIMITS.broadcastNameBytesMax),
      bytes.length,
    )
  }
  return builder.endVector()
}

function writeBroadcasters(builder: Builder, tables: EncodeTables, all: readonly BroadcastsEntry[]): Offset {
  if (entries(all.length, 'broadcasters') === 0) return 0
  Root.startBroadcastersVector(builder, all.length)
  for (const entry of all.toReversed()) {
    BroadcasterRecord.createBroadcasterRecord(
      builder,
      uid(tables, entry.uid, 'broadcaster'),
      entry.broadcasts.length,
      counter(entry.seq, 'seq', 1),
      counter(entry.sent, 'sent', 1),
    )
  }
  return builder.endVector()
}

function writeBytes(builder: Builder, all: readonly BroadcastsEntry[]): Offset {
  const chunks = all.flatMap((entry) => entry.broadcasts.map(({ bytes }) => bytes))
  const joined = Buffer.concat(chunks)
  return joined.length === 0 ? 0 : builder.createByteVector(joined)
}
