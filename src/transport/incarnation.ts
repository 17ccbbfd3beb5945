/** Names of incarnations, as this process gives them. */
import { randomInt } from 'node:crypto'
import { makeUid, startOf, type Uid } from '../core/model/address.js'

const RANDOM_BITS = 22
/** Two that are told the same uid to be above do not often draw the same start. */
const SPREAD_MS = 65_536

/** Of more clusters the one that has drawn longest ago goes by the clock alone, as in a new process. */
const CLUSTERS_MAX = 1024

/**
 * The last uid made here for each cluster: two of its nodes started in the same millisecond must differ, and be ordered. One that is ahead of the
 * clock must not reach other clusters: their dates would stand still, and their fences go by these.
 */
const lastUids = new Map<string, Uid>()

/** What the wall clock does not know, and others do. */
export interface DrawOptions {
  /** Whoever refused the last one has heard of this one. */
  readonly above?: Uid | undefined
  /** As if it were so much later. */
  readonly aheadMs?: number | undefined
}

/** Higher than every uid made here for that cluster, whatever the wall clock does. */
export function nextUid(cluster: string, { above, aheadMs = 0 }: DrawOptions = {}): Uid {
  const startMs = above === undefined ? 0 : startOf(above) + 1 + randomInt(SPREAD_MS)
  const dateMs = Math.max(Date.now() + aheadMs, startMs)
  const uid = makeUid(dateMs, randomInt(2 ** RANDOM_BITS), lastUids.get(cluster))
  lastUids.delete(cluster)
  lastUids.set(cluster, uid)
  if (lastUids.size > CLUSTERS_MAX) lastUids.delete(lastUids.keys().next().value as string)
  return uid
}
