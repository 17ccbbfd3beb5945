/**
 * Encodes and decodes the answers to roll calls (cluster-wide liveness probes) that accompany a gossip delta.
 * Each roll call has a bitmap with one bit per member, and `members` is the digest of that member list. The
 * bitmaps have equal lengths, so they are concatenated without separators.
 */
import type { Builder } from 'flatbuffers'
import type { AnswerBitmaps } from '../membership/model/messages.js'
import { readDigest } from './decode-cluster-state.js'
import { malformed, sequence } from './decode-tables.js'
import { createHalves } from './encode-cluster-state.js'
import { counter } from './encode-values.js'
import { Message as Root } from './generated/message.js'

/** Writes the vectors, and returns a function that adds them to the root. */
export function writeBitmaps(builder: Builder, bitmaps: AnswerBitmaps | undefined): (() => void) | undefined {
  if (bitmaps === undefined) return undefined
  const { members, calls } = bitmaps
  const numbers = Root.createAnswerCallsVector(
    builder,
    calls.map(({ number }) => counter(number, 'answerCalls', 1)),
  )
  const bytes = builder.createByteVector(Buffer.concat(calls.map(({ bits }) => bits)))
  return () => {
    Root.addAnswerCalls(builder, numbers)
    Root.addAnswerBits(builder, bytes)
    Root.addAnswerMembers(builder, createHalves(builder, members))
  }
}

export function readBitmaps(root: Root): AnswerBitmaps | undefined {
  const count = root.answerCallsLength()
  if (count === 0) return undefined
  const members = readDigest(root.answerMembers()) ?? malformed('answerMembers: missing')
  const bytes = root.answerBitsArray() ?? malformed('answerBits: missing')
  const length = bytes.length / count
  if (!Number.isInteger(length)) malformed(`answerBits: ${bytes.length} bytes for ${count} roll calls`)
  const calls = Array.from({ length: count }, (_, i) => ({
    number: sequence(root.answerCalls(i) as number, 'answerCalls'),
    bits: new Uint8Array(bytes.subarray(i * length, (i + 1) * length)),
  }))
  return { members, calls }
}
