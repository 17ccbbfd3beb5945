/** Runs one seed: calls, faults and deployments at once, then a quiet period, then the checks. */
import { makeBusy } from './busy.js'
import { checkCalls } from './check-calls.js'
import { checkDelays } from './check-delays.js'
import { checkReports } from './check-reports.js'
import { checkRestarts } from './check-restarts.js'
import { checkEveryMemberServes } from './check-service.js'
import { checkFinalState } from './check-state.js'
import { Deployer } from './deployments.js'
import { injectFaults, loseMachine, setWrongClock, stepDate } from './faults.js'
import { Fleet } from './fleet.js'
import type { History } from './history.js'
import { loseHolders } from './lost-holders.js'
import { DEPLOYMENTS, type Plan, RESIZES } from './plan.js'
import { usePreviousRelease } from './previous-release.js'
import { Workload } from './workload.js'
import { MONTH_MS, World } from './world.js'

const ACTIVE_MIN_MS = 90_000
const ACTIVE_MAX_MS = 7_200_000

/** `print` receives a line for each call, handler and log message. */
export async function runApplication(plan: Plan, print?: (line: string) => void): Promise<History> {
  const world = new World(plan, print)
  const fleet = new Fleet(world)
  try {
    if (world.has('previousRelease')) world.previous = await usePreviousRelease()
    await exercise(world, fleet)
    await checkFinalState(world, fleet)
    checkCalls(world.history)
    checkDelays(world)
    await checkReports(world)
    if (plan.kind !== 'busy') await checkRestarts(world, fleet)
  } catch (error) {
    world.history.violate('the run completes', (error as Error).stack ?? String(error))
  }
  for (const process of world.processes) process.isServing = false
  await world.test.advanceUntil(Promise.all(world.processes.map(({ client }) => client?.close())))
  await world.test.close()
  return world.history
}

async function exercise(world: World, fleet: Fleet): Promise<void> {
  const [calls, faults, deployments] = [world.choices.fork(), world.choices.fork(), world.choices.fork()]
  await fleet.form()
  const { test, history, quietMs, isBusy } = world
  const workload = new Workload(world, fleet, calls)
  const deployer = new Deployer(world, fleet, workload, deployments)
  const disturb = async () => {
    workload.sweep()
    await test.sleep(deployments.between(1, 15_000))
    if (world.plan.isGraceful) {
      await deployer.run([...DEPLOYMENTS, ...RESIZES], deployments.between(3, 6))
      return checkEveryMemberServes(world, fleet)
    }
    if (world.has('lostHolders')) await loseHolders(world, fleet, workload, faults.fork())
    if (world.has('lostMachine')) await loseMachine(world, fleet, faults.fork())
    await Promise.all([
      injectFaults(world, fleet, workload, faults),
      isBusy
        ? deployer.run([...DEPLOYMENTS, ...RESIZES], 1)
        : deployer.run(DEPLOYMENTS, deployments.between(2, 4)),
      isBusy && makeBusy(world, fleet, workload, faults.fork()),
    ])
    if (isBusy) return deployer.completeUpgrade()
    while (history.had(['fault', 'slow'], test.nowMs, test.nowMs)) await test.sleep(1000)
    if (deployments.chance(0.5)) workload.sweep()
    await deployer.run(RESIZES, deployments.between(1, 2))
  }
  const disturbances = Promise.all([
    disturb(),
    world.has('dateSteps') && stepDate(world, world.choices.fork()),
    world.has('wrongClock') && setWrongClock(world, fleet, world.choices.fork()),
    isBusy || test.sleep(ACTIVE_MIN_MS),
  ]).finally(() => {
    world.isActive = false
    world.quietBegan.resolve()
  })
  await test.advanceUntil(Promise.all([disturbances, workload.run()]), {
    timeoutMs: ACTIVE_MAX_MS,
  })
  history.note('the quiet period begins')
  await test.advance(quietMs / 3)
  // The last message has been handled by now, so this reaches the most distant alarm.
  if (world.has('dateSteps')) await world.advanceDate(MONTH_MS)
  await test.advance((2 * quietMs) / 3)
}
