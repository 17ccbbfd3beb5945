/** Checks what the store has when a save is acknowledged, by P1, P2 and P6 in docs/internals/rules.md. */
import type { Cluster, Member, SaveReceipt } from '../../src/node/index.js'
import { HOLDERS_PREFIX } from '../../src/services/authority/quorum-index.js'
import { SNAPSHOT_LIMITS } from '../../src/services/snapshots/limits.js'
import { newestFirst } from '../../src/services/snapshots/model/order.js'
import type { Fleet, Machine } from './fleet.js'
import { type Call, describeCall } from './history.js'
import type { Process } from './process.js'
import { linkKey, type World } from './world.js'

/** A lookup omits the snapshots that later saves replace before it has read them. */
const LOOKUPS_MAX = 3
/** A heartbeat, and its report over slow links. */
const RECOVERED_MS = 3000

/** Checks the receipt that `owner` has just got, for a change that it made at `startMs`. */
export function checkReceipt(world: World, owner: Process, { copies }: SaveReceipt, startMs: number): void {
  const { history, processes, test } = world
  if (copies === undefined || world.has('externalStore')) return
  const violate = (rule: string, other: string) =>
    history.violate(
      rule,
      `${owner.name} got [${copies}] from ${startMs} to ${test.nowMs} ms, despite ${other}`,
    )
  const hasSecondCopy = copies.length > (owner.disk!.isBrokenSince(startMs) ? 1 : 0)
  for (const { uid, nodeId, status, reachability } of owner.node!.members) {
    const other = processes.find(({ node }) => node?.self.uid === uid)
    if (other?.disk === undefined || other === owner) continue
    if (copies.includes(nodeId)) {
      if (other.disk!.isBrokenSince(startMs)) violate('a receipt names only disks that have the save', nodeId)
    } else if (!hasSecondCopy && status === 'up' && reachability === 'reachable' && isWorking(other, startMs))
      if (!isCutOff(world, owner.node!, other.node!))
        violate('a save has a second copy while a second disk is available', nodeId)
  }
}

/** A blocked member is stalled, and so not available, until the news of its recovery arrives. */
function isWorking({ isServing, paused, disk, blockEndMs }: Process, sinceMs: number): boolean {
  return isServing && paused === undefined && disk!.worksSince(sinceMs) && blockEndMs + RECOVERED_MS < sinceMs
}

/** P6 gives up on a reachable member after 5 s of silence. Here, the link has been cut for so long, and has no relay. */
function isCutOff({ cutsMs, test }: World, { self, members }: Cluster, { self: peer }: Cluster): boolean {
  const cutMs = cutsMs.get(linkKey(self.address, peer.address))
  if (cutMs === undefined || test.nowMs - cutMs < SNAPSHOT_LIMITS.silentMaxMs) return false
  const isRelay = ({ address }: Member) =>
    !cutsMs.has(linkKey(address, self.address)) && !cutsMs.has(linkKey(address, peer.address))
  return !members.some((member) => member.status === 'up' && isRelay(member))
}

/** Checks that the store has a snapshot of the owner that has responded, once for each owner of a unit. */
export async function checkFirstWrite({ history, test, checkedOwners }: World, call: Call): Promise<void> {
  if (call.handlings.length !== 1) return
  const { unit, fence } = call.owner!
  const key = `${unit} ${fence}`
  if (checkedOwners.has(key)) return
  checkedOwners.add(key)
  const { snapshots } = call.handlings[0]!.by.node!
  for (let lookups = 0; lookups < LOOKUPS_MAX; lookups++) {
    const found = await snapshots!.history(unit).catch(() => undefined)
    if (found === undefined || found.some((snapshot) => snapshot.fence >= fence)) return
  }
  // A lookup skips the members that do not answer.
  if (!history.had(['fault', 'deployment', 'slow', 'busy'], call.startMs, test.nowMs))
    history.violate('an owner writes before its first response', `${unit}: ${describeCall(call)}`)
}

/** Checks that each member's index entries name a running holder of the latest save. No save may be in progress. */
export async function checkIndex({ history }: World, { machines, retired }: Fleet): Promise<void> {
  for (const { node, process } of machines)
    for (const unit of indexedUnits(node)) {
      const all = await Promise.all([...machines, ...retired].map(({ disk }) => disk.newest(unit)))
      const [latest] = all.filter((meta) => meta !== undefined).sort(newestFirst)
      const holders = machines.filter((_, i) => all[i] && newestFirst(all[i], latest!) === 0).map(nodeIdOf)
      const named = node.snapshots!.holders!(unit)!
      if (!holders.some((nodeId) => named.includes(nodeId)))
        history.violate(
          'the index names a running holder of the latest save',
          `${process.name} has [${named}] for ${unit}, which is on [${holders}]`,
        )
    }
}

/** Checks the index when machines have just left. Saves may be in progress, so it does not read the disks. */
export function checkIndexAfterLeave({ history, test }: World, { machines }: Fleet): void {
  for (const unit of new Set(machines.flatMap(({ node }) => indexedUnits(node)))) {
    const named = machines.flatMap(({ node }) => node.snapshots!.holders!(unit) ?? [])
    if (!machines.some(({ nodeId }) => named.includes(nodeId)))
      history.violate(
        'a leaver finishes only when the index names a holder that stays',
        `${unit} has [${[...new Set(named)]}] at ${test.nowMs} ms`,
      )
  }
}

const nodeIdOf = ({ nodeId }: Machine) => nodeId

export function indexedUnits({ directory, snapshots }: Cluster): string[] {
  const units = directory.list(HOLDERS_PREFIX).map(({ key }) => key.slice(HOLDERS_PREFIX.length))
  return units.filter((unit) => snapshots?.holders?.(unit) !== undefined)
}
