/** Checks the cluster at the end of the quiet period, and compares the final states with all observations. */
import { checkIndex } from './check-copies.js'
import { exportLedgers } from './export.js'
import type { Fleet } from './fleet.js'
import { describeCall, type History, INITIAL, type Observation } from './history.js'
import { type Ledger, ledgerNames, requestLedger, SINGLETON, type Write } from './ledgers.js'
import type { World } from './world.js'

/** In this last part of the quiet period, no unit moves and no alarm is left to fire. */
const STILL_SHARE = 5 / 13
/** The default `intervalMs`, and the time of a write. */
export const SNAPSHOT_MS = 11_000
/** The same after the longest period of slow handlers, and its backlog. */
const SLOW_SNAPSHOT_MS = 60_000

export async function checkFinalState(world: World, fleet: Fleet): Promise<void> {
  const { test, history, plan } = world
  const stillSinceMs = test.nowMs - STILL_SHARE * world.quietMs
  const serving = world.processes.filter(({ isServing }) => isServing)
  const members = serving.filter(({ node }) => node !== undefined)
  const sizes = members.map(({ node }) => node!.members.length)
  if (members.length !== fleet.all.length || sizes.some((size) => size !== members.length))
    return history.violate('all nodes form one cluster', `${fleet.all.length} nodes see ${sizes} members`)
  const shards = fleet.machines.map(({ process }) => process.ledgers!.shardsHere!)
  if (shards.reduce((sum, count) => sum + count) !== plan.shards)
    history.violate('every shard runs', `${shards.join(' + ')} of ${plan.shards}`)
  if (!world.has('versions') && Math.max(...shards) - Math.min(...shards) > 1)
    history.violate('the shards are balanced in the end', shards.join(' + '))
  if (history.had(['move'], stillSinceMs, test.nowMs))
    history.violate('no shard moves in the end', `after ${stillSinceMs} ms`)
  // A read would make each owner write, and so repair the entry.
  await test.advanceUntil(checkIndex(world, fleet))

  const finals = await requestAll(world)
  if (world.has('export')) await test.advanceUntil(exportLedgers(world, members[0]!))
  for (const [name, ledger] of finals) {
    // The read may have woken an entity whose alarm was forgotten.
    const isLate = history.observations.some(
      (one) => one.by === 'alarm' && one.ledger === name && one.endMs > stillSinceMs,
    )
    if (ledger.alarm !== null || isLate)
      history.violate('every due alarm has fired', `${name}: ${JSON.stringify(ledger)}`)
    checkObservations(history, name, ledger.revision)
  }
}

/** Sends `change` to every ledger, or reads them all. */
export async function requestAll(world: World, change?: Write): Promise<ReadonlyMap<string, Ledger>> {
  const { test, history } = world
  const serving = world.processes.filter(({ isServing }) => isServing)
  const ledgers = new Map<string, Ledger>()
  const reads = ledgerNames(world).map(async (name, index) => {
    // A client cannot address a singleton.
    const from = name === SINGLETON ? serving.find(({ node }) => node)! : serving[index % serving.length]!
    const read = await history.call('request', from, name, async (call) =>
      ledgers.set(name, await requestLedger(world, call, change)),
    )
    if (read.error) history.violate('every ledger answers in the end', describeCall(read))
  })
  await test.advanceUntil(Promise.all(reads))
  return ledgers
}

/**
 * With `autoSave: false`, a periodic snapshot or a handover saves a change. So only a fault can lose it, or a
 * shutdown that slow handlers push past its deadline. Those handlers can also make an entity miss snapshots.
 */
function mayLoseUnsaved(history: History, { startMs, endMs }: Observation): boolean {
  const isSlow = history.had(['slow', 'busy'], startMs, endMs + SNAPSHOT_MS)
  if (isSlow) return history.had(['fault', 'deployment'], startMs, endMs + SLOW_SNAPSHOT_MS)
  return history.had(['fault'], startMs, endMs + SNAPSHOT_MS)
}

function checkObservations(history: History, name: string, final: number): void {
  const kept = new Set([INITIAL])
  for (let at = final; at !== INITIAL; at = history.revisions[at]!.parent) kept.add(at)
  for (const { awaited } of Array.from(kept, (at) => history.revisions[at]!))
    if (awaited?.error?.maybeHandled === false && awaited.handlings.length > 0)
      history.violate('no saved state has seen a handled request as not handled', describeCall(awaited))
  const all = history.observations.filter(({ ledger }) => ledger === name)
  // An export includes the current state of a running entity, which need not be saved.
  const saved = all.filter((one) => one.by !== 'export' && (one.isSaved || !mayLoseUnsaved(history, one)))
  for (const { by, revision, endMs } of saved)
    if (!kept.has(revision))
      history.violate(
        `no ${by} reveals state that is later lost`,
        `revision ${revision} of ${name} at ${endMs} ms`,
      )
  for (const { by, revision, startMs } of all) {
    const newer = saved.find(
      (one) => one.endMs < startMs && one.revision > revision && kept.has(one.revision),
    )
    if (newer !== undefined)
      history.violate(
        `no ${by} is stale`,
        `a call at ${startMs} ms got revision ${revision} of ${name}, after ${newer.revision} at ${newer.endMs} ms`,
      )
  }
}
