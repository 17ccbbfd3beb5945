/** Names of incarnations, as this process gives them. */
import { randomInt } from 'node:crypto'
import { makeUid, NO_UID, startOf, type Uid } from '../core/address.js'

const RANDOM_BITS = 22
/** Two that are told the same uid to be above do not often draw the same start. */
const SPREAD_MS = 65_536

/** The last uid made here: two nodes of one process started in the same millisecond must differ, and be ordered. */
let lastUid: Uid = NO_UID
/** The latest date at which this process has started, by the uids made here. */
let bootedMs = 0

/** What the wall clock does not know, and others do. */
export interface DrawOptions {
  /** Whoever refused the last one has heard of this one. */
  readonly above?: Uid | undefined
  /** As if it were so much later. */
  readonly aheadMs?: number | undefined
}

/**
 * For a new node. Fences go by the date of a uid and the time since, so that date must not stand still where an earlier node of this process was
 * ahead of the wall clock: the new one knows nothing of its fences.
 */
export function firstUid(): Uid {
  return uidAt(Math.max(Date.now(), Math.floor(bootedMs + uptimeMs())))
}

/** For a node that comes back. */
export function nextUid({ above, aheadMs = 0 }: DrawOptions): Uid {
  const startMs = above === undefined ? 0 : startOf(above) + 1 + randomInt(SPREAD_MS)
  return uidAt(Math.max(Date.now() + aheadMs, startMs))
}

/** Higher than every uid made here before, whatever the wall clock does. */
function uidAt(dateMs: number): Uid {
  lastUid = makeUid(dateMs, randomInt(2 ** RANDOM_BITS), lastUid)
  bootedMs = Math.max(bootedMs, startOf(lastUid) - uptimeMs())
  return lastUid
}

function uptimeMs(): number {
  return process.uptime() * 1000
}
