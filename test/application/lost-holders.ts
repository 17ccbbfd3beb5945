/**
 * Aims faults at stand-ins (P7 in docs/internals/rules.md), which random faults rarely reach. An owner becomes
 * unreachable, and a change of membership makes its holders appoint stand-ins. The owner may return and save
 * again. Then it crashes together with its holders, so that the next owner finds only the stand-ins.
 */
import { HOLDERS_PREFIX } from '../../src/services/authority/quorum-index.js'
import { indexedUnits } from './check-copies.js'
import type { Fleet, Machine } from './fleet.js'
import type { Workload } from './workload.js'
import { type Choices, RECOVERY_MS, type World } from './world.js'

const ROUNDS = 2
/** Long enough for the others to remove the crashed members, and to start their units. */
const OUTAGE_MS = 50_000
/** The time for the members that return to get their votes and their copies. */
const REPLICATION_MS = 10_000

export async function loseHolders(world: World, fleet: Fleet, workload: Workload, choices: Choices) {
  const { test, history } = world
  const wait = (minMs: number, maxMs: number) => test.sleep(choices.between(minMs, maxMs))
  const crash = (machine: Machine, forMs: number) =>
    fleet.control(machine, () => {
      fleet.crash(machine)
      return test.sleep(forMs)
    })
  const end = history.begin('fault')
  // A save between the steps would end the appointments.
  workload.traffic = 'none'
  for (let round = 0; round < ROUNDS; round++) {
    workload.sweep()
    await wait(3000, 6000)
    const [owner, ...holders] = drawHolders(fleet, choices)
    if (owner === undefined) break
    history.note(`${owner.nodeId} is cut off, and its holders are ${holders.map(({ nodeId }) => nodeId)}`)
    test.cut(owner.node)
    await wait(2000, 4000)
    const faults = [crash(choices.oneOf(fleet.machines.filter((machine) => machine !== owner)), 1)]
    await wait(4000, 7000)
    if (choices.chance(0.7)) {
      history.note(`${owner.nodeId} is connected again`)
      test.heal()
      for (let sweeps = choices.between(1, 3); sweeps > 0; sweeps--) {
        if (owner.process.isServing) workload.sweep(0.7, owner.process)
        await wait(100, 1000)
      }
    }
    for (const machine of [owner, ...holders]) faults.push(crash(machine, OUTAGE_MS))
    test.heal()
    await test.sleep(OUTAGE_MS - 10_000)
    workload.sweep()
    await Promise.all(faults)
    await test.sleep(REPLICATION_MS)
  }
  workload.traffic = 'steady'
  end(RECOVERY_MS)
}

/** The owner of a unit that has been saved, and then two other holders of that unit. */
function drawHolders({ machines }: Fleet, choices: Choices): Machine[] {
  const { node } = machines[0]!
  const units = indexedUnits(node)
  if (units.length === 0) return []
  const unit = choices.oneOf(units)
  const { nodeId: ownerId } = node.directory.get(HOLDERS_PREFIX + unit)!.value as { nodeId: string }
  const nodeIds = [...new Set([ownerId, ...node.snapshots!.holders!(unit)!])].slice(0, 3)
  return nodeIds.map((id) => machines.find(({ nodeId }) => nodeId === id)!)
}
