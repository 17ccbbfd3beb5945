/** A cheap equality test for the encoder's cache, since a node sends the same message on several links. */

import type { Handled } from '../membership/model/handled.js'
import type { Message } from '../membership/model/messages.js'
import type { ClusterCard, Delta } from '../membership/model/model.js'

type Vector = Delta['vector']

type Of<Type extends Message['type']> = Extract<Message, { type: Type }>

/** An `initJoinAck` with a founder encodes only that and the evidence. */
type ComparedMessage =
  | Handled<Of<'gossip'>, 'type' | 'answers' | 'rollCalls' | 'delta'>
  | Handled<Of<'vector'>, 'type' | 'reply' | 'insists' | 'floor' | 'vector'>
  | Handled<Of<'initJoinNack'>, 'type' | 'reason' | 'named' | 'remembers'>
  | Handled<Of<'initJoinAck'>, 'type' | 'founder' | 'evidence' | keyof ClusterCard>
  | Exclude<Message, Of<'gossip' | 'vector' | 'initJoinNack' | 'initJoinAck'>>

/** True only if both encode identically. Compares entries by identity, so it can miss equal messages. */
export function isSameMessage(a: ComparedMessage, b: Message): boolean {
  if (a === b) return true
  if (a.type === 'gossip' && b.type === 'gossip')
    return a.answers === b.answers && a.rollCalls === b.rollCalls && isSameDelta(a.delta, b.delta)
  if (a.type === 'vector' && b.type === 'vector')
    return (
      a.reply === b.reply &&
      a.insists === b.insists &&
      a.floor === b.floor &&
      isSameVector(a.vector, b.vector)
    )
  if (a.type === 'initJoinNack' && b.type === 'initJoinNack')
    return a.reason === b.reason && a.named === b.named && a.remembers === b.remembers
  if (a.type === 'initJoinAck' && b.type === 'initJoinAck')
    return a.founder !== undefined && a.founder === b.founder && a.evidence === b.evidence
  return false
}

type ComparedDelta = Handled<
  Delta,
  | 'members'
  | 'rows'
  | 'presences'
  | 'metadata'
  | 'broadcasts'
  | 'vector'
  | 'settled'
  | 'settledTo'
  | 'lineage'
  | 'yieldsTo'
  | 'yieldsBy'
>

function isSameDelta(a: ComparedDelta, b: Delta): boolean {
  return (
    isSameList(a.presences, b.presences) &&
    isSameList(a.rows, b.rows) &&
    isSameList(a.members, b.members) &&
    isSameList(a.metadata, b.metadata) &&
    isSameList(a.broadcasts, b.broadcasts) &&
    isSameList(a.settled, b.settled) &&
    isSameVector(a.vector, b.vector) &&
    a.settledTo?.upNumber === b.settledTo?.upNumber &&
    a.settledTo?.digest === b.settledTo?.digest &&
    a.lineage === b.lineage &&
    a.yieldsTo === b.yieldsTo &&
    a.yieldsBy === b.yieldsBy
  )
}

export function isSameList<T>(a: readonly T[] | undefined, b: readonly T[] | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

function isSameVector(a: Vector, b: Vector): boolean {
  return a.length === b.length && a.every((one, i) => one[0] === b[i]?.[0] && one[1] === b[i]?.[1])
}
