/** Makes the cluster slow, and checks that load delays work but aborts none. Slowness is no fault. */
import { Deferred } from '../../src/base/time/deferred.js'
import type { Cluster } from '../../src/node/index.js'
import type { Fleet, Machine } from './fleet.js'
import type { Process } from './process.js'
import type { Workload } from './workload.js'
import { type Choices, RECOVERY_MS, REJECTED, type World } from './world.js'

/** These lie on both sides of the time after which a member is stalled, of a lease, and of the usual timeouts. */
const EPISODES_MS = [1500, 3000, 6000, 12_000, 20_000, 20_000]
const SLOW_LINK_MS = 400
const DRAIN_STEP_MS = 50
/** A lease renewal needs several loops. Without this gap, their blocks could add up to more than `maxLoopStallMs`. */
const GAP_MIN_MS = 5000
/** How long the backlog of an episode may last. */
const BACKLOG_MS = 10_000

/** The previous release takes slowness for a fault. */
function beginSlowness(world: World): () => void {
  const isFault = world.has('previousRelease')
  const end = world.history.begin(isFault ? 'fault' : 'busy')
  return () => end(isFault ? RECOVERY_MS : BACKLOG_MS)
}

export async function makeBusy(world: World, fleet: Fleet, workload: Workload, choices: Choices) {
  // A coordinator whose loop is blocked for long gives way, so that the others can go on.
  const termOf = (node: Cluster) => (world.has('blockedLoops') ? 'any' : node.explain().authority?.term)
  const observe = ({ node }: Machine) =>
    `term ${termOf(node)} and ${node.counters()['lanesRelayed']} relayed lanes`
  const before = new Map(fleet.all.map((machine) => [machine, observe(machine)]))
  await Promise.all([
    world.has('blockedLoops') && blockLoops(world, fleet, workload, choices.fork()),
    world.has('slowLinks') && slowLinks(world, fleet, choices.fork()),
  ])
  await world.test.sleep(BACKLOG_MS)
  for (const [machine, was] of before)
    if (machine.process.isServing && observe(machine) !== was)
      expectUndisturbed(world, machine.process, `it had ${was}, and has ${observe(machine)}`)
}

/** In each episode, any subset of the event loops blocks: together, or each for a part of the time. */
async function blockLoops(world: World, fleet: Fleet, workload: Workload, choices: Choices) {
  for (let left = choices.between(2, 4); left > 0; left--) {
    const [first, share] = [choices.oneOf(fleet.all), choices.oneOf([0, 0.5, 0.5, 1])]
    const victims = fleet.all.filter((machine) => machine === first || choices.chance(share))
    const [episodeMs, areAligned] = [choices.oneOf(EPISODES_MS), choices.chance(0.5)]
    const blocks = victims.map((machine) => {
      const forMs = areAligned ? episodeMs : choices.between(1, episodeMs)
      return () => block(world, machine, choices.between(0, episodeMs - forMs), forMs)
    })
    const end = beginSlowness(world)
    await workload.around(() => Promise.all(blocks.map((start) => start())))
    end()
    await world.test.sleep(GAP_MIN_MS + choices.between(0, choices.oneOf([0, 15_000])))
  }
}

async function block({ test, history }: World, machine: Machine, afterMs: number, forMs: number) {
  await test.sleep(afterMs)
  const { process } = machine
  if (process?.node === undefined || process.endMs !== undefined) return
  const { address } = process.node.self
  const resumed = new Deferred<void>()
  history.note(`the event loop of ${process.name} blocks for ${forMs} ms`)
  process.paused = resumed.promise
  test.network.blockLoop(address)
  await test.sleep(forMs)
  test.network.unblockLoop(address)
  process.paused = undefined
  process.pauseEndsMs.push(test.nowMs)
  process.blockEndMs = test.nowMs
  resumed.resolve()
}

/** Slows down all links, or those of one machine. */
async function slowLinks(world: World, fleet: Fleet, choices: Choices) {
  const { test, history, plan } = world
  const { nodeId, node } = choices.oneOf(fleet.all)
  const side = choices.chance(0.6) ? 'any' : node.self.address
  for (let left = choices.between(1, 2); left > 0; left--) {
    await test.sleep(choices.between(1, 15_000))
    const [minMs, forMs] = [choices.oneOf([0, SLOW_LINK_MS, SLOW_LINK_MS]), choices.between(5000, 30_000)]
    const whose = side === 'any' ? 'all nodes' : nodeId
    history.note(`the packets of ${whose} take ${minMs} to ${SLOW_LINK_MS} ms for ${forMs} ms`)
    const end = beginSlowness(world)
    test.network.setLatency(side, 'any', { minMs, maxMs: SLOW_LINK_MS })
    await test.sleep(forMs)
    // A queue drains gradually. Otherwise later packets would overtake those in flight, through a relay.
    for (let maxMs = SLOW_LINK_MS - DRAIN_STEP_MS; maxMs > 0; maxMs -= DRAIN_STEP_MS) {
      test.network.setLatency(side, 'any', { minMs: Math.min(minMs, maxMs), maxMs })
      await test.sleep(4 * DRAIN_STEP_MS)
    }
    test.network.setLatency(side, 'any', { minMs: plan.latencyMs / 5, maxMs: plan.latencyMs })
    end()
  }
}

const DISTURBANCES = ['unitStarted', 'unitStopped', 'leaseExpired', 'unreachable'] as const
/** The application's own errors, and the report of a handler that has delayed a periodic snapshot. */
const EXPECTED_FAILURES = [REJECTED, 'ERR_SKEIN_INVALID_STATE', 'ERR_SKEIN_TIMEOUT']

/** Reports each event of the node that shows that work has aborted, moved or failed. */
export function watchForDisturbances(world: World, process: Process, node: Cluster): void {
  for (const type of DISTURBANCES)
    node.on(type, (event) => process.isServing && expectUndisturbed(world, process, JSON.stringify(event)))
  node.on('unitFailed', ({ unit, error }) => {
    if (!EXPECTED_FAILURES.includes((error as { code: string }).code))
      expectUndisturbed(world, process, `${unit} fails: ${error}`)
  })
}

/** In a busy run, only a fault or a deployment explains what has just happened. */
export function expectUndisturbed({ history, test }: World, { name }: Process, what: string): void {
  const { nowMs } = test
  if (history.had(['busy'], 0, nowMs) && !history.had(['fault', 'deployment'], 0, nowMs))
    history.violate('slowness aborts, moves and fails nothing', `${name} at ${nowMs} ms: ${what}`)
}
