/** Injects faults at random times. They may overlap each other and a deployment. Each one ends by itself. */
import { Deferred } from '../../src/base/time/deferred.js'
import { setClockError } from '../../src/node/test-cluster/test-process.js'
import { CLIENT_ADDRESS, type Fleet, type Machine } from './fleet.js'
import { FAULTS } from './plan.js'
import type { Workload } from './workload.js'
import { type Choices, linkKey, MONTH_MS, RECOVERY_MS, type World } from './world.js'

/** These lie on both sides of the detection time, the lease time and the downing decision. */
const DURATIONS_MS = [300, 2000, 6000, 12_000, 22_000, 40_000]
/** The time for a new member to get its vote and its copies. */
const REPLICATION_MS = 10_000

interface Fault {
  readonly world: World
  readonly fleet: Fleet
  readonly choices: Choices
  readonly victims: readonly Machine[]
  readonly forMs: number
}

export async function injectFaults(
  world: World,
  fleet: Fleet,
  workload: Workload,
  choices: Choices,
): Promise<void> {
  const kinds = FAULTS.filter((kind) => world.has(kind))
  const faults: Promise<void>[] = []
  for (let left = kinds.length === 0 ? 0 : choices.between(2, world.isBusy ? 3 : 8); left > 0; left--) {
    await world.test.sleep(choices.between(1, choices.oneOf([3000, world.isBusy ? 15_000 : 40_000])))
    const machines = fleet.all.filter(({ node }) => node !== undefined)
    const [first, share] = [choices.oneOf(machines), choices.oneOf([0, 0, 0, 0.4, 1])]
    const victims = machines.filter((machine) => machine === first || choices.chance(share))
    const end = world.history.begin('fault')
    const fault = { world, fleet, victims, choices: choices.fork(), forMs: choices.oneOf(DURATIONS_MS) }
    faults.push(workload.around(() => INJECTORS[choices.oneOf(kinds)](fault)).then(() => end(RECOVERY_MS)))
  }
  await Promise.all(faults)
}

/**
 * Loses one machine for good, just after a fault that the cluster tolerates, and then replaces it. The manual
 * promises this for one machine of a healthy cluster, so no other fault or deployment may overlap.
 */
export async function loseMachine(world: World, fleet: Fleet, choices: Choices): Promise<void> {
  const { test, history } = world
  await test.sleep(choices.between(5000, 15_000))
  const end = history.begin('fault')
  const machine = choices.oneOf(fleet.machines)
  const kind = choices.oneOf(['partitions', 'partitions', 'badDisks', 'slowDisks'] as const)
  const victims = [kind === 'partitions' ? machine : choices.oneOf(fleet.machines)]
  await INJECTORS[kind]({ world, fleet, choices, victims, forMs: choices.oneOf([300, 2000, 6000]) })
  await test.sleep(choices.between(1, 3000))
  await fleet.control(machine, () => {
    fleet.lose(machine)
    return test.sleep(choices.oneOf(DURATIONS_MS))
  })
  await test.sleep(REPLICATION_MS)
  end(RECOVERY_MS)
}

/** Sets the wall clock forward a few times. No timeout or lease may notice that. */
export async function stepDate(world: World, choices: Choices): Promise<void> {
  const { test, history } = world
  for (let left = choices.between(1, 3); left > 0; left--) {
    await test.sleep(choices.between(1, 30_000))
    const stepMs = choices.oneOf([5000, 120_000, MONTH_MS])
    history.note(`the date advances by ${stepMs} ms`)
    await world.advanceDate(stepMs)
  }
}

/**
 * Sets one machine's wall clock wrong, also for its next processes. That excuses no failure and no delay. It ends
 * early if no other member serves, because a member that is alone follows its own clock.
 */
export async function setWrongClock(world: World, fleet: Fleet, choices: Choices): Promise<void> {
  await world.test.sleep(choices.between(1, 20_000))
  const machine = choices.oneOf(fleet.machines)
  const isAlone = () => !fleet.machines.some((other) => other !== machine && other.process.isServing)
  const setError = (aheadMs: number) => {
    world.history.note(`the clock of ${machine.nodeId} is ${aheadMs} ms ahead`)
    machine.clockErrorMs = aheadMs
    setClockError(machine.node, aheadMs)
  }
  if (isAlone()) return
  setError(choices.oneOf([-MONTH_MS, -60_000, 5000, 3_600_000]))
  await world.until(isAlone, choices.oneOf([2000, 30_000, 90_000]))
  setError(0)
}

const onEachVictim = (inject: (machine: Machine, fault: Fault) => Promise<void>) => (fault: Fault) =>
  Promise.all(fault.victims.map((machine) => inject(machine, fault)))

const INJECTORS: Record<(typeof FAULTS)[number], (fault: Fault) => Promise<unknown>> = {
  badDisks: onEachVictim(breakDisk),
  slowDisks: onEachVictim(slowDisk),
  crashes: onEachVictim(crash),
  pauses: onEachVictim(pause),
  partitions: partition,
}

/** The machine also loses its external store. */
async function breakDisk({ index, disk }: Machine, { world: { test, history }, choices, forMs }: Fault) {
  if (disk.isBroken) return
  const kind = choices.oneOf(['full', 'hung'] as const)
  history.note(`the disk of node-${index} is ${kind} for ${forMs} ms`)
  disk.setFault(kind)
  await test.sleep(forMs)
  disk.setFault(undefined)
}

/** The times lie on both sides of the second after which a disk is late. */
async function slowDisk({ index, disk }: Machine, { world: { test, history }, choices, forMs }: Fault) {
  if (disk.slowMs !== undefined) return
  disk.slowMs = choices.oneOf([300, 800, 1500])
  history.note(`the disk of node-${index} takes up to ${disk.slowMs} ms for ${forMs} ms`)
  await test.sleep(forMs)
  disk.slowMs = undefined
}

function crash(machine: Machine, { world: { test }, fleet, choices, forMs }: Fault) {
  return fleet.control(machine, () => {
    fleet.crash(machine, choices.chance(0.5))
    return test.sleep(forMs)
  })
}

function pause(machine: Machine, { world: { test, history }, fleet, forMs }: Fault) {
  return fleet.control(machine, async () => {
    const { process, node } = machine
    const resumed = new Deferred<void>()
    history.note(`${process.name} pauses for ${forMs} ms`)
    process.paused = resumed.promise
    test.pause(node)
    await test.sleep(forMs)
    test.resume(node)
    process.paused = undefined
    process.pauseEndsMs.push(test.nowMs)
    resumed.resolve()
  })
}

/** Cuts the victims off from all other processes, or from one. */
async function partition(fault: Fault) {
  const { world, choices, victims, forMs } = fault
  const { test, history, cutsMs } = world
  const here = victims.map(({ node }) => node.self.address)
  const all = [...test.nodes.map(({ self }) => self.address), CLIENT_ADDRESS]
  const others = all.filter(({ host }) => !here.some((address) => address.host === host))
  const there = choices.chance(0.2) ? [choices.oneOf(others)] : others
  const oneWay = choices.chance(world.isBusy ? 0.6 : 0.2)
  const [from, to] = [here, there].map((side) => side.map(({ host }) => host))
  history.note(`${from} is cut ${oneWay ? 'one way ' : ''}from ${to} for ${forMs} ms`)
  const links = here.flatMap((a) => there.map((b) => [a, b] as const))
  for (const [a, b] of links) {
    test.network.cut(a, b, { oneWay })
    if (!cutsMs.has(linkKey(a, b))) cutsMs.set(linkKey(a, b), test.nowMs)
  }
  if (world.plan.config === 'manual' && choices.chance(0.5)) void downVictims(fault)
  await test.sleep(forMs)
  for (const [a, b] of links) {
    test.network.heal(a, b)
    cutsMs.delete(linkKey(a, b))
  }
}

/** An operator downs members that are only cut off, and that may still hold their units and locks. */
async function downVictims({ world: { test, history }, fleet, choices, victims, forMs }: Fault) {
  await test.sleep(choices.between(1, forMs))
  const { node } =
    fleet.all.find((one) => !victims.includes(one) && one.process.isServing && !one.process.paused) ?? {}
  for (const member of node?.state.unreachable ?? []) {
    history.note(`an operator downs ${member.nodeId} on ${node!.self.nodeId}`)
    node!.down(member)
  }
}
