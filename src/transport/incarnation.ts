/**
 * Generates incarnation uids from the wall clock and random bits. An incarnation is one membership of a node.
 * Uids sort by their start time, which tells peers which of two incarnations is the newer.
 */
import { randomInt } from 'node:crypto'
import { makeUid, startOf, type Uid } from '../core/model/address.js'

const RANDOM_BITS = 22
/** A random offset, so that nodes given the same `above` rarely draw the same timestamp. */
const SPREAD_MS = 65_536

/** Bounds `lastUids`. The least recently used cluster is evicted, and then relies on the clock alone. */
const CLUSTERS_MAX = 1024

/**
 * The last uid per cluster, so that nodes started in the same millisecond get distinct, ordered uids.
 * Clusters are kept apart: a uid ahead of the clock would freeze the timestamps of the others, from which
 * their fencing tokens derive.
 */
const lastUids = new Map<string, Uid>()

/** Corrections for a wall clock that is behind the cluster's. */
export interface DrawOptions {
  /** A uid that the result must exceed, taken from a join refusal. */
  readonly above?: Uid | undefined
  /** An offset added to the wall clock. */
  readonly aheadMs?: number | undefined
}

/** Returns a uid above the cluster's entry in `lastUids`, even if the clock goes backwards. */
export function nextUid(cluster: string, { above, aheadMs = 0 }: DrawOptions = {}): Uid {
  const startMs = above === undefined ? 0 : startOf(above) + 1 + randomInt(SPREAD_MS)
  const dateMs = Math.max(Date.now() + aheadMs, startMs)
  const uid = makeUid(dateMs, randomInt(2 ** RANDOM_BITS), lastUids.get(cluster))
  lastUids.delete(cluster)
  lastUids.set(cluster, uid)
  if (lastUids.size > CLUSTERS_MAX) lastUids.delete(lastUids.keys().next().value as string)
  return uid
}
