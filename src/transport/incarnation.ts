/**
 * Generates incarnation uids from the wall clock and random bits. An incarnation is one membership of a node.
 * Uids sort by their start time, which tells peers which of two incarnations is the newer.
 */
import { randomInt } from 'node:crypto'
import { makeUid, startOf, type Uid } from '../base/address.js'

const RANDOM_BITS = 22
/** A random offset, so that nodes given the same `above` rarely draw the same timestamp. */
const SPREAD_MS = 65_536

/** Bounds `lastUids`. The least recently used cluster is evicted, and then relies on the clock alone. */
const CLUSTERS_MAX = 1024

/** Corrections for a wall clock that is behind the cluster's. */
export interface DrawOptions {
  /** A uid that the result must exceed, taken from a join refusal. */
  readonly above?: Uid | undefined
  /** An offset added to the wall clock. */
  readonly aheadMs?: number | undefined
}

/** Returns a uid above the cluster's previous one, even if the clock goes backwards. */
export type UidGenerator = (cluster: string, options?: DrawOptions) => Uid

/** Creates a generator from a wall clock and a source of random integers below a limit. */
export function uidGenerator(dateMs: () => number, randomBelow: (limit: number) => number): UidGenerator {
  // The last uid per cluster, so that nodes started in the same millisecond get distinct, ordered uids.
  // Clusters are kept apart: a uid ahead of the clock would freeze the timestamps of the others, from which
  // their fencing tokens derive.
  const lastUids = new Map<string, Uid>()
  return (cluster, { above, aheadMs = 0 } = {}) => {
    const earliestMs = above === undefined ? 0 : startOf(above) + 1 + randomBelow(SPREAD_MS)
    const startMs = Math.max(dateMs() + aheadMs, earliestMs)
    const uid = makeUid(startMs, randomBelow(2 ** RANDOM_BITS), lastUids.get(cluster))
    lastUids.delete(cluster)
    lastUids.set(cluster, uid)
    if (lastUids.size > CLUSTERS_MAX) lastUids.delete(lastUids.keys().next().value as string)
    return uid
  }
}

/** The generator of this process. */
export const nextUid = uidGenerator(() => Date.now(), randomInt)
