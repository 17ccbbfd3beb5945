/** Checks the cluster at the end of the quiet period, and compares the final states with all observations. */
import { describeCall, type History, INITIAL } from './history.js'
import { type Ledger, ledgerNames, requestLedger } from './ledgers.js'
import { exportLedgers } from './workload.js'
import type { World } from './world.js'

/** In this last part of the quiet period, no unit moves and no alarm is left to fire. */
const STILL_MS = 300_000

export async function checkFinalState(world: World): Promise<void> {
  const { test, history, plan } = world
  const stillSinceMs = test.nowMs - STILL_MS
  const serving = world.processes.filter(({ isServing }) => isServing)
  const members = serving.filter(({ node }) => node !== undefined)
  const sizes = members.map(({ node }) => node!.members.length)
  if (members.length !== test.nodes.length || sizes.some((size) => size !== members.length))
    return history.violate('all nodes form one cluster', `${test.nodes.length} nodes see ${sizes} members`)
  const shards = members.map(({ ledgers }) => ledgers!.shardsHere!)
  if (shards.reduce((sum, count) => sum + count) !== plan.shards)
    history.violate('every shard runs', `${shards.join(' + ')} of ${plan.shards}`)
  if (history.had(['move'], stillSinceMs, test.nowMs))
    history.violate('no shard moves in the end', `after ${stillSinceMs} ms`)

  const finals = new Map<string, Ledger>()
  const reads = ledgerNames(world).map(async (name, index) => {
    const from = index < plan.entities ? serving[index % serving.length]! : members[0]!
    const read = await history.call('request', from, name, async (call) =>
      finals.set(name, await requestLedger(world, call, undefined)),
    )
    if (read.error) history.violate('every ledger answers in the end', describeCall(read))
  })
  await test.advanceUntil(Promise.all(reads))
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

function checkObservations(history: History, name: string, final: number): void {
  const kept = new Set([INITIAL])
  for (let at = final; at !== INITIAL; at = history.revisions[at]!.parent) kept.add(at)
  const all = history.observations.filter(({ ledger }) => ledger === name)
  // An export includes the current state of a running entity, which need not be saved.
  const saved = all.filter(({ by }) => by !== 'export')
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
