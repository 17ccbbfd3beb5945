/**
 * The entries that locks have in the coordinator's replicated table. The keys and values are a wire format.
 * `LockTableServer` writes them, and reads them back after a failover. Only a grant must reach the standby
 * before it takes effect: the holder's next report corrects a lost release.
 */
import type { Uid } from '../../base/address.js'
import type { ReplicatedTable } from '../standby/replicated-table.js'
import type { HeldClaim } from './table.js'

/** `l <uid> <claim id>` has the value `[name, fencing token, nodeId]`. */
const CLAIM_PREFIX = 'l '
/** Its value is `[the ceiling of the fencing tokens]`. */
const CEILING_KEY = 'locks'

export function writeClaim(table: ReplicatedTable, claim: HeldClaim, isHeld: boolean): void {
  const key = `${CLAIM_PREFIX}${claim.of.uid} ${claim.id}`
  if (isHeld) table.grant(key, [claim.name, claim.fence, claim.of.nodeId])
  else table.note(key, undefined)
}

/** Each later grant covers it, because changes are stored in order. */
export function writeCeiling(table: ReplicatedTable, ceiling: number): void {
  table.note(CEILING_KEY, [ceiling])
}

/** Returns undefined if the table was not recovered. */
export function readLocks({ recovered }: ReplicatedTable) {
  if (recovered === undefined) return undefined
  const claims = recovered.entries
    .filter(([key]) => key.startsWith(CLAIM_PREFIX))
    .map(([key, [name, fence, nodeId]]): HeldClaim => {
      const [, uid, id] = key.split(' ')
      return {
        id: Number(id),
        name: `${name}`,
        fence: Number(fence),
        of: { uid: uid as Uid, nodeId: `${nodeId}` },
      }
    })
  const [ceiling = 0] = recovered.entries.find(([key]) => key === CEILING_KEY)?.[1] ?? []
  return { claims, ceiling: Number(ceiling) }
}
